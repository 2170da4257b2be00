using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// A leader that has nothing to say, to members that have everything: the pulses of their connections stand in for heartbeats and answers
/// (docs/protocol/groups.md#idle-groups).
/// </summary>
internal sealed class Quiescence(RaftSettings settings, StepContext step, BondTable bonds, RaftLog log, ProgressTracker progress, Replicator replicator)
{
    /// <summary>Whether it rests.</summary>
    public bool IsOn { get; private set; }

    /// <summary>When it ends unless pulses come.</summary>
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

    /// <summary>An answer of the leader's term. A late one that has no complaint does not end the rest.</summary>
    public void OnAnswer(BondView bond, in AppendEntriesResponse answer)
    {
        if (answer.Vote == Vote.Denied)
            End();
        (bond.Follows, bond.AnsweredAt) = (answer.Vote == Vote.Denied ? null : answer.LastIndex.Value, step.Now);
    }

    /// <summary>A member's node has heard this one at a time.</summary>
    public void OnPulse(BondView bond, TimeSpan at)
    {
        if (!IsOn || at <= bond.AnsweredAt)
            return;
        bond.AnsweredAt = at;
        progress.OnPulse(bond, at);
    }

    /// <summary>Sends the heartbeat that is due as the last one, if it can be.</summary>
    public bool TryBegin()
    {
        if (!settings.MayRest || log.Committed != log.Last || !progress.IsComplete)
            return false;
        foreach (var bond in bonds)
        {
            if (!bond.IsPulsed || bond.Follows != log.Last.Index.Value)
                return false;
        }

        replicator.BeginRest();
        return IsOn = true;
    }

    /// <summary>Tells all to expect heartbeats again, whatever comes next: the lead may end in this very turn.</summary>
    public void End()
    {
        if (!IsOn)
            return;
        IsOn = false;
        ForgetAnswers();
        replicator.Heartbeat();
    }

    /// <summary>All have to answer before the next rest.</summary>
    public void ForgetAnswers()
    {
        foreach (var bond in bonds)
            bond.Follows = null;
    }
}
