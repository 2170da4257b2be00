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
/// An address that times out may still have a running node, because firewalls drop packets silently. An address whose port is reported as
/// closed is assumed to have no node. A firewall can also report a port as closed, and the <c>ClusterId</c> option protects against that
/// case.
/// </remarks>
internal sealed class SeedTracker(DiscoveryDriver discovery)
{
    private const int MaxProbes = 64, MaxListed = 3;

    /// <summary>Port probes are repeated and their results expire, because a node may start listening at any time.</summary>
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromSeconds(5), ClosedLifetime = TimeSpan.FromSeconds(60);

    private readonly Lock _lock = new();
    private readonly long _epoch = discovery.TimeProvider.GetTimestamp();
    private readonly List<SeedName> _names = [];

    // The known addresses of each peer that was configured by id and has not sent its catalog yet.
    private readonly SortedDictionary<PeerId, List<Seed>> _pendingById = new(discovery.Options.BootstrapPeers
        .Select(static peer => peer.Id).Where(id => id != discovery.Node.Id).Distinct().ToDictionary(static id => id, static _ => new List<Seed>()));

    private int _probes;

    /// <summary>Probes whether a host reports a port as closed. Null if the node has no sockets to probe with.</summary>
    public Func<IPEndPoint, CancellationToken, Task<bool>>? IsPortClosed { get; set; }

    /// <summary>Whether the node looks for peers by mDNS or in the DHT.</summary>
    public bool IsSearching { get; set; }

    private TimeSpan Now => discovery.TimeProvider.GetElapsedTime(_epoch);

    /// <summary>Registers a configured DNS name that has not been resolved yet.</summary>
    public void Expect(DnsEndPoint name)
    {
        lock (_lock)
            _names.Add(new SeedName(name));
    }

    /// <summary>Records the result of a DNS lookup.</summary>
    /// <param name="name">The DNS name.</param>
    /// <param name="others">The resolved addresses, excluding this node's own addresses.</param>
    /// <param name="listsSelf">Whether the name also resolved to an address of this node.</param>
    public void OnResolved(DnsEndPoint name, List<IPEndPoint> others, bool listsSelf)
    {
        lock (_lock)
        {
            var known = _names.First(n => n.At.Equals(name));

            // Ignore addresses of an IP version that this node cannot use, unless the name has no other addresses. A dual-stack name lists
            // the same hosts under both IP versions.
            known.Seeds = UpdateSeeds(known.Seeds, listsSelf || others.Exists(CanSendTo) ? others.Where(CanSendTo) : others);
            known.ListsSelf = listsSelf;
        }
    }

    /// <summary>Records which node responded at an address, since its peer entry may not list that address.</summary>
    public void OnAnswered(IPEndPoint at, PeerId peer)
    {
        lock (_lock)
        {
            foreach (var seed in _names.SelectMany(static n => n.Seeds ?? []).Where(seed => seed.At.Equals(at)))
                (seed.Peer, seed.ClosedUntil) = (peer, TimeSpan.Zero);
        }
    }

    public void OnCatalogReceived(PeerId peer)
    {
        lock (_lock)
            _pendingById.Remove(peer);
    }

    /// <summary>Returns a display list of the configured peers that may be running but have not responded, or null if there are none.</summary>
    /// <param name="isUnconfirmed">Returns true if a peer must be treated as unresponsive even though it is in the catalog.</param>
    public string? FindUnanswered(Func<PeerId, bool> isUnconfirmed)
    {
        List<PeerEntry> confirmed = [.. discovery.State.Signed.Values.Select(static peer => peer.Entry).Where(entry => !isUnconfirmed(entry.Id))];
        lock (_lock)
        {
            List<string> unresponsive = [.. _names.Where(static n => n.Seeds is null).Select(static n => $"dns:{n.At.Host}:{n.At.Port}")];

            // Exclude addresses that lead back to this node, which can happen behind NAT or a load balancer.
            var others = _names.SelectMany(static n => n.Seeds ?? []).Where(seed => seed.Peer != discovery.Node.Id);
            unresponsive.AddRange(ProbeAbsent(others, confirmed).Where(IsUnresponsive).Select(static seed => $"{seed.At}"));
            foreach (var peer in _pendingById.Keys.Except(confirmed.Select(static entry => entry.Id)).ToList())
            {
                var addresses = discovery.Node.ResolveKnown(peer).OfType<TransportAddress.Ip>().Select(static ip => new IPEndPoint(ip.Address, ip.Port));
                var seeds = _pendingById[peer] = UpdateSeeds(_pendingById[peer], addresses);
                if (ProbeAbsent(seeds, confirmed).Count(IsUnresponsive) == seeds.Count)
                    unresponsive.Add($"{peer:S}@{ListOf(seeds)}".TrimEnd('@'));
            }

            return unresponsive.Count == 0 ? null : ListOf(unresponsive);
        }
    }

    /// <summary>Returns an error message fragment if this node has no socket for the address's IP version. Otherwise returns null.</summary>
    public string? FindFamilyProblem(IPEndPoint at) => CanSendTo(at) ? null
        : $"{at} is an {(at.AddressFamily == AddressFamily.InterNetworkV6 ? "IPv6" : "IPv4")} address, but this node listens only on "
            + $"{ListOf([.. discovery.Node.Endpoint.LocalEndPoints])}; set Mosaik:Listen to [::]:{discovery.Node.Endpoint.LocalEndPoints[0].Port}";

    /// <summary>Returns the node-wide readiness state, and starts probing the seeds at which no node is known.</summary>
    public ReadinessContext GetContext()
    {
        var (catalog, faults, since) = (discovery.Catalog, discovery.Node.Faults.Current, discovery.InitialSync.SinceFirstContact);
        var (coverage, problem) = Evaluate(catalog, hasSynced: since is not null);
        return new ReadinessContext(coverage, Now)
        {
            SinceFirstContact = since,
            Problem = problem,
            IsRefused = faults.Any(static f => f is { IsKeyFault: true, Kind: not ContactFaultKind.CallerRefused } or { Kind: ContactFaultKind.DifferentNetwork }),
        };
    }

    private (PeerCoverage, string?) Evaluate(Catalog catalog, bool hasSynced)
    {
        var contacts = discovery.InitialSync.TimeLeft();
        lock (_lock)
        {
            var absent = _names.Count == 0 ? [] : ProbeAbsent(_names.SelectMany(static n => n.Seeds ?? []), [.. catalog.SignedPeers.Select(static p => p.Entry)]);
            var listsSelf = _names.Exists(static n => n.ListsSelf);
            if (_names.Find(static n => n.Seeds is null) is { } unresolved)
                return (PeerCoverage.Incomplete, $"The peer name {unresolved.At.Host} has not resolved yet.");
            if (absent.Select(seed => FindFamilyProblem(seed.At)).OfType<string>().FirstOrDefault() is { } problem && (!listsSelf || absent.Exists(IsUnresponsive)))
                return (absent.Exists(IsUnresponsive) ? PeerCoverage.Incomplete : PeerCoverage.Unverified, $"The peer {problem}.");
            if (absent.FindAll(IsUnresponsive) is [_, ..] unresponsive)
                return (PeerCoverage.Incomplete, $"This node has not reached {ListOf(unresponsive)}. Check that UDP is allowed between the replicas.");
            if (contacts is null && _names.Count == 0)
                return (PeerCoverage.Incomplete, "None of the configured peers has answered.");
            if (absent.Count > 0 && !listsSelf)
                return (PeerCoverage.Unverified, $"No node runs at {ListOf(absent)}, and the peer names do not include this node. Check the name and the port in Mosaik:Peers.");
            return hasSynced || listsSelf ? (PeerCoverage.Complete, null)
                : IsSearching ? (PeerCoverage.Searching, "Peer discovery has not found any peers yet.")
                : (PeerCoverage.Unverified, "This node has no peers. Set Mosaik:Peers, unless the other replicas connect to this one.");
        }
    }

    private static string ListOf<T>(List<T> items) =>
        string.Join(", ", items.Take(MaxListed)) + (items.Count > MaxListed ? $" and {items.Count - MaxListed} more" : "");

    private static List<Seed> UpdateSeeds(List<Seed>? before, IEnumerable<IPEndPoint> addresses) =>
        [.. addresses.Select(at => before?.Find(seed => seed.At.Equals(at)) ?? new Seed(at))];

    private bool IsUnresponsive(Seed seed) => seed.ClosedUntil <= Now;

    private bool CanSendTo(IPEndPoint at) => discovery.Node.Endpoint.LocalEndPoints is var sockets && (sockets.Count == 0
        || at.Address.IsIPv4MappedToIPv6 || sockets.Any(own => own.AddressFamily == at.AddressFamily || own.Address.Equals(IPAddress.IPv6Any)));

    /// <summary>Probes and returns the addresses that belong to neither this node nor a known peer. The caller must hold the lock.</summary>
    private List<Seed> ProbeAbsent(IEnumerable<Seed> seeds, List<PeerEntry> peers)
    {
        var known = peers.SelectMany(static peer => peer.Address.EndPoints).Concat(discovery.Node.Endpoint.LocalAddresses).ToHashSet();
        var absent = seeds.Where(seed => !known.Contains(seed.At) && !peers.Exists(peer => peer.Id == seed.Peer)).ToList();
        absent.ForEach(Probe);
        return absent;
    }

    /// <summary>Checks in the background whether a seed's port is closed. The caller must hold the lock.</summary>
    private void Probe(Seed seed)
    {
        if (IsPortClosed is not { } isClosed || seed.NextProbeAt > Now || _probes == MaxProbes || discovery.Node.Termination.IsCancellationRequested)
            return;
        (_probes, seed.NextProbeAt) = (_probes + 1, TimeSpan.MaxValue);
        discovery.Start(async () =>
        {
            var result = await isClosed(seed.At, discovery.Node.Termination).ConfigureAwait(false);
            lock (_lock)
                (_probes, seed.NextProbeAt, seed.ClosedUntil) = (_probes - 1, Now + ProbeInterval, result ? Now + ClosedLifetime : TimeSpan.Zero);
        });
    }

    private sealed class SeedName(DnsEndPoint at)
    {
        public DnsEndPoint At => at;

        /// <summary>The addresses from the last successful lookup, or null if the name has never resolved.</summary>
        public List<Seed>? Seeds { get; set; }

        public bool ListsSelf { get; set; }
    }

    private sealed class Seed(IPEndPoint at)
    {
        public IPEndPoint At => at;

        public PeerId? Peer { get; set; }

        public TimeSpan ClosedUntil { get; set; }

        public TimeSpan NextProbeAt { get; set; }

        public override string ToString() => $"{at}";
    }
}
