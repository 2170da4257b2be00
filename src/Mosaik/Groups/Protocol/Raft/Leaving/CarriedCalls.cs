namespace Mosaik.Groups.Protocol.Raft.Leaving;

/// <summary>
/// Keeps ("carries") this node's pending commands and queries across a leadership transfer ("handover"), so that they do not fail. After
/// any other term change, pending calls fail with an unknown outcome (docs/protocol/groups.md#calls-during-a-handover).
/// </summary>
/// <remarks>
/// <para>A command may be resent to the new leader (redirected) only if it is certainly not in the log. This node can tell as follows.</para>
/// <para>The old leader acknowledges every command that it appends, and then sends a final heartbeat with its last log index. These messages
/// arrive in order, so all acknowledgements up to that index have arrived with the heartbeat. If the successor's log has no entry of the old
/// term after that index, the unacknowledged commands are not in the log.</para>
/// </remarks>
internal sealed class CarriedCalls(RaftSettings settings, StepContext step, PendingCalls pendingCalls)
{
    private Handover? _latestHandover;
    private Handover? _handoverWithCalls;

    /// <summary>The deadline for electing a successor; <see cref="TimeSpan.MaxValue"/> if no handover was announced recently.</summary>
    public TimeSpan Deadline { get; private set; } = TimeSpan.MaxValue;

    public bool IsHandoverAnnounced => _latestHandover is not null;

    /// <summary>The term in which the carried calls were submitted, or null if no calls are being carried.</summary>
    public Term? Term => _handoverWithCalls?.Term;

    /// <summary>Records that the leader of the current term is transferring leadership.</summary>
    /// <param name="term">The current term.</param>
    /// <param name="leaderBond">The connection to the leader; null if this node is the leader or is not connected to it.</param>
    /// <param name="lastIndex">The last index of the leader's log, if the leader itself has reported it.</param>
    public void OnHandoverAnnounced(Term term, BondView? leaderBond, LogIndex? lastIndex)
    {
        // The old leader may disconnect before its successor's RequestVote arrives. Its final heartbeat remains valid for that connection.
        if (_latestHandover is null || _latestHandover.Term != term || (leaderBond is not null && _latestHandover.LeaderBond != leaderBond))
            _latestHandover = new Handover(term, leaderBond);
        _latestHandover.LastAcknowledgedIndex = lastIndex ?? _latestHandover.LastAcknowledgedIndex;
        Deadline = step.Now + settings.ForwardTimeout;
    }

    /// <summary>Handles the old leader's final heartbeat if it arrives after the successor's RequestVote.</summary>
    public void OnLateHeartbeat(Term term, BondView bond, LogIndex lastIndex)
    {
        if (_handoverWithCalls is { } handover && handover.Term == term && handover.LeaderBond == bond)
            handover.LastAcknowledgedIndex = lastIndex;
    }

    /// <summary>Returns the old leader's term if carried calls are waiting for acknowledgements on this connection; otherwise null.</summary>
    public Term? GetAwaitedAckTerm(BondView bond) => _handoverWithCalls?.LeaderBond == bond ? _handoverWithCalls.Term : null;

    /// <summary>Whether the leader of a term has announced a leadership transfer.</summary>
    public bool IsTransferAnnounced(Term term) => _latestHandover?.Term == term;

    /// <summary>
    /// Keeps the pending calls when the leader changes. Returns false if no transfer was announced, in which case the calls must fail.
    /// </summary>
    public bool TryCarry(Term term)
    {
        if (_handoverWithCalls is null && !IsTransferAnnounced(term))
            return false;
        pendingCalls.RedirectQueries(step.Effects); // queries are always safe to repeat
        if (_handoverWithCalls is null && pendingCalls.Count > 0)
            _handoverWithCalls = _latestHandover;
        return true;
    }

    /// <summary>Records the last index of the old term in the successor's log. Call this method before the log is compacted.</summary>
    public void RecordSurvivingEntries(EntrySearch? survivingEntries)
    {
        if (_handoverWithCalls is { } handover)
            handover.LastSurvivingIndex ??= survivingEntries?.FindLastIndex(handover.Term);
    }

    /// <summary>
    /// Redirects the calls that are known not to be in the log, and fails the remaining calls at the deadline. Called after each event loop
    /// iteration.
    /// </summary>
    public void EndStep()
    {
        if (_handoverWithCalls is { LeaderBond: { } bond, LastSurvivingIndex: { } surviving, LastAcknowledgedIndex: { } acknowledged }
            && surviving <= acknowledged)
            pendingCalls.RedirectCalls(bond, step.Effects);
        if (step.Now >= Deadline)
        {
            if (_handoverWithCalls is not null)
                pendingCalls.FailAll(step.Effects);
            _latestHandover = null;
            Deadline = TimeSpan.MaxValue;
        }

        if (pendingCalls.Count == 0)
            _handoverWithCalls = null;
    }

    private sealed class Handover(Term term, BondView? leaderBond)
    {
        public Term Term => term;

        public BondView? LeaderBond => leaderBond;

        /// <summary>The index in the old leader's final heartbeat.</summary>
        public LogIndex? LastAcknowledgedIndex { get; set; }

        /// <summary>The last index of the old leader's term in the successor's log.</summary>
        public LogIndex? LastSurvivingIndex { get; set; }
    }
}
