using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

// Quiescence: an idle group sends no Raft messages (docs/protocol/groups.md#idle-groups). It relies on the shared heartbeat instead, which
// two nodes exchange on behalf of all their groups. A bond is the group's connection to another member.
//
// The leader proposes quiescence with a flag in AppendEntries. A follower that is busy, or becomes busy later, sends Wake to the leader,
// which then wakes all followers. A follower also wakes when the shared heartbeats stop, or when it gains or loses its vote.
//
// _leadership is set only on the leader, and _acceptedLeader only on a follower. The follower is quiescent while QuiescentAsVoter is not
// null. The value records whether it counted toward the quorum when it became quiescent.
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

    /// <summary>Wakes this node, whether it is the leader or a follower.</summary>
    private void EndQuiescence()
    {
        _leadership?.Quiescence.End();
        if (_acceptedLeader is not { QuiescentAsVoter: not null } leader)
            return;
        leader.QuiescentAsVoter = null;
        _step.Send(leader.Member.PeerId, RaftFrames.EncodeWake());
    }

    private void EndFollowerQuiescenceIfDue()
    {
        if (_acceptedLeader?.QuiescentAsVoter is not { } countedTowardQuorum)
            return;
        if (_step.Now >= QuiescenceDeadline || countedTowardQuorum != _quorum.CountsTowardQuorum)
            EndQuiescence();
    }

    // Wake is valid only if the peer can quiesce. EndLeaderQuiescence has already woken the leader.
    private bool OnWake(BondView bond)
    {
        _leadership?.OnWake(bond);
        return bond.HasSharedHeartbeat;
    }

    // These messages do not wake the leader: responses, which Quiescence.OnResponse handles, reports of disk progress or state hashes,
    // and latency probes.
    private void EndLeaderQuiescence(RaftMessageKind kind)
    {
        if (kind is not (RaftMessageKind.AppendEntriesResponse or RaftMessageKind.DurableWatermark or RaftMessageKind.Verify
            or RaftMessageKind.LatencyProbe or RaftMessageKind.LatencyReport))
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

        // IsLogVerified means that the local log is known to match the leader's log.
        bool IsIdleFollower() => leader is { IsLogVerified: true } && _pendingCalls.Count == 0 && State == RaftState.Running;
        var shouldQuiesce = isProposed && IsIdleFollower();
        leader?.QuiescentAsVoter = shouldQuiesce ? _quorum.CountsTowardQuorum : null;
        if (isProposed && !shouldQuiesce)
            _step.Send(bond, RaftFrames.EncodeWake());
    }
}
