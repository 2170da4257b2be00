using System.Net;
using System.Net.Sockets;
using Mosaik.Diagnostics;
using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver.Readiness;

/// <summary>
/// Tracks the status of every seed, that is, every address of the configured peers. This lets a node distinguish "no other node is running"
/// from "other nodes may be running but are unreachable". Thread-safe.
/// </summary>
/// <remarks>
/// A seed is <i>unmatched</i> if it belongs to neither this node nor a peer in the catalog (the list of known peers). The port of an
/// unmatched seed is probed. If the host reports the port as closed, no node is assumed to run there. Otherwise the seed is
/// <i>unresponsive</i>: it may still have a running node, because firewalls drop packets silently. A firewall can also make a running node
/// look absent, by rejecting packets. <see cref="TakeCensus"/> therefore reports the closed ports too.
/// </remarks>
internal sealed class SeedTracker(DiscoveryDriver discovery)
{
    private const int MaxConcurrentProbes = 64, MaxItemsInMessage = 3;

    /// <summary>Port probes are repeated and their results expire, because a node may start listening at any time.</summary>
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromSeconds(5), ClosedResultLifetime = TimeSpan.FromSeconds(60);

    private readonly Lock _lock = new();
    private readonly long _startTimestamp = discovery.TimeProvider.GetTimestamp();
    private readonly List<DnsName> _dnsNames = [];

    // The known addresses of each peer that was configured by id and has not sent its catalog yet.
    private readonly SortedDictionary<PeerId, List<Seed>> _seedsByUnsyncedPeer = new(discovery.Options.BootstrapPeers
        .Select(static peer => peer.Id).Where(id => id != discovery.Node.Id).Distinct().ToDictionary(static id => id, static _ => new List<Seed>()));

    private int _runningProbeCount;

    /// <summary>Probes whether a host reports a port as closed. Null if the node has no sockets to probe with.</summary>
    public Func<IPEndPoint, CancellationToken, Task<bool>>? IsPortClosed { get; set; }

    /// <summary>Whether the node looks for peers by the network name: on this machine, by mDNS or in the DHT.</summary>
    public bool SearchesByName { get; set; }

    /// <summary>For how long the node has been running.</summary>
    public TimeSpan Uptime => Now;

    private TimeSpan Now => discovery.TimeProvider.GetElapsedTime(_startTimestamp);

    /// <summary>Registers a configured DNS name that has not been resolved yet.</summary>
    public void AddName(DnsEndPoint name)
    {
        lock (_lock)
            _dnsNames.Add(new DnsName(name));
    }

    /// <summary>Records the result of a DNS lookup.</summary>
    /// <param name="name">The DNS name.</param>
    /// <param name="remoteSeeds">The resolved addresses, excluding this node's own addresses.</param>
    /// <param name="includesLocalNode">Whether the name also resolved to an address of this node.</param>
    public void OnResolved(DnsEndPoint name, List<IPEndPoint> remoteSeeds, bool includesLocalNode)
    {
        lock (_lock)
        {
            var dnsName = _dnsNames.First(n => n.EndPoint.Equals(name));

            // Ignore addresses of an IP version that this node cannot use, unless the name has no other addresses. A dual-stack name lists
            // the same hosts under both IP versions.
            var hasUsableAddress = includesLocalNode || remoteSeeds.Exists(CanSendTo);
            dnsName.Seeds = UpdateSeeds(dnsName.Seeds, hasUsableAddress ? remoteSeeds.Where(CanSendTo) : remoteSeeds);
            dnsName.IncludesLocalNode = includesLocalNode;
        }
    }

    /// <summary>Records which node responded at an address, since its peer entry may not list that address.</summary>
    public void OnPeerIdentified(IPEndPoint endPoint, PeerId peer)
    {
        lock (_lock)
        {
            foreach (var seed in _dnsNames.SelectMany(static n => n.Seeds ?? []).Where(seed => seed.EndPoint.Equals(endPoint)))
            {
                seed.Peer = peer;
                seed.PortClosedUntil = TimeSpan.Zero;
            }
        }
    }

    public void OnCatalogReceived(PeerId peer)
    {
        lock (_lock)
            _seedsByUnsyncedPeer.Remove(peer);
    }

    /// <summary>Returns which configured peers run, are silent, or have a closed port.</summary>
    /// <param name="isUnconfirmed">Returns true if the caller suspects that a peer is dead although it is in the catalog.</param>
    public SeedCensus TakeCensus(Func<PeerId, bool> isUnconfirmed)
    {
        var confirmedPeers = discovery.State.SignedEntries.Values.Select(static p => p.Entry).Where(entry => !isUnconfirmed(entry.Id)).ToList();
        lock (_lock)
        {
            var unresolvedNames = _dnsNames.Where(static n => n.Seeds is null);
            var silent = unresolvedNames.Select(static n => $"dns:{n.EndPoint.Host}:{n.EndPoint.Port}").ToList();

            // Exclude addresses that lead back to this node, which can happen behind NAT or a load balancer.
            var seedsByIsLocal = _dnsNames.SelectMany(static n => n.Seeds ?? []).ToLookup(seed => seed.Peer == discovery.Node.Id);
            var unmatchedSeeds = ProbeUnmatchedSeeds(seedsByIsLocal[false], confirmedPeers);
            silent.AddRange(unmatchedSeeds.Where(IsUnresponsive).Select(static seed => $"{seed}"));
            var closed = unmatchedSeeds.Where(seed => !IsUnresponsive(seed)).Select(static seed => $"{seed}").Distinct(StringComparer.Ordinal).ToList();
            var runningCount = seedsByIsLocal[false].Except(unmatchedSeeds).DistinctBy(static seed => seed.EndPoint).Count()
                + (seedsByIsLocal[true].Any() || _dnsNames.Exists(static n => n.IncludesLocalNode) ? 1 : 0)
                + discovery.Options.BootstrapPeers.DistinctBy(static peer => peer.Id).Count();

            // A peer that was configured by id is unresponsive if all its addresses are, or if it has no known address.
            foreach (var peer in _seedsByUnsyncedPeer.Keys.Except(confirmedPeers.Select(static entry => entry.Id)).ToList())
            {
                var addresses = discovery.Node.GetKnownAddresses(peer).OfType<TransportAddress.Ip>();
                var seeds = UpdateSeeds(_seedsByUnsyncedPeer[peer], addresses.Select(static ip => new IPEndPoint(ip.Address, ip.Port)));
                _seedsByUnsyncedPeer[peer] = seeds;
                unmatchedSeeds = ProbeUnmatchedSeeds(seeds, confirmedPeers);
                if (unmatchedSeeds.Count < seeds.Count)
                    continue; // another node runs at its address
                (seeds.TrueForAll(IsUnresponsive) ? silent : closed).Add($"{peer:S}@{FormatList(seeds)}".TrimEnd('@'));
                runningCount--;
            }

            return new(silent.Count == 0 ? null : FormatList(silent), runningCount, closed.Count, FormatList(closed));
        }
    }

    /// <summary>Returns an error message fragment if this node has no socket for the address's IP version. Otherwise returns null.</summary>
    public string? DescribeAddressFamilyMismatch(IPEndPoint endPoint)
    {
        if (CanSendTo(endPoint))
            return null;
        var version = endPoint.AddressFamily == AddressFamily.InterNetworkV6 ? "IPv6" : "IPv4";
        return $"{endPoint} is an {version} address, but this node listens only on {FormatList([.. discovery.Node.Endpoint.LocalEndPoints])}; "
            + $"set Mosaik:Listen to [::]:{discovery.Node.Endpoint.LocalEndPoints[0].Port}";
    }

    /// <summary>Tells the readiness check whether this node has found all its peers. Also starts probing the unmatched seeds.</summary>
    public ReadinessContext GetReadinessContext()
    {
        var catalog = discovery.Catalog;
        var faults = discovery.Node.Faults.Current;
        var timeSinceFirstSync = discovery.InitialSync.TimeSinceFirstSync;
        var (coverage, problem) = EvaluateCoverage(catalog, hasSynced: timeSinceFirstSync is not null);
        return new ReadinessContext(coverage, Now)
        {
            TimeSinceFirstSync = timeSinceFirstSync,
            CoverageProblem = problem,
            // A peer has another network key, name or version. A refused incoming connection does not count, because anyone could have made it.
            HasNetworkMismatch = faults.Any(
                static f => f is { IsKeyFault: true, Kind: not ContactFaultKind.CallerRefused } or { Kind: ContactFaultKind.DifferentNetwork }
                    or { IsVersionFault: true }),
        };
    }

    /// <summary>
    /// Determines whether every seed is accounted for (the coverage) and, if not, explains why. Incomplete means that a configured peer may
    /// be running but has not been reached. Unverified means that no such peer exists, but the configuration may not list all replicas.
    /// </summary>
    private (PeerCoverage, string?) EvaluateCoverage(Catalog catalog, bool hasSynced)
    {
        // The initial catalog sync has no deadline (null) as long as none of the configured peers has sent its catalog.
        var isAwaitingFirstAnswer = discovery.InitialSync.GetRemainingTime() is null;
        lock (_lock)
        {
            var unmatchedSeeds = _dnsNames.Count == 0
                ? []
                : ProbeUnmatchedSeeds(_dnsNames.SelectMany(static n => n.Seeds ?? []), [.. catalog.SignedPeers.Select(static p => p.Entry)]);

            // A name that lists all replicas must also resolve to this node. Otherwise the name may be wrong or incomplete.
            var includesLocalNode = _dnsNames.Exists(static n => n.IncludesLocalNode);
            if (_dnsNames.Find(static n => n.Seeds is null) is { } unresolvedName)
                return (PeerCoverage.Incomplete, $"The peer name {unresolvedName.EndPoint.Host} has not resolved yet.");

            // If the coverage cannot be complete, a wrong IP version is the most specific explanation.
            var familyMismatch = unmatchedSeeds.Select(seed => DescribeAddressFamilyMismatch(seed.EndPoint)).OfType<string>().FirstOrDefault();
            if (familyMismatch is not null && (!includesLocalNode || unmatchedSeeds.Exists(IsUnresponsive)))
                return (unmatchedSeeds.Exists(IsUnresponsive) ? PeerCoverage.Incomplete : PeerCoverage.Unverified, $"The peer {familyMismatch}.");
            if (unmatchedSeeds.FindAll(IsUnresponsive) is [_, ..] unresponsiveSeeds)
                return (PeerCoverage.Incomplete,
                    $"This node has not reached {FormatList(unresponsiveSeeds)}. Check that UDP is allowed between the replicas.");
            if (isAwaitingFirstAnswer && _dnsNames.Count == 0)
                return (PeerCoverage.Incomplete, "None of the configured peers has answered.");
            if (unmatchedSeeds.Count > 0 && !includesLocalNode)
                return (PeerCoverage.Unverified, $"No node runs at {FormatList(unmatchedSeeds)}, and the peer names do not include this node. "
                    + "Check the name and the port in Mosaik:Peers.");
            if (hasSynced || includesLocalNode)
                return (PeerCoverage.Complete, null);
            if (SearchesByName)
                return (PeerCoverage.Searching, "Peer discovery has not found any peers yet.");
            return (PeerCoverage.Unverified, "This node has no peers. Set Mosaik:Peers, unless the other replicas connect to this one.");
        }
    }

    private static string FormatList<T>(List<T> items) =>
        string.Join(", ", items.Take(MaxItemsInMessage)) + (items.Count > MaxItemsInMessage ? $" and {items.Count - MaxItemsInMessage} more" : "");

    private static List<Seed> UpdateSeeds(List<Seed>? previousSeeds, IEnumerable<IPEndPoint> addresses) =>
        [.. addresses.Select(endPoint => previousSeeds?.Find(seed => seed.EndPoint.Equals(endPoint)) ?? new Seed(endPoint))];

    /// <summary>An unmatched seed is unresponsive, unless a recent probe found its port closed.</summary>
    private bool IsUnresponsive(Seed seed) => seed.PortClosedUntil <= Now;

    private bool CanSendTo(IPEndPoint endPoint)
    {
        var sockets = discovery.Node.Endpoint.LocalEndPoints;
        if (sockets.Count == 0 || endPoint.Address.IsIPv4MappedToIPv6)
            return true;
        return sockets.Any(socket => socket.AddressFamily == endPoint.AddressFamily || socket.Address.Equals(IPAddress.IPv6Any));
    }

    /// <summary>Probes and returns the addresses that belong to neither this node nor a known peer. The caller must hold the lock.</summary>
    private List<Seed> ProbeUnmatchedSeeds(IEnumerable<Seed> seeds, List<PeerEntry> peers)
    {
        var known = peers.SelectMany(static peer => peer.Address.EndPoints).Concat(discovery.Node.Endpoint.LocalAddresses).ToHashSet();
        var unmatchedSeeds = seeds.Where(seed => !known.Contains(seed.EndPoint) && !peers.Exists(peer => peer.Id == seed.Peer)).ToList();
        unmatchedSeeds.ForEach(StartPortProbe);
        return unmatchedSeeds;
    }

    /// <summary>Checks in the background whether a seed's port is closed. The caller must hold the lock.</summary>
    private void StartPortProbe(Seed seed)
    {
        if (IsPortClosed is not { } probe || seed.NextProbeAt > Now)
            return;
        if (_runningProbeCount == MaxConcurrentProbes || discovery.Node.Termination.IsCancellationRequested)
            return;
        _runningProbeCount++;
        seed.NextProbeAt = TimeSpan.MaxValue; // no second probe while this one runs
        discovery.StartBackgroundTask(async () =>
        {
            var isClosed = await probe(seed.EndPoint, discovery.Node.Termination).ConfigureAwait(false);
            lock (_lock)
            {
                _runningProbeCount--;
                seed.NextProbeAt = Now + ProbeInterval;
                seed.PortClosedUntil = isClosed ? Now + ClosedResultLifetime : TimeSpan.Zero;
            }
        });
    }

    private sealed class DnsName(DnsEndPoint endPoint)
    {
        public DnsEndPoint EndPoint => endPoint;

        /// <summary>The addresses from the last successful lookup, or null if the name has never resolved.</summary>
        public List<Seed>? Seeds { get; set; }

        public bool IncludesLocalNode { get; set; }
    }

    private sealed class Seed(IPEndPoint endPoint)
    {
        public IPEndPoint EndPoint => endPoint;

        public PeerId? Peer { get; set; }

        public TimeSpan PortClosedUntil { get; set; }

        public TimeSpan NextProbeAt { get; set; }

        public override string ToString() => $"{endPoint}";
    }
}
