using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

// Quiescence: an idle group sends no Raft messages, and relies on the heartbeat that all groups share on their connections (bonds)
// (docs/protocol/groups.md#idle-groups). The leader proposes quiescence with a flag in AppendEntries. A follower that is busy, or becomes
// busy later, sends Wake to the leader, which then wakes all followers. A follower also wakes when the shared heartbeats stop.
// The leader's state is in Leadership.Quiescence. A follower's state is AcceptedLeader.QuiescentAsVoter: null while awake, and otherwise
// whether the follower counted toward the quorum when it became quiescent. The follower wakes if that changes.
internal sealed partial class RaftCore
{
    /// <summary>
    /// Whether shared heartbeats currently replace Raft heartbeats. If so, the driver must call <see cref="OnSharedHeartbeat"/> before passing other
    /// inputs.
    /// </summary>
    public bool IsQuiescent => _leadership?.Quiescence.IsActive ?? _acceptedLeader is { QuiescentAsVoter: not null };

    /// <summary>
    /// When <see cref="Advance"/> ends quiescence unless further shared heartbeats arrive. <see cref="NextDeadline"/> does not include this
    /// time.
    /// </summary>
    public TimeSpan QuiescenceDeadline => IsQuiescent
        ? _leadership?.Quiescence.Deadline ?? (LastLeaderContactAt + _settings.ElectionTimeout)
        : TimeSpan.MaxValue;

    /// <summary>
    /// Reports when a peer's last shared heartbeat arrived, and when one last confirmed that the peer receives from this node.
    /// </summary>
    public void OnSharedHeartbeat(PeerId peer, TimeSpan lastContactAt, TimeSpan acknowledgedAt, TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);
        if (_leadership is { } leadership && _bonds.Find(peer) is { } bond)
        {
            leadership.Quiescence.OnSharedHeartbeat(bond, acknowledgedAt);
        }
        else if (_acceptedLeader is { QuiescentAsVoter: not null } leader && leader.Member.PeerId == peer && lastContactAt > leader.LastContactAt)
        {
            // A quiescent follower treats its leader's shared heartbeat like a Raft heartbeat.
            leader.ContactExtendedUntil = lastContactAt;
            leader.LastContactAt = lastContactAt;
            _electionTimer.RestartFrom(lastContactAt);
        }

        EndInput();
    }

    private void EndQuiescence()
    {
        _leadership?.Quiescence.End();
        if (_acceptedLeader is not { QuiescentAsVoter: not null } leader)
            return;
        leader.QuiescentAsVoter = null;
        _step.Send(leader.Member.PeerId, RaftFrames.EncodeWake());
    }

    private void EndQuiescenceIfDue()
    {
        if (_acceptedLeader?.QuiescentAsVoter is not { } countedTowardQuorum)
            return;
        if (_step.Now >= QuiescenceDeadline || countedTowardQuorum != _quorum.CountsTowardQuorum)
            EndQuiescence();
    }

    // Two message kinds do not wake the leader: responses, which Quiescence.OnResponse handles, and durable watermarks, which only report
    // disk progress.
    private void EndLeaderQuiescence(RaftMessageKind kind)
    {
        if (kind is not (RaftMessageKind.AppendEntriesResponse or RaftMessageKind.DurableWatermark))
            _leadership?.Quiescence.End();
    }

    /// <summary>
    /// Enters or leaves quiescence after an AppendEntries message. Sends Wake if the leader proposes quiescence but this node is not idle.
    /// </summary>
    private void QuiesceOrWake(BondView bond, in AppendEntries message)
    {
        var isFromCurrentLeader = message.Term == _term && _acceptedLeader?.Member == bond.Member;
        var leader = isFromCurrentLeader ? _acceptedLeader : null;
        var isProposed = message.Tail.BeginsQuiescence && bond.HasSharedHeartbeat;
        bool IsIdleFollower() => leader is { IsLogVerified: true } && _pendingCalls.Count == 0 && State == RaftState.Running;
        var shouldQuiesce = isProposed && IsIdleFollower();
        leader?.QuiescentAsVoter = shouldQuiesce ? _quorum.CountsTowardQuorum : null;
        if (isProposed && !shouldQuiesce)
            _step.Send(bond, RaftFrames.EncodeWake());
    }
}
