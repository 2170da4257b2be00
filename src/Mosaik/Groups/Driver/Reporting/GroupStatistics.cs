using Mosaik.Diagnostics;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Reporting;

/// <summary>Records a member's events and write latency for monitoring tools.</summary>
/// <remarks>The group's loop writes the statistics, and any thread may read them.</remarks>
internal sealed class GroupStatistics(GroupsContext context, GroupId group, string? name)
{
    private const long NotStalled = -1;

    private static readonly TimeSpan MinLagDuration = TimeSpan.FromSeconds(1); // a follower catches up within this time after a mere pause

    private static readonly TimeSpan SheddingIsShownFor = TimeSpan.FromSeconds(10);

    private readonly Lock _lock = new();
    private (long Count, TimeSpan Time) _writes;
    private TimeSpan _leaderChangedAt = context.Now;
    private PeerId? _lastLeader;
    private object? _sampledCall;
    private TimeSpan _sampleStartedAt;
    private long _commitStalledSinceTicks = NotStalled;
    private long _shedsLoadUntilTicks;
    private (TimeSpan Amount, TimeSpan Since)? _highLag;

    public string? Name => name; // null if the name is private, which means that status reports must not reveal it

    /// <summary>The name that other nodes may see. For a group with a private name, this is the start of its id.</summary>
    public string SharedName => name ?? $"{Group:S}";

    /// <summary>How long this leader has had uncommitted entries without committing any entry.</summary>
    public TimeSpan CommitStallDuration => Volatile.Read(ref _commitStalledSinceTicks) switch
    {
        NotStalled => TimeSpan.Zero,
        var since => context.Now - new TimeSpan(since),
    };

    /// <summary>By how much this follower trails its leader, if that has endangered its current reads for a second; otherwise null.</summary>
    public TimeSpan? LastingLag
    {
        get
        {
            lock (_lock)
                return _highLag is { } lag && context.Now - lag.Since >= MinLagDuration ? lag.Amount : null;
        }
    }

    /// <summary>Whether the lag is high, however briefly. Only the group's loop may read it.</summary>
    public bool IsLagging => _highLag is not null;

    /// <summary>Whether this node has recently refused a write because of overload.</summary>
    public bool ShedsLoad => context.Now.Ticks < Volatile.Read(ref _shedsLoadUntilTicks);

    /// <summary>Whether a disk flush (fsync) has been pending for several seconds.</summary>
    public bool IsFlushStalled { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Why the group has terminated. It is set before the last status is published.</summary>
    public Exception? Failure { get; private set; }

    public GroupId Group { get; set; } = group;

    /// <summary>The number of sampled writes, and their total duration.</summary>
    public (long Count, TimeSpan Time) SampledWrites
    {
        get
        {
            lock (_lock)
                return _writes;
        }
    }

    /// <summary>The time since a leader was last elected or lost.</summary>
    public TimeSpan TimeSinceLeaderChange
    {
        get
        {
            lock (_lock)
                return context.Now - _leaderChangedAt;
        }
    }

    /// <summary>
    /// Starts timing a write, unless another write is already being timed. This sampling reduces the overhead for all other writes to a
    /// null check.
    /// </summary>
    public void OnWriteStarted(object call)
    {
        if (_sampledCall is null)
            (_sampledCall, _sampleStartedAt) = (call, context.Now);
    }

    public void OnWriteCompleted(object call, bool hasSucceeded)
    {
        if (!ReferenceEquals(call, _sampledCall))
            return;
        _sampledCall = null;
        if (!hasSucceeded)
            return;
        var elapsed = context.Now - _sampleStartedAt;
        lock (_lock)
            _writes = (_writes.Count + 1, _writes.Time + elapsed);
    }

    /// <summary>Any thread may call this method.</summary>
    public void OnWriteShed() => Volatile.Write(ref _shedsLoadUntilTicks, (context.Now + SheddingIsShownFor).Ticks);

    public void SetLag(TimeSpan lag, TimeSpan? laggingSince)
    {
        if (laggingSince is null && !IsLagging)
            return;
        lock (_lock)
            _highLag = laggingSince is { } since ? (lag, since) : null;
    }

    public void OnStatusChanged(GroupStatus before, GroupStatus after)
    {
        if (!after.Core.IsLeader || after.LogPosition.Index <= after.Committed.Index)
            Volatile.Write(ref _commitStalledSinceTicks, NotStalled);
        else if (_commitStalledSinceTicks == NotStalled || after.Committed != before.Committed)
            Volatile.Write(ref _commitStalledSinceTicks, context.Now.Ticks);
    }

    public void OnEvent(RaftEvent item, GroupStatus status)
    {
        if (item is RaftEvent.LeaderElected or RaftEvent.LeaderLost)
        {
            lock (_lock)
                _leaderChangedAt = context.Now;
        }

        switch (item)
        {
            case RaftEvent.LeaderElected e when e.Leader != _lastLeader:
                // The first leader that a member finds may have been elected long ago.
                if (_lastLeader is not null || e.Leader == context.LocalId)
                    RecordEvent(new NodeEvent(NodeEventKind.NewLeader, e.Leader) { OtherPeer = _lastLeader });
                _lastLeader = e.Leader;
                break;
            case RaftEvent.NoQuorum e when _lastLeader is not null: // a missing quorum is normal while bootstrapping
                RecordEvent(new NodeEvent(NodeEventKind.NoQuorum) { Text = $"{e.PresentCount} of the {e.QuorumSize} voters that it needs" });
                break;
            case RaftEvent.VoterRemoved e when status.OnlineTransitionCount > 0: // until it is online, the member replays old entries
                RecordEvent(new NodeEvent(NodeEventKind.VoterRemoved, e.Member.PeerId));
                break;
        }
    }

    /// <summary>Records that committed entries were rolled back (TakenBack). The event's Number is the number of entries.</summary>
    public void OnRollback(in RaftDivergence divergence) => RecordEvent(new NodeEvent(NodeEventKind.TakenBack, divergence.Leader)
    {
        Number = (long)(divergence.From.Index.Value - Math.Min(divergence.To.Index.Value, divergence.From.Index.Value)),
    });

    public void OnFailed(Exception cause)
    {
        Failure = cause;
        var errorCode = cause.GetBaseException() is OutOfMemoryException ? NodeEvent.OutOfMemory : 0;
        if (cause is StorageException storage)
            errorCode = 1 + (int)storage.Problem; // numbered from 1, because 0 means an unclassified error
        RecordEvent(new NodeEvent(NodeEventKind.GroupEnded) { Number = errorCode });
    }

    private void RecordEvent(NodeEvent item) => context.RecordEvent(item with { Subject = Group, SubjectName = name ?? "" });
}
