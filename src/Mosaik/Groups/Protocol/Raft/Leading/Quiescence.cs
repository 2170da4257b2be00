using Mosaik.Groups.Protocol.Raft.Messages;

namespace Mosaik.Groups.Protocol.Raft.Leading;

/// <summary>
/// Suspends an idle leader's Raft heartbeats while all members have the whole log. Liveness is then checked with the connection-level
/// heartbeat that all groups share (docs/protocol/groups.md#idle-groups). A bond is the connection to one member.
/// </summary>
internal sealed class Quiescence(
    RaftSettings settings, StepContext step, BondTable bonds, RaftLog log, ProgressTracker progress, Replicator replicator, CommitFeed feed)
{
    public bool IsActive { get; private set; }

    /// <summary>When Raft heartbeats resume, unless further shared heartbeats arrive from all members.</summary>
    public TimeSpan Deadline
    {
        get
        {
            var oldest = TimeSpan.MaxValue;
            foreach (var bond in bonds)
                oldest = bond.RespondedAt < oldest ? bond.RespondedAt : oldest;
            return oldest == TimeSpan.MaxValue ? oldest : oldest + settings.ElectionTimeout;
        }
    }

    /// <summary>
    /// Records a response in the current term. A rejection of the entries (<c>Vote.Denied</c>) ends quiescence. Other responses do not,
    /// because they only answer earlier messages.
    /// </summary>
    public void OnResponse(BondView bond, in AppendEntriesResponse response)
    {
        if (response.Vote == Vote.Denied)
            End();
        bond.ReportedIndex = response.Vote == Vote.Denied ? null : response.LastIndex.Value;
        bond.RespondedAt = step.Now;
    }

    /// <summary>Records a shared heartbeat, which confirms that the member was receiving from this node at the given time.</summary>
    public void OnSharedHeartbeat(BondView bond, TimeSpan contactAt)
    {
        if (!IsActive || contactAt <= bond.RespondedAt)
            return;
        bond.RespondedAt = contactAt;
        progress.OnSharedHeartbeat(bond, contactAt);
    }

    /// <summary>Enters quiescence if possible, and sends a final heartbeat that announces it.</summary>
    public bool TryBegin()
    {
        if (!settings.MayQuiesce || log.Committed != log.Last || !progress.AreAllVotersPresent)
            return false;
        if (bonds.Any(log.Last.Index.Value, static (lastIndex, bond) => !bond.HasSharedHeartbeat || bond.ReportedIndex != lastIndex))
            return false;

        replicator.BeginQuiescence();
        feed.BeginQuiescence();
        IsActive = true;
        return true;
    }

    /// <summary>
    /// Ends quiescence. Sends a heartbeat immediately to wake the followers, because the leader may step down before the next heartbeat is
    /// due.
    /// </summary>
    public void End()
    {
        if (!IsActive)
            return;
        IsActive = false;
        ClearResponses();
        replicator.BroadcastHeartbeat();
        feed.EndQuiescence();
    }

    /// <summary>Requires the members to respond again before the next quiescence, except those that still rest and are in contact.</summary>
    public void ClearResponses()
    {
        foreach (var bond in bonds)
        {
            if (!bond.IsResting || step.Now >= bond.RespondedAt + settings.ElectionTimeout)
                bond.ReportedIndex = null;
        }
    }
}
