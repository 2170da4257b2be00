using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Groups.Protocol.Raft;

// Graceful departure: first the vote is handed over, then the leadership (docs/protocol/groups.md#leaving).
internal sealed partial class RaftCore
{
    /// <summary>How far this node's departure has come.</summary>
    public DeparturePhase Departure => _departure.Phase;

    /// <summary>Whether calls would be redirected now, because the leadership is being handed over. The owner keeps them until this is false.</summary>
    public bool HoldsCalls => _carried.Term is not null || AwaitsSuccessor;

    /// <summary>Whether the roster was ever resized, so that members of earlier versions cannot read the log.</summary>
    public bool IsResized => _log.Configs.Current?.TargetSize is not null;

    /// <summary>What this node announces in a handshake.</summary>
    public MemberProfile Profile => _settings.IsMajority ? new(_settings.DesiredVoters, _settings.Zone) : default;

    private bool AwaitsSuccessor => _carried.IsAnnounced && !Online;

    private BondView? LeaderBond => _following is { } leader ? _bonds.Find(leader.Member) : null;

    /// <summary>
    /// Announces that this node is leaving. The owner waits, for a limited time, until <see cref="Departure"/> is final, and then calls
    /// <see cref="FinishLeaving"/> and <see cref="HandOver"/>.
    /// </summary>
    public void BeginLeaving(TimeSpan now, RaftEffects effects)
    {
        Enter(now, effects);
        EndQuiescence();
        _departure.Announce();
        _timer.Yields = true;
        Leave();
    }

    /// <summary>This node goes, whether or not it was released.</summary>
    public void FinishLeaving(TimeSpan now, RaftEffects effects)
    {
        Enter(now, effects);
        _departure.Finish();
        Leave();
    }

    /// <summary>
    /// Gives the lead away as soon as a member has everything: nothing more is appended here. Whoever calls it waits a
    /// little until this node does not lead any more, and leaves.
    /// </summary>
    /// <returns>Whether there is something to wait for.</returns>
    public bool HandOver(TimeSpan now, RaftEffects effects)
    {
        Enter(now, effects);
        _leading?.Quiescence.End();
        var isAnybodyThere = _leading?.HandOver() ?? false;
        if (isAnybodyThere)
            _carried.Announce(_term, null, null);
        Leave();
        return isAnybodyThere;
    }

    /// <summary>Ends a <see cref="HandOver"/> that has found no successor, for a node that stays.</summary>
    public void KeepLead() => _leading?.KeepLead();

    private void FlushHandovers()
    {
        NoteCarriedRemains();
        _carried.Settle();
        _departure.Review(_leading is not null ? _settings.Member : LeaderBond?.Member, AwaitsSuccessor);
    }

    private void NoteCarriedRemains()
    {
        if (_carried.Term is { } term)
            _carried.NoteRemains(RemainsOf(term));
    }
}
