using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

// Graceful shutdown (docs/protocol/groups.md#leaving). The driver (the event loop that owns this core) runs three steps:
// 1. BeginLeaving announces the departure, so that the leader can replace this node in the voter set.
// 2. FinishLeaving makes the departure final, which means that the node may stop at any moment.
// 3. On a leader, TransferLeadership hands over to a successor. Pending calls (application requests) wait for the successor instead of
//    failing. _callsAcrossLeaderTransfer holds those calls. While it does, its Term is the old leader's term.
// An idle group suspends its heartbeats (quiescence), so steps 1 and 3 first wake the group.
internal sealed partial class RaftCore
{
    public DeparturePhase Departure => _departure.Phase;

    /// <summary>
    /// Whether a leadership transfer, the activation of the required feature level, or the return to a repaired link is in progress. The driver
    /// delays new calls until this is false.
    /// </summary>
    public bool ShouldPauseCalls => _callsAcrossLeaderTransfer.Term is not null || AwaitsSuccessor || AwaitsRequiredLevel || AwaitsRelayedCalls;

    /// <summary>Whether this node leads, and another member could take over.</summary>
    public bool HasSuccessor => _leadership is { HasSuccessor: true };

    /// <summary>The voter count, zone, name and feature levels (state machine versions) that this node announces in a handshake.</summary>
    public MemberProfile Profile => _settings.IsMajorityMode
        ? new(_settings.DesiredVoters, _settings.Zone, _settings.Name)
        {
            Host = _settings.Host,
            Levels = (_settings.MaxLevel, _log.ActiveLevel),
            Release = _settings.Release,
        }
        : default;

    /// <summary>
    /// Whether the voter set has shrunk below a majority of its target size. Writes are then rejected, and the application sees no leader.
    /// </summary>
    public bool HasTooFewVotersForWrites => _log.Configs.IsBelowMajority;

    /// <inheritdoc cref="KnownMembers.Voters"/>
    public IReadOnlyList<VoterRecord> VoterRecords => _knownMembers.Voters;

    // A transfer was announced, and this node neither leads nor has matched its log with a new leader yet.
    private bool AwaitsSuccessor => _callsAcrossLeaderTransfer.IsHandoverAnnounced && !IsInSync;

    private BondView? LeaderBond => _acceptedLeader is { } leader ? _bonds.Find(leader.Member) : null; // the connection to the leader

    private GroupMember? CurrentLeader => _leadership is not null ? _settings.Member : LeaderBond?.Member;

    /// <summary>
    /// Announces that this node is leaving. The driver waits, for a limited time, until <see cref="Departure"/> is final, and then calls
    /// <see cref="FinishLeaving"/> and <see cref="TransferLeadership(TimeSpan, RaftEffects)"/>.
    /// </summary>
    public void BeginLeaving(TimeSpan now, RaftEffects effects, bool offersHold = false)
    {
        BeginInput(now, effects);
        EndQuiescence();
        _departure.Announce(offersHold);
        _electionTimer.IsLeaving = true;
        EndInput();
    }

    /// <inheritdoc cref="Leaving.DepartureTracker.MarkUrgent"/>
    public void MarkLeavingUrgent(TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);
        _departure.MarkUrgent();
        EndInput();
    }

    /// <summary>Makes the departure final, even if the leader has not yet allowed this node to stop.</summary>
    public void FinishLeaving(TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);
        _departure.MarkFinal();
        EndInput();
    }

    /// <summary>
    /// Starts a leadership transfer. The leader stops appending, and names a successor once a member has the whole log. The caller waits briefly
    /// for this node to step down.
    /// </summary>
    /// <returns>Whether this node leads and has a possible successor.</returns>
    public bool TransferLeadership(TimeSpan now, RaftEffects effects) => TransferLeadership(successor: null, now, effects);

    /// <summary>Starts a leadership transfer to <paramref name="successor"/>, or to any member if that is null or not eligible.</summary>
    public bool TransferLeadership(PeerId? successor, TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);
        var hasSuccessor = BeginTransfer(successor, deadline: null);
        if (hasSuccessor)
            _latencySurvey.OnSteppingDown();
        EndInput();
        return hasSuccessor;
    }

    /// <summary>Cancels a leadership transfer that found no successor, on a node that is not leaving.</summary>
    public void CancelTransfer() => _leadership?.CancelTransfer();

    private bool BeginTransfer(PeerId? successor, TimeSpan? deadline)
    {
        _leadership?.Quiescence.End();
        var hasSuccessor = _leadership?.BeginTransfer(successor, deadline) ?? false;
        if (hasSuccessor)
            _callsAcrossLeaderTransfer.OnHandoverAnnounced(_term, leaderBond: null, lastIndex: null);
        return hasSuccessor;
    }

    private void AdvanceTransferAndDeparture()
    {
        RecordEntriesSurvivingTransfer();
        _callsAcrossLeaderTransfer.EndStep(); // redirects the calls that are not in the log, and fails those that have waited too long
        _departure.Evaluate(CurrentLeader, AwaitsSuccessor); // decides whether a leaving node may stop
    }

    // Records which entries of the old leader's term are in the successor's log, which shows whether a pending call must be sent again. This
    // must happen before the log is compacted.
    private void RecordEntriesSurvivingTransfer()
    {
        if (_callsAcrossLeaderTransfer.Term is { } term)
            _callsAcrossLeaderTransfer.RecordSurvivingEntries(FindSurvivingEntries(term));
    }
}
