namespace Mosaik.Groups.Protocol.Raft.Leaving;

/// <summary>
/// Keeps this node's pending calls alive across a leadership transfer. Any other change of term fails them with an unknown outcome
/// (docs/protocol/groups.md#calls-during-a-handover).
/// </summary>
/// <remarks>
/// The heartbeat that names the successor follows, on the same bond, the acknowledgements of all calls up to the end of the leader's log. If the
/// successor's log has no later entry of that term, no unacknowledged call is in the log.
/// </remarks>
internal sealed class CarriedCalls(RaftSettings settings, StepContext step, PendingCalls pending)
{
    // The last handover that was announced, and the one whose calls are still pending.
    private Handover? _latest;
    private Handover? _carried;

    /// <summary>The deadline for electing a successor; <see cref="TimeSpan.MaxValue"/> if no handover was announced recently.</summary>
    public TimeSpan Deadline { get; private set; } = TimeSpan.MaxValue;

    /// <summary>Whether a handover was announced recently.</summary>
    public bool IsAnnounced => _latest is not null;

    /// <summary>The term whose calls are carried; null if there are none.</summary>
    public Term? Term => _carried?.Term;

    /// <summary>Records that the leader of the current term is transferring leadership.</summary>
    /// <param name="term">The current term.</param>
    /// <param name="leader">The bond with the leader; null if this node leads, or has no such bond.</param>
    /// <param name="end">The last index of the leader's log, if the leader itself has reported it.</param>
    public void Announce(Term term, BondView? leader, LogIndex? end)
    {
        if (_latest?.Term != term || _latest.Leader != leader)
            _latest = new Handover(term, leader);
        _latest.End = end ?? _latest.End;
        Deadline = step.Now + settings.ForwardTimeout;
    }

    /// <summary>Handles the heartbeat that names the successor when it arrives after the successor's RequestVote.</summary>
    public void OnLateHeartbeat(Term term, BondView bond, LogIndex end)
    {
        if (_carried is { } carried && carried.Term == term && carried.Leader == bond)
            carried.End = end;
    }

    /// <summary>The term of the acknowledgements on a bond, if carried calls wait for them there; otherwise null.</summary>
    public Term? TermOfAnswersOn(BondView bond) => _carried?.Leader == bond ? _carried.Term : null;

    /// <summary>Carries the pending calls when the leader changes. Returns false if no transfer was announced, so that they must fail.</summary>
    public bool TryCarry(Term term)
    {
        if (_carried is null && _latest?.Term != term)
            return false;
        pending.RedirectQueries(step.Effects);
        _carried ??= pending.Count > 0 ? _latest : null;
        return true;
    }

    /// <summary>Records where the carried term ends in the successor's log. It must be called before the log is compacted.</summary>
    public void RecordSurvivors(EntrySearch? survivors)
    {
        if (_carried is { } carried)
            carried.LastKept ??= survivors?.EndOf(carried.Term);
    }

    /// <summary>Ends a step: redirects the calls that are known not to be in the log, and fails the rest at the deadline.</summary>
    public void EndStep()
    {
        if (_carried is { Leader: { } bond } carried && carried.LastKept <= carried.End)
            pending.RedirectCommands(bond, step.Effects);
        if (step.Now >= Deadline)
        {
            if (_carried is not null)
                pending.FailAll(step.Effects);
            (_latest, Deadline) = (null, TimeSpan.MaxValue);
        }

        if (pending.Count == 0)
            _carried = null;
    }

    private sealed class Handover(Term term, BondView? leader)
    {
        public Term Term => term;

        public BondView? Leader => leader;

        /// <summary>The index up to which the leader's acknowledgements have arrived.</summary>
        public LogIndex? End { get; set; }

        /// <summary>The last index of the term that the successor has kept.</summary>
        public LogIndex? LastKept { get; set; }
    }
}
