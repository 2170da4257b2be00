namespace Mosaik.Groups.Protocol.Raft.Leaving;

/// <summary>
/// Carries this node's pending calls over a leadership transfer (handover), so that they do not fail. After any other term change, pending
/// calls fail with an unknown outcome (docs/protocol/groups.md#calls-during-a-handover).
/// </summary>
/// <remarks>
/// The old leader acknowledges every call that it has appended, and then sends a heartbeat that names its successor and its last log index.
/// These messages arrive in order. If the successor's log has no entry of the old term after that index, the unacknowledged calls were
/// never appended and can safely be resent.
/// </remarks>
internal sealed class CarriedCalls(RaftSettings settings, StepContext step, PendingCalls pending)
{
    // _latestHandover is the most recently announced handover. _pendingHandover is the handover that still has pending calls.
    private Handover? _latest;
    private Handover? _carried;

    /// <summary>The deadline for electing a successor; <see cref="TimeSpan.MaxValue"/> if no handover was announced recently.</summary>
    public TimeSpan Deadline { get; private set; } = TimeSpan.MaxValue;

    /// <summary>Whether a handover was announced recently.</summary>
    public bool IsAnnounced => _latest is not null;

    /// <summary>The term in which the carried calls were submitted, or null if no calls are being carried.</summary>
    public Term? Term => _carried?.Term;

    /// <summary>Records that the leader of the current term is transferring leadership.</summary>
    /// <param name="term">The current term.</param>
    /// <param name="leader">The connection to the leader; null if this node is the leader or is not connected to it.</param>
    /// <param name="end">The last index of the leader's log, if the leader itself has reported it.</param>
    public void Announce(Term term, BondView? leader, LogIndex? end)
    {
        if (_latest?.Term != term || _latest.Leader != leader)
            _latest = new Handover(term, leader);
        _latest.End = end ?? _latest.End;
        Deadline = step.Now + settings.ForwardTimeout;
    }

    /// <summary>Handles the old leader's final heartbeat if it arrives after the successor's RequestVote.</summary>
    public void OnLateHeartbeat(Term term, BondView bond, LogIndex end)
    {
        if (_carried is { } carried && carried.Term == term && carried.Leader == bond)
            carried.End = end;
    }

    /// <summary>Returns the old leader's term if carried calls are waiting for acknowledgements on this connection; otherwise null.</summary>
    public Term? TermOfAcksOn(BondView bond) => _carried?.Leader == bond ? _carried.Term : null;

    /// <summary>
    /// Keeps the pending calls when the leader changes. Returns false if no transfer was announced, in which case the calls must fail.
    /// </summary>
    public bool TryCarry(Term term)
    {
        if (_carried is null && _latest?.Term != term)
            return false;
        pending.RedirectQueries(step.Effects);
        _carried ??= pending.Count > 0 ? _latest : null;
        return true;
    }

    /// <summary>Records the last index of the old term in the successor's log. Call this method before the log is compacted.</summary>
    public void RecordSurvivors(EntrySearch? survivors)
    {
        if (_carried is { } carried)
            carried.LastKept ??= survivors?.EndOf(carried.Term);
    }

    /// <summary>
    /// Redirects the calls that are known not to be in the log, and fails the remaining calls at the deadline. Called after each event loop
    /// iteration.
    /// </summary>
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

        /// <summary>The last index of the old leader's term in the successor's log.</summary>
        public LogIndex? LastKept { get; set; }
    }
}
