using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// Suspends an idle leader's heartbeats while all members have the whole log. The coalesced heartbeats (pulses) of the connections replace the
/// heartbeats and their responses (docs/protocol/groups.md#idle-groups).
/// </summary>
internal sealed class Quiescence(RaftSettings settings, StepContext step, BondTable bonds, RaftLog log, ProgressTracker progress, Replicator replicator)
{
    public bool IsActive { get; private set; }

    /// <summary>When quiescence ends unless pulses arrive.</summary>
    public TimeSpan Deadline
    {
        get
        {
            var oldest = TimeSpan.MaxValue;
            foreach (var bond in bonds)
                oldest = bond.AnsweredAt < oldest ? bond.AnsweredAt : oldest;
            return oldest == TimeSpan.MaxValue ? oldest : oldest + settings.ElectionTimeout;
        }
    }

    /// <summary>Records a response of the leader's term. Only a denial ends quiescence; any other response is merely late.</summary>
    public void OnResponse(BondView bond, in AppendEntriesResponse response)
    {
        if (response.Vote == Vote.Denied)
            End();
        (bond.ReportedIndex, bond.AnsweredAt) = (response.Vote == Vote.Denied ? null : response.LastIndex.Value, step.Now);
    }

    /// <summary>Records that a member's node heard this node at the given time.</summary>
    public void OnPulse(BondView bond, TimeSpan at)
    {
        if (!IsActive || at <= bond.AnsweredAt)
            return;
        bond.AnsweredAt = at;
        progress.OnPulse(bond, at);
    }

    /// <summary>Becomes quiescent if possible, and marks the heartbeat that is due as the last one.</summary>
    public bool TryBegin()
    {
        if (!settings.MayQuiesce || log.Committed != log.Last || !progress.IsComplete)
            return false;
        foreach (var bond in bonds)
        {
            if (!bond.IsPulsed || bond.ReportedIndex != log.Last.Index.Value)
                return false;
        }

        replicator.BeginQuiescence();
        return IsActive = true;
    }

    /// <summary>Ends quiescence and wakes all followers immediately, because the leader may step down in this same step.</summary>
    public void End()
    {
        if (!IsActive)
            return;
        IsActive = false;
        ClearResponses();
        replicator.Heartbeat();
    }

    /// <summary>Requires every member to respond again before the next quiescence.</summary>
    public void ClearResponses()
    {
        foreach (var bond in bonds)
            bond.ReportedIndex = null;
    }
}
