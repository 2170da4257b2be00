using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Voting;

namespace Mosaik.Groups.Protocol.Raft;

// Graceful departure: the node hands over its place in the voter set first, then leadership (docs/protocol/groups.md#leaving).
internal sealed partial class RaftCore
{
    public DeparturePhase Departure => _departure.Phase;

    /// <summary>Whether a leadership transfer is in progress. The driver delays new calls until this is false.</summary>
    public bool HoldsCalls => _carried.Term is not null || AwaitsSuccessor;

    /// <summary>Whether the voter set was ever resized, so that members of earlier versions cannot read the log.</summary>
    public bool IsResized => _log.Configs.Current?.TargetSize is not null;

    /// <summary>The voter count, zone, name and feature levels that this node announces in a handshake.</summary>
    public MemberProfile Profile =>
        _settings.IsMajority ? new(_settings.DesiredVoters, _settings.Zone, _settings.Name) { Levels = (_settings.MaxLevel, _log.ActiveLevel) } : default;

    /// <summary>
    /// Whether the voter set has shrunk below a majority of its target size. Writes are then rejected, and the application sees no leader.
    /// </summary>
    public bool IsMinority => _log.Configs.IsMinority;

    /// <inheritdoc cref="KnownMembers.Voters"/>
    public IReadOnlyList<VoterRecord> VoterRecords => _known.Voters;

    private bool AwaitsSuccessor => _carried.IsAnnounced && !IsInSync;

    private BondView? LeaderBond => _following is { } leader ? _bonds.Find(leader.Member) : null;

    /// <summary>
    /// Announces that this node is leaving. The driver waits, for a limited time, until <see cref="Departure"/> is final, and then calls
    /// <see cref="FinishLeaving"/> and <see cref="TransferLeadership"/>.
    /// </summary>
    public void BeginLeaving(TimeSpan now, RaftEffects effects)
    {
        Enter(now, effects);
        EndQuiescence();
        _departure.Announce();
        _timer.IsLeaving = true;
        Exit();
    }

    /// <inheritdoc cref="Leaving.Departure.MarkUrgent"/>
    public void MarkLeavingUrgent(TimeSpan now, RaftEffects effects)
    {
        Enter(now, effects);
        _departure.MarkUrgent();
        Exit();
    }

    /// <summary>Makes the departure final, whether or not the leader has released this node.</summary>
    public void FinishLeaving(TimeSpan now, RaftEffects effects)
    {
        Enter(now, effects);
        _departure.Finish();
        Exit();
    }

    /// <summary>
    /// Starts a leadership transfer. The leader stops appending, and names a successor once a member has the whole log. The caller waits briefly
    /// for this node to step down.
    /// </summary>
    /// <returns>Whether this node leads and has a possible successor.</returns>
    public bool TransferLeadership(TimeSpan now, RaftEffects effects)
    {
        Enter(now, effects);
        _leading?.Quiescence.End();
        var hasSuccessor = _leading?.BeginTransfer() ?? false;
        if (hasSuccessor)
            _carried.Announce(_term, null, null);
        Exit();
        return hasSuccessor;
    }

    /// <summary>Cancels a <see cref="TransferLeadership"/> that found no successor, on a node that is not leaving.</summary>
    public void CancelTransfer() => _leading?.CancelTransfer();

    private void FlushHandovers()
    {
        RecordCarriedSurvivors();
        _carried.EndStep();
        _departure.Evaluate(_leading is not null ? _settings.Member : LeaderBond?.Member, AwaitsSuccessor);
    }

    private void RecordCarriedSurvivors()
    {
        if (_carried.Term is { } term)
            _carried.RecordSurvivors(SurvivorsOf(term));
    }
}
