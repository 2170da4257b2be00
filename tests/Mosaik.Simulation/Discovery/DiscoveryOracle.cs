using Mosaik.Discovery;
using Mosaik.Discovery.Driver;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Simulation.Discovery;

/// <summary>The test oracle: the ground truth against which the nodes' catalogs are checked.</summary>
internal sealed class DiscoveryOracle(SimulationScheduler scheduler, NetworkId network, DiscoveryPlan plan)
{
    // Covers the maximum clock error, and versions that run slightly ahead of their clock.
    private static readonly TimeSpan Slack = TimeSpan.FromSeconds(8);

    // With jitter, only 2% of the intervals are within this fraction of the mean.
    private const double ExactIntervalTolerance = 0.01;
    private const int EnoughKeepAlives = 20;

    private readonly DiscoveryOptions _options = plan.Discovery;
    private readonly List<SimulatedNode> _nodes = [];
    private readonly Dictionary<PeerId, int> _indexOf = [];
    private readonly Dictionary<(PeerId, PeerVersion), UniqueId> _digests = [];
    private readonly Dictionary<(int Observer, PeerId Peer), (LocalEntry Of, TimeSpan At)> _receivedDepartures = [];

    // When an observer stored an entry that was dated beyond the tolerated skew, by its own clock.
    private readonly Dictionary<(int Observer, PeerId Id, PeerVersion Version), long> _receivedEarly = [];

    private int _keepAlives;
    private int _keepAlivesAtExactInterval;

    /// <summary>The first broken invariant.</summary>
    public InvariantViolationException? Violation { get; private set; }

    public IReadOnlyList<SimulatedNode> Nodes => _nodes;

    // The longest lifetime of a peer entry on any node.
    private TimeSpan MaxEntryLifetime => plan.IsMixed && DiscoveryPlan.PlainPurge > _options.PurgeAfter ? DiscoveryPlan.PlainPurge : _options.PurgeAfter;

    public void Add(SimulatedNode node)
    {
        _indexOf.Add(node.Id, _nodes.Count);
        _nodes.Add(node);
    }

    public int IndexOf(PeerId id) => _indexOf.GetValueOrDefault(id, -1);

    /// <summary>Records the first violation. The run stops at its next check.</summary>
    public void Fail(string invariant, string detail) =>
        Violation ??= new InvariantViolationException(invariant, detail);

    /// <summary>Checks an entry that <paramref name="observer"/> has stored in its catalog.</summary>
    public void CheckEntry(SimulatedNode observer, SignedPeerEntry entry)
    {
        if (IndexOf(entry.Id) is not (>= 0 and var index))
        {
            Fail("DI-4", $"n{observer.Index} stored an entry of {entry.Id}, who does not exist");
            return;
        }
        if (entry.NetworkId != network)
            Fail("DI-4", $"n{observer.Index} stored an entry of n{index} for another network");
        if (!_digests.TryAdd((entry.Id, entry.Version), entry.Digest) && _digests[(entry.Id, entry.Version)] != entry.Digest)
            Fail("DI-4", $"n{observer.Index} stored version {entry.Version} of n{index} with another content than others have");
        if (!SignedPeerEntry.TryDecode(entry.Bytes.Span, out _))
            Fail("DI-4", $"n{observer.Index} stored an entry of n{index} that is not validly signed");
        var subject = _nodes[index];
        if (entry.Version.Update - observer.Clock.GetUtcNow().ToUnixTimeMilliseconds() > _options.MaxTimeDrift.TotalMilliseconds)
            _receivedEarly[(observer.Index, entry.Id, entry.Version)] = observer.Clock.GetTimestamp();

        // An entry signed while the clock was ahead is newer than the run's departure notice, so partitioned nodes may reintroduce it.
        if (_receivedDepartures.TryGetValue((observer.Index, entry.Id), out var departure)
            && departure.Of.IsOwnVersion(entry.Version) && !plan.IsMixed && !plan.HasWrongClock(index)
            && scheduler.Now - departure.At < _options.PurgeAfter - Slack)
        {
            Fail("DI-2", $"n{observer.Index} took back a run of n{index} whose departure it heard at t={departure.At.TotalSeconds:f3}s");
        }
        if (subject.StoppedAt is { } ended && !subject.ShouldRun && scheduler.Now - ended > MaxEntryLifetime + Slack)
            Fail("DI-2", $"n{observer.Index} stored an entry of n{index}, which ended at t={ended.TotalSeconds:f3}s");
    }

    /// <summary>Checks a removal from a catalog: the entry must have expired, or the peer must have announced its departure.</summary>
    public void CheckDeparture(SimulatedNode observer, PeerId id, PeerVersion last)
    {
        var age = observer.Clock.GetUtcNow().ToUnixTimeMilliseconds() - last.Update;
        var subject = _nodes[IndexOf(id)];

        // A healthy plain (Rust-like) peer can be silent for longer than some nodes' PurgeAfter.
        var least = plan.DiscoveryOf(observer.Index).PurgeAfter;
        if (plan.IsPlain(subject.Index) && least < DiscoveryPlan.LongestPlainInterval)
            least = DiscoveryPlan.LongestPlainInterval;
        if (age > (long)least.TotalMilliseconds || age < -(long)_options.MaxTimeDrift.TotalMilliseconds)
            return; // expired, based on its timestamp or on the time of receipt

        // A future-dated entry expires PurgeAfter after its receipt, and by then its date may be within the tolerated skew.
        if (_receivedEarly.TryGetValue((observer.Index, id, last), out var received)
            && observer.Clock.GetElapsedTime(received) >= plan.DiscoveryOf(observer.Index).PurgeAfter)
        {
            return;
        }

        // If plain nodes forward entries, or the peer's clock was wrong, the departure notice may be the first message received from a run.
        // With a wrong clock, an entry can also expire based on the time of receipt, regardless of its timestamp.
        if ((subject.FindDeparture(last) ?? (plan.IsMixed ? subject.LastDeparture : subject.FindLaterDeparture(last))) is { } departure)
            _receivedDepartures[(observer.Index, id)] = (departure, scheduler.Now);
        else if (!plan.HasWrongClock(subject.Index))
            Fail("DI-2", $"n{observer.Index} dropped n{subject.Index} after {age} ms although neither that run nor a later one has departed");
    }

    /// <summary>Records the interval between a keep-alive and the previous version of the entry.</summary>
    public void NoteKeepAlive(long milliseconds)
    {
        _keepAlives++;
        var interval = _options.AnnounceInterval.TotalMilliseconds;
        if (Math.Abs(milliseconds - interval) < interval * ExactIntervalTolerance)
            _keepAlivesAtExactInterval++;
    }

    /// <summary>Checks that keep-alive intervals are randomized, so that nodes that started together do not stay synchronized.</summary>
    public void CheckJitter()
    {
        if (_keepAlives >= EnoughKeepAlives && _keepAlivesAtExactInterval > _keepAlives / 2)
            Fail("RE-3", $"{_keepAlivesAtExactInterval} of {_keepAlives} keep-alives come exactly one interval after the one before");
    }

    /// <summary>Clears the departures that a node received before its restart.</summary>
    public void Forget(SimulatedNode observer)
    {
        foreach (var key in _receivedDepartures.Keys.Where(key => key.Observer == observer.Index).ToList())
            _receivedDepartures.Remove(key);
    }

    /// <summary>Whether an ended process must be gone from every catalog by now.</summary>
    public bool MustHaveExpired(SimulatedNode node) =>
        !node.ShouldRun && node.StoppedAt is { } ended && scheduler.Now - ended > MaxEntryLifetime + Slack;
}
