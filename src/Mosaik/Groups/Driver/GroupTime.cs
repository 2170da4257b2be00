using Mosaik.Groups.Protocol;

namespace Mosaik.Groups.Driver;

/// <summary>
/// Provides the timestamps that the leader puts on a group's commands, so that all members see the same time. Three clocks are involved:
/// <list type="number">
/// <item>This node's wall clock.</item>
/// <item>The <see cref="QuorumClock"/>, which combines the voters' wall clocks so that one wrong clock has no effect.</item>
/// <item>The replicated <see cref="AgreedClock"/>, which applied commands advance.</item>
/// </list>
/// </summary>
/// <remarks>
/// An offset is a wall time minus this node's monotonic time, in milliseconds. A test can substitute its own time (<c>ApplicationTime</c>).
/// Only the group's event loop writes; any thread may read.
/// </remarks>
internal sealed class GroupTime(GroupsContext context, bool followsWallClock)
{
    private readonly Lock _lock = new();
    private readonly AgreedClock _agreedClock = new() { FollowsWallClock = followsWallClock };
    private readonly QuorumClock _quorumClock = new(QuorumClock.ToOffset(context.TimeProvider.GetUtcNow().ToUnixTimeMilliseconds(), context.Now));

    /// <summary>The timestamp of the last applied command.</summary>
    public DateTimeOffset Current => DateTimeOffset.FromUnixTimeMilliseconds(_agreedClock.Time);

    /// <summary>The Unix time in milliseconds according to this node's clock.</summary>
    public long LocalTimeMs => context.TimeProvider.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>The Unix time in milliseconds according to a quorum's clocks.</summary>
    public long QuorumTimeMs
    {
        get
        {
            if (context.Policy.ApplicationTime is { } applicationClock)
                return applicationClock.GetUtcNow().ToUnixTimeMilliseconds();
            var wallTime = LocalTimeMs;
            var localOffset = QuorumClock.ToOffset(wallTime, context.Now);
            var monotonicTime = wallTime - localOffset;
            lock (_lock)
                return monotonicTime + _quorumClock.GetOffset(localOffset);
        }
    }

    /// <summary>The timestamp that this node would assign now as the leader.</summary>
    public long NextTimestamp
    {
        get
        {
            var wallTime = QuorumTimeMs;
            if (context.Policy.ApplicationTime is not null)
                return Math.Max(wallTime, _agreedClock.Time); // timestamps must not advance while the test's clock is paused
            lock (_lock)
                return _agreedClock.GetNextTimestamp(wallTime, context.Now);
        }
    }

    /// <inheritdoc cref="AgreedClock.AddTimestamps"/>
    public ReadOnlyMemory<byte>[] AddTimestamps(ReadOnlySpan<ReadOnlyMemory<byte>> commands) => AgreedClock.AddTimestamps(commands, NextTimestamp);

    /// <summary>Whether an entry's timestamp changes <see cref="Current"/>.</summary>
    public bool IsChangedBy(ReadOnlySpan<byte> entry, out long timestamp) => AgreedClock.TryRead(ref entry, out timestamp) && timestamp > _agreedClock.Time;

    // Takes new clock samples. Returns whether they cover a quorum, whether the replicated clock is far ahead, and whether it must be set back now.
    public (bool HasQuorum, bool IsFarAhead, bool NeedsRewind) Update(
        long localOffset, bool isVoter, ClockSample[] peerSamples, int voterCount, int featureLevel)
    {
        lock (_lock)
        {
            _quorumClock.Update(localOffset, isVoter, peerSamples, voterCount);
            _agreedClock.MayRewind = featureLevel >= AgreedClock.RewindLevel; // older state machine versions cannot set the clock back
            _agreedClock.TrackSkew(_quorumClock.UpperBound, context.Now);
            return (_quorumClock.UpperBound is not null, _agreedClock.IsFarAhead(context.Now), _agreedClock.NeedsRewind(context.Now));
        }
    }

    /// <inheritdoc cref="AgreedClock.Advance"/>
    public void Advance(long timestamp)
    {
        lock (_lock)
            _agreedClock.Advance(timestamp, context.Now);
    }

    public void Reset()
    {
        lock (_lock)
            _agreedClock.Reset();
    }

    /// <summary>Wraps a state machine so that its snapshots include the time.</summary>
    public ISnapshotable Wrap(ISnapshotable machine) => new PrefixedSnapshot(machine, "the group's time", () => _agreedClock.Save(), Load);

    private void Load(ReadOnlySpan<byte> savedClock)
    {
        lock (_lock)
            _agreedClock.Load(savedClock, context.Now);
    }
}
