using Mosaik.Groups.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>
/// Combines a group's replicated clock (<see cref="AgreedClock"/>) with samples of the voters' wall clocks. Only the group's event loop
/// updates it, but any thread may read it.
/// </summary>
internal sealed class GroupTime(GroupsContext node, bool followsCalendar)
{
    private readonly Lock _lock = new();
    private readonly AgreedClock _clock = new() { FollowsCalendar = followsCalendar };
    private readonly QuorumClock _quorum = new(QuorumClock.OffsetOf(node.TimeProvider.GetUtcNow().ToUnixTimeMilliseconds(), node.Now));

    /// <summary>The timestamp of the last applied command.</summary>
    public DateTimeOffset Current => DateTimeOffset.FromUnixTimeMilliseconds(_clock.Time);

    /// <summary>The Unix time in milliseconds according to this node's clock.</summary>
    public long LocalTime => node.TimeProvider.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>The Unix time in milliseconds according to a quorum's clocks.</summary>
    public long WallTime
    {
        get
        {
            if (node.Policy.ApplicationTime is { } application)
                return application.GetUtcNow().ToUnixTimeMilliseconds();
            var wall = LocalTime;
            var own = QuorumClock.OffsetOf(wall, node.Now);
            lock (_lock)
                return wall - own + _quorum.Read(own);
        }
    }

    /// <summary>The timestamp that this node would assign now as the leader.</summary>
    public long NextStamp
    {
        get
        {
            var wall = WallTime;
            if (node.Policy.ApplicationTime is not null)
                return Math.Max(wall, _clock.Time); // the replicated clock must not advance while the test's clock is paused
            lock (_lock)
                return _clock.NextStamp(wall, node.Now);
        }
    }

    /// <inheritdoc cref="AgreedClock.AddTimestamps"/>
    public ReadOnlyMemory<byte>[] Stamp(ReadOnlySpan<ReadOnlyMemory<byte>> commands) => AgreedClock.AddTimestamps(commands, NextStamp);

    /// <summary>Whether an entry's timestamp changes <see cref="Current"/>.</summary>
    public bool IsChangedBy(ReadOnlySpan<byte> entry, out long stamp) => AgreedClock.TryRead(ref entry, out stamp) && stamp > _clock.Time;

    public (bool HasQuorum, bool NeedsRewind) Update(long own, bool isVoter, ClockSample[] peers, int voters, int level)
    {
        lock (_lock)
        {
            _quorum.Update(own, isVoter, peers, voters);
            _clock.MayRewind = level >= AgreedClock.RewindLevel;
            _clock.Compare(_quorum.UpperBound, node.Now);
            return (_quorum.UpperBound is not null, _clock.NeedsRewind(node.Now));
        }
    }

    /// <inheritdoc cref="AgreedClock.Advance"/>
    public void Advance(long stamp)
    {
        lock (_lock)
            _clock.Advance(stamp, node.Now);
    }

    public void Reset()
    {
        lock (_lock)
            _clock.Reset();
    }

    /// <summary>Wraps a state machine so that its snapshots include the time.</summary>
    public ISnapshotable With(ISnapshotable machine) => new Store(_clock, _lock, node, machine);

    private sealed class Store(AgreedClock clock, Lock guard, GroupsContext node, ISnapshotable machine) : ISnapshotable
    {
        // The time is the first chunk of the snapshot.
        public IEnumerable<ReadOnlyMemory<byte>> Save() => machine.Save().Prepend(clock.Save());

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => Consume(new(pieces));

        public void Consume(Queue<ReadOnlyMemory<byte>> pieces)
        {
            if (pieces.Count == 0)
                throw new MosaikDecodeException("the snapshot lacks the group's time", 0);
            lock (guard)
                clock.Load(pieces.Dequeue().Span, node.Now);
            machine.Consume(pieces);
        }
    }
}
