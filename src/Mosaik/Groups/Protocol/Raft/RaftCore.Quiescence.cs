using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

// Quiescence: an idle group sends no Raft messages (docs/protocol/groups.md#idle-groups). A follower that wakes notifies its leader, and a leader
// notifies all followers, so no node waits for a quiescent peer or stays quiescent under a leader that has stepped down.
internal sealed partial class RaftCore
{
    /// <summary>Whether coalesced heartbeats (pulses) replace Raft heartbeats. The driver calls <see cref="OnPulse"/> first in each step.</summary>
    public bool IsQuiescent => _leading?.Quiescence.IsActive ?? _following is { QuiescentAsVoter: not null };

    /// <summary>When <see cref="Advance"/> ends quiescence unless pulses arrive. <see cref="NextDeadline"/> does not include it.</summary>
    public TimeSpan QuiescenceDeadline => !IsQuiescent ? TimeSpan.MaxValue : _leading?.Quiescence.Deadline ?? LeaderHeardAt + _settings.ElectionTimeout;

    /// <summary>Reports the latest pulses on the connection of a bond.</summary>
    /// <param name="peer">The peer of the bond.</param>
    /// <param name="heardAt">When the last pulse arrived.</param>
    /// <param name="answeredAt">When the last pulse arrived that confirmed that the peer hears this node.</param>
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

        Leave();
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

    // Quiescence.OnResponse evaluates responses itself, and watermarks concern only the disk.
    private void EndQuiescenceOfLeader(RaftMessageKind kind)
    {
        if (kind is not (RaftMessageKind.AppendEntriesResponse or RaftMessageKind.DurableWatermark))
            _leading?.Quiescence.End();
    }

    /// <summary>Enters or leaves quiescence after any AppendEntries, and sends Wake if this node declines the leader's offer.</summary>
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
