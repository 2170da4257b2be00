using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Raft;

// The driver's view of the backlog: the commits and queries for which the state machine had no time in earlier steps (RaftLog.Backlog.cs).
internal sealed partial class RaftCore
{
    /// <summary>Whether the driver must run another step without waiting for <see cref="NextDeadline"/>.</summary>
    public bool HasBacklog => _log.HasBacklog;

    /// <inheritdoc cref="RaftLog.BacklogSince"/>
    public TimeSpan? BacklogSince => _log.BacklogSince;

    /// <inheritdoc cref="RaftLog.KnownCommit"/>
    public LogCursor KnownCommit => _log.KnownCommit;

    /// <inheritdoc cref="RaftLog.StartedCommit"/>
    public ulong? StartedCommit => _log.StartedCommit;

    /// <inheritdoc cref="RaftLog.MustDeferQuery"/>
    public bool MustDeferQuery() => _log.MustDeferQuery();

    /// <inheritdoc cref="RaftLog.RunAfterBacklog"/>
    public void RunAfterBacklog(Action query) => _log.RunAfterBacklog(query);

    /// <inheritdoc cref="RaftLog.FinishBacklog"/>
    public void FinishBacklog(TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);
        _log.FinishBacklog();
        EndInput();
    }

    /// <summary>Whether this follower applies its commits too slowly to acknowledge further entries.</summary>
    private bool MustHoldBack => BacklogSince is { } since && _step.Now - since >= _settings.BaseElectionTimeout / 10 && KnownCommit != Committed;

    /// <summary>
    /// Repeats the last acknowledged index while the backlog is old, as a follower with a slow disk does. Otherwise a fast leader would leave its
    /// quorum ever further behind, and a failover would wait for that whole backlog.
    /// </summary>
    private LogIndex LimitToBacklog(AcceptedLeader leader, AcceptedLeader.Response response, LogIndex index)
    {
        leader.IsHoldingBack = response.Vote == Vote.Granted && MustHoldBack && leader.LastAcknowledgedIndex < index.Value;
        if (!leader.IsHoldingBack)
            return index;
        leader.DeferredResponse = response;
        return new LogIndex(leader.LastAcknowledgedIndex.GetValueOrDefault());
    }
}
