using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

// Quiescence: an idle group sends no Raft messages, and relies on the connection-level heartbeat that all groups share
// (docs/protocol/groups.md#idle-groups). A follower that becomes active notifies the leader, and the leader notifies all followers. No node
// is therefore left waiting for a quiescent peer, or stays quiescent after its leader has stepped down.
internal sealed partial class RaftCore
{
    /// <summary>
    /// Whether shared heartbeats currently replace Raft heartbeats. If so, the driver must call <see cref="OnPulse"/> before passing other
    /// inputs.
    /// </summary>
    public bool IsQuiescent => _leading?.Quiescence.IsActive ?? _following is { QuiescentAsVoter: not null };

    /// <summary>
    /// When <see cref="Advance"/> ends quiescence unless further shared heartbeats arrive. <see cref="NextDeadline"/> does not include this
    /// time.
    /// </summary>
    public TimeSpan QuiescenceDeadline => !IsQuiescent ? TimeSpan.MaxValue : _leading?.Quiescence.Deadline ?? LeaderHeardAt + _settings.ElectionTimeout;

    /// <summary>Reports the latest shared heartbeats on the connection to a peer.</summary>
    /// <param name="peer">The peer.</param>
    /// <param name="heardAt">When the last heartbeat arrived.</param>
    /// <param name="answeredAt">When a heartbeat last confirmed that the peer is receiving from this node.</param>
    /// <param name="now">The current time.</param>
    /// <param name="effects">Receives the effects.</param>
    public void OnPulse(PeerId peer, TimeSpan heardAt, TimeSpan answeredAt, TimeSpan now, RaftEffects effects)
    {
        Enter(now, effects);
        if (_leading is { } leading && _bonds.Find(peer) is { } bond)
        {
            leading.Quiescence.OnPulse(bond, answeredAt);
        }
        else if (_following is { QuiescentAsVoter: not null } leader && leader.Member.PeerId == peer && heardAt > leader.HeardAt)
        {
            leader.CoveredUntil = heardAt;
            leader.HeardAt = heardAt;
            _timer.RestartAt(heardAt);
        }

        Exit();
    }

    private void EndQuiescence()
    {
        _leading?.Quiescence.End();
        if (_following is not { QuiescentAsVoter: not null } leader)
            return;
        leader.QuiescentAsVoter = null;
        _step.Send(leader.Member.PeerId, RaftFrames.Wake());
    }

    private void EndQuiescenceIfDue()
    {
        if (_following?.QuiescentAsVoter is { } isCounted && (_step.Now >= QuiescenceDeadline || isCounted != _quorum.IsCounted))
            EndQuiescence();
    }

    // Two message kinds do not wake the leader: responses, which Quiescence.OnResponse handles, and durable watermarks, which only report
    // disk progress.
    private void EndQuiescenceOfLeader(RaftMessageKind kind)
    {
        if (kind is not (RaftMessageKind.AppendEntriesResponse or RaftMessageKind.DurableWatermark))
            _leading?.Quiescence.End();
    }

    /// <summary>
    /// Enters or leaves quiescence after an AppendEntries message. Sends Wake if the leader proposes quiescence but this node is not idle.
    /// </summary>
    private void QuiesceOrWake(BondView bond, in AppendEntries message)
    {
        var leader = message.Term == _term && _following?.Member == bond.Member ? _following : null;
        var isOffered = message.Tail.BeginsQuiescence && bond.IsPulsed;
        var quiesces = isOffered && leader is { IsVerified: true } && _pending.Count == 0 && State == RaftState.Running;
        leader?.QuiescentAsVoter = quiesces ? _quorum.IsCounted : null;
        if (isOffered && !quiesces)
            _step.Send(bond, RaftFrames.Wake());
    }
}
