using System.Net;
using Mosaik.Diagnostics;
using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Driver.Readiness;

/// <summary>
/// Accounts for every address of the <c>dns:</c> peers, so that a node can tell "no other replica runs a node" from "the others have not
/// been reached". Thread-safe.
/// </summary>
/// <remarks>Silence proves nothing, because a firewall is silent too. Only a host that reports the port as closed is known to run no node.</remarks>
internal sealed class SeedSurvey(DiscoveryDriver discovery)
{
    private const int MaxProbes = 64, MaxNamed = 3;

    /// <summary>A closed port may open at any time, so the finding is renewed, and expires.</summary>
    private static readonly TimeSpan ProbeInterval = TimeSpan.FromSeconds(5), ClosedLifetime = TimeSpan.FromSeconds(60);

    private readonly Lock _lock = new();
    private readonly long _epoch = discovery.TimeProvider.GetTimestamp();
    private readonly List<SharedName> _names = [];
    private int _probes;

    /// <summary>Whether the host of an address reports its port as closed; null = the node has no sockets to ask with.</summary>
    public Func<IPEndPoint, CancellationToken, Task<bool>>? IsPortClosed { get; set; }

    /// <summary>Whether the node looks for peers by mDNS or in the DHT.</summary>
    public bool IsSearching { get; set; }

    private TimeSpan Now => discovery.TimeProvider.GetElapsedTime(_epoch);

    /// <summary>The node is configured with a name, which has not been looked up yet.</summary>
    public void Expect(DnsEndPoint name)
    {
        lock (_lock)
            _names.Add(new SharedName(name));
    }

    /// <summary>A name was looked up.</summary>
    /// <param name="name">The name.</param>
    /// <param name="others">Its addresses, except for this node's.</param>
    /// <param name="listsSelf">Whether it also has an address of this node.</param>
    public void OnResolved(DnsEndPoint name, IEnumerable<IPEndPoint> others, bool listsSelf)
    {
        lock (_lock)
        {
            var known = _names.First(n => n.At.Equals(name));
            known.Seeds = [.. others.Select(at => known.Seeds?.Find(seed => seed.At.Equals(at)) ?? new Seed(at))];
            known.ListsSelf = listsSelf;
        }
    }

    /// <summary>A node has answered at an address, which its peer entry may not list.</summary>
    public void OnAnswered(IPEndPoint at, PeerId peer)
    {
        lock (_lock)
        {
            foreach (var seed in _names.SelectMany(static n => n.Seeds ?? []).Where(seed => seed.At.Equals(at)))
                (seed.Peer, seed.ClosedUntil) = (peer, TimeSpan.Zero);
        }
    }

    /// <summary>What is known now. Starts to probe the addresses that are not accounted for.</summary>
    public Surroundings Look()
    {
        var (catalog, faults, since) = (discovery.Catalog, discovery.Node.Faults.Current, discovery.Contacts.SinceFirstContact);
        var (reach, problem) = Judge(catalog, hasMet: since is not null);
        return new Surroundings(reach, Now)
        {
            SinceFirstContact = since,
            Problem = problem,
            IsRefused = faults.Any(static f => f is { IsAboutKey: true, Kind: not ContactFaultKind.CallerRefused } or { Kind: ContactFaultKind.DifferentNetwork }),
        };
    }

    private (Reach, string?) Judge(Catalog catalog, bool hasMet)
    {
        var contacts = discovery.Contacts.TimeLeft();
        lock (_lock)
        {
            var known = _names.Count == 0 ? [] : catalog.SignedPeers.SelectMany(static p => p.Entry.Address.EndPoints).ToHashSet();
            var absent = _names.SelectMany(static n => n.Seeds ?? [])
                .Where(seed => !known.Contains(seed.At) && (seed.Peer is not { } peer || catalog.GetSigned(peer) is null)).ToList();
            absent.ForEach(Probe);
            var listsSelf = _names.Exists(static n => n.ListsSelf);
            if (_names.Find(static n => n.Seeds is null) is { } unresolved)
                return (Reach.Incomplete, $"The peer name {unresolved.At.Host} has not resolved yet.");
            if (absent.FindAll(seed => seed.ClosedUntil <= Now) is [_, ..] silent)
                return (Reach.Incomplete, $"This node has not reached {ListOf(silent)}. Check that UDP is allowed between the replicas.");
            if (contacts is null && _names.Count == 0)
                return (Reach.Incomplete, "None of the configured peers has answered.");
            if (absent.Count > 0 && !listsSelf)
                return (Reach.Unverified, $"No node runs at {ListOf(absent)}, and the peer names do not include this node. Check the name and the port in Mosaik:Peers.");
            return hasMet || listsSelf ? (Reach.Complete, null)
                : IsSearching ? (Reach.Searching, "Peer discovery has not found any peers yet.")
                : (Reach.Unverified, "This node has no peers. Set Mosaik:Peers, unless the other replicas connect to this one.");
        }
    }

    private static string ListOf(List<Seed> seeds) =>
        string.Join(", ", seeds.Take(MaxNamed).Select(static seed => seed.At)) + (seeds.Count > MaxNamed ? $" and {seeds.Count - MaxNamed} more" : "");

    /// <summary>Under the lock.</summary>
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

    private sealed class SharedName(DnsEndPoint at)
    {
        public DnsEndPoint At => at;

        /// <summary>The result of the last successful lookup; null before the first.</summary>
        public List<Seed>? Seeds { get; set; }

        public bool ListsSelf { get; set; }
    }

    private sealed class Seed(IPEndPoint at)
    {
        public IPEndPoint At => at;

        public PeerId? Peer { get; set; }

        public TimeSpan ClosedUntil { get; set; }

        public TimeSpan NextProbeAt { get; set; }
    }
}
