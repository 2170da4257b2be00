using Mosaik.Discovery;
using Mosaik.Discovery.Driver;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Simulation.Discovery;

/// <summary>What is true, whoever knows it: the oracle outside the nodes.</summary>
internal sealed class WorldFacts(SimulationScheduler scheduler, NetworkId network, DiscoveryPlan plan)
{
    // Clocks are wrong by so much at most, and versions may run a little ahead of their clock.
    private static readonly TimeSpan Slack = TimeSpan.FromSeconds(8);

    // A fiftieth of the intervals are that close to their mean.
    private const double OnTheBeat = 0.01;
    private const int EnoughKeepAlives = 20;

    private readonly DiscoveryOptions _options = plan.Discovery;
    private readonly List<SimulatedNode> _nodes = [];
    private readonly Dictionary<PeerId, int> _indexOf = [];
    private readonly Dictionary<(PeerId, PeerVersion), UniqueId> _digests = [];
    private readonly Dictionary<(int Observer, PeerId Peer), (LocalEntry Of, TimeSpan At)> _heardFarewells = [];

    // When an observer stored an entry that was dated beyond the tolerated skew, by its own clock.
    private readonly Dictionary<(int Observer, PeerId Id, PeerVersion Version), long> _receivedEarly = [];

    private int _keepAlives;
    private int _keepAlivesOnTheBeat;

    /// <summary>The first broken invariant.</summary>
    public InvariantViolationException? Violation { get; private set; }

    public IReadOnlyList<SimulatedNode> Nodes => _nodes;

    // The longest that an entry counts anywhere.
    private TimeSpan LongestLife => plan.IsMixed && DiscoveryPlan.PlainPurge > _options.PurgeAfter ? DiscoveryPlan.PlainPurge : _options.PurgeAfter;

    public void Add(SimulatedNode node)
    {
        _indexOf.Add(node.Id, _nodes.Count);
        _nodes.Add(node);
    }

    public int IndexOf(PeerId id) => _indexOf.GetValueOrDefault(id, -1);

    /// <summary>Remembers the first violation; the run ends at the next look.</summary>
    public void Fail(string invariant, string detail) =>
        Violation ??= new InvariantViolationException(invariant, detail);

    /// <summary>An entry has got into a catalog.</summary>
    public void JudgeEntry(SimulatedNode observer, SignedPeerEntry entry)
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

        // What a run signed while its clock was ahead is newer than its goodbye, and comes back from those who were cut off.
        if (_heardFarewells.TryGetValue((observer.Index, entry.Id), out var farewell)
            && farewell.Of.IsOwn(entry.Version) && !plan.IsMixed && !plan.HasWrongClock(index)
            && scheduler.Now - farewell.At < _options.PurgeAfter - Slack)
        {
            Fail("DI-2", $"n{observer.Index} took back a run of n{index} whose departure it heard at t={farewell.At.TotalSeconds:f3}s");
        }
        if (subject.EndedAt is { } ended && !subject.IsWanted && scheduler.Now - ended > LongestLife + Slack)
            Fail("DI-2", $"n{observer.Index} stored an entry of n{index}, which ended at t={ended.TotalSeconds:f3}s");
    }

    /// <summary>A peer has gone from a catalog. If it was not stale, somebody must have said goodbye.</summary>
    public void JudgeDeparture(SimulatedNode observer, PeerId id, PeerVersion last)
    {
        var age = observer.Clock.GetUtcNow().ToUnixTimeMilliseconds() - last.Update;
        var subject = _nodes[IndexOf(id)];

        // A healthy plain peer is silent for longer than some nodes keep others.
        var least = plan.DiscoveryOf(observer.Index).PurgeAfter;
        if (plan.IsPlain(subject.Index) && least < DiscoveryPlan.LongestPlainInterval)
            least = DiscoveryPlan.LongestPlainInterval;
        if (age > (long)least.TotalMilliseconds || age < -(long)_options.MaxTimeDrift.TotalMilliseconds)
            return; // purged, by its own time or by that of its receipt

        // Such an entry expires PurgeAfter after its receipt, and by then its date may be within the tolerated skew.
        if (_receivedEarly.TryGetValue((observer.Index, id, last), out var received)
            && observer.Clock.GetElapsedTime(received) >= plan.DiscoveryOf(observer.Index).PurgeAfter)
        {
            return;
        }

        // Where plain nodes pass entries on, the goodbye may be the first that is heard of a run. So it may where the clock of a node was
        // wrong for a while, and there an entry can also go stale by the time of its receipt, whatever time it names.
        if ((subject.FindFarewell(last) ?? (plan.IsMixed ? subject.LastFarewell : subject.FindLaterDeparture(last))) is { } farewell)
            _heardFarewells[(observer.Index, id)] = (farewell, scheduler.Now);
        else if (!plan.HasWrongClock(subject.Index))
            Fail("DI-2", $"n{observer.Index} dropped n{subject.Index} after {age} ms although neither that run nor a later one has departed");
    }

    /// <summary>An entry was refreshed so long after the version before.</summary>
    public void NoteKeepAlive(long milliseconds)
    {
        _keepAlives++;
        var interval = _options.AnnounceInterval.TotalMilliseconds;
        if (Math.Abs(milliseconds - interval) < interval * OnTheBeat)
            _keepAlivesOnTheBeat++;
    }

    /// <summary>Intervals are drawn anew each time, so that nodes that started together do not stay in step.</summary>
    public void JudgeJitter()
    {
        if (_keepAlives >= EnoughKeepAlives && _keepAlivesOnTheBeat > _keepAlives / 2)
            Fail("RE-3", $"{_keepAlivesOnTheBeat} of {_keepAlives} keep-alives come exactly one interval after the one before");
    }

    /// <summary>A process forgets what it heard.</summary>
    public void Forget(SimulatedNode observer)
    {
        foreach (var key in _heardFarewells.Keys.Where(key => key.Observer == observer.Index).ToList())
            _heardFarewells.Remove(key);
    }

    /// <summary>Whether an ended process must be gone from every catalog by now.</summary>
    public bool MustBeForgotten(SimulatedNode node) =>
        !node.IsWanted && node.EndedAt is { } ended && scheduler.Now - ended > LongestLife + Slack;
}
