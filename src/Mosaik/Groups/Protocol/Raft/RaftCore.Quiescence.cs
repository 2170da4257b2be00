using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

// A group in which nothing happens sends nothing (docs/protocol/groups.md#idle-groups). A follower that stops resting tells its leader, and
// a leader all its followers: so nobody waits for one that rests, and nobody rests on one that has gone.
internal sealed partial class RaftCore
{
    /// <summary>Whether pulses stand in for heartbeats. The owner tells of them before the other inputs of a turn: <see cref="OnPulse"/>.</summary>
    public bool IsQuiescent => _leading?.Quiescence.IsOn ?? _following is { QuiescentAsVoter: not null };

    /// <summary>When <see cref="Advance"/> ends the rest unless pulses have come; no part of <see cref="NextDeadline"/>.</summary>
    public TimeSpan QuiescenceDeadline => !IsQuiescent ? TimeSpan.MaxValue : _leading?.Quiescence.Deadline ?? LeaderHeardAt + _settings.ElectionTimeout;

    /// <summary>What the connection of a bond has carried by now.</summary>
    /// <param name="peer">Whose bond.</param>
    /// <param name="heardAt">When its last pulse came.</param>
    /// <param name="answeredAt">When the last one came that said that the peer hears this node.</param>
    /// <param name="now">The time.</param>
    /// <param name="effects">What to do.</param>
    public void OnPulse(PeerId peer, TimeSpan heardAt, TimeSpan answeredAt, TimeSpan now, RaftEffects effects)
    {
        Enter(now, effects);
        if (_leading is { } leading && _bonds.Find(peer) is { } bond)
        {
            leading.Quiescence.OnPulse(bond, answeredAt);
        }
        else if (_following is { QuiescentAsVoter: not null } leader && leader.Member.PeerId == peer && heardAt > leader.HeardAt)
        {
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

    // Answers are judged by the rest itself, and marks concern the disk alone.
    private void EndQuiescenceOfLeader(RaftMessageKind kind)
    {
        if (kind is not (RaftMessageKind.AppendEntriesResponse or RaftMessageKind.DurableWatermark))
            _leading?.Quiescence.End();
    }

    /// <summary>After AppendEntries, whatever has come of it.</summary>
    private void QuiesceOrWake(BondView bond, in AppendEntries message)
    {
        var leader = message.Term == _term && _following?.Member == bond.Member ? _following : null;
        var isOffered = message.Tail.BeginsQuiescence && bond.IsPulsed;
        var rests = isOffered && leader is { IsVerified: true } && _pending.Count == 0 && State == RaftState.Running;
        leader?.QuiescentAsVoter = rests ? _quorum.IsCounted : null;
        if (isOffered && !rests)
            _step.Send(bond, RaftFrames.Wake());
    }
}
