using Mosaik.Groups.Protocol.Bootstrap;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Groups.Protocol.Lifecycle;

/// <summary>
/// Decides the <see cref="MemberPhase"/> of a group's local member: when it is suspended, when it restarts, and what the application sees
/// meanwhile. A member is one Raft core together with its journal.
/// </summary>
/// <remarks>
/// <para>A <i>restart</i> creates a new member, but keeps the application's handles, pending calls and the published status. Its causes are:</para>
/// <list type="bullet">
/// <item>The group already exists under another id. This can happen because the id is derived from the group's configuration.</item>
/// <item>A suspension that prevented opening the journal is lifted.</item>
/// <item>This process has taken the group's lock in the machine directory.</item>
/// <item>This node converts the data that it stored without a quorum into the new group's initial state.</item>
/// <item>The local <i>history</i> is discarded in favor of another. A history is the log since the last bootstrap, restore or recovery.</item>
/// </list>
/// </remarks>
internal sealed class MemberLifecycleCore
{
    private static readonly GroupSuspension HistoryReplacedSuspension = new(
        SuspensionKind.Rejoining, "its history was replaced by another one, and this node waits for a leader from which it can copy the data")
    {
        LacksState = true,
        IsPlanned = true,
    };

    private HistoryDiscard? _discard; // the latest decision to discard the local history; kept until the member is online again
    private bool _isLeaving, _isOnline, _mustRestart;

    /// <summary>A history is fenced (rejects all calls) when it conflicts with an older history.</summary>
    public static GroupSuspension FencedSuspension { get; } = new(
        SuspensionKind.HistoryConflict,
        "it has two histories with writes, and the one on this node has stopped serving",
        "export the data that you need, and run 'mosaik cluster resolve' to choose one history")
    {
        LacksState = true,
    };

    public MemberPhase Phase => this switch
    {
        { _mustRestart: true } => MemberPhase.Restarting,
        { Suspension: not null } => MemberPhase.Suspended,
        { _isLeaving: true } => MemberPhase.Leaving,
        { _isOnline: true } => MemberPhase.Serving,
        _ => MemberPhase.Joining,
    };

    /// <summary>Whether the member must have no bonds.</summary>
    public bool IsDisconnected => Phase is MemberPhase.Suspended or MemberPhase.Restarting;

    /// <summary>Why the member is suspended, or null if it is not.</summary>
    public GroupSuspension? Suspension { get; private set; }

    /// <summary>A suspension that only a restart lifts, or null. The member restarts when its rejoin timer fires.</summary>
    public GroupSuspension? SuspensionUntilRejoin { get; private set; }

    /// <summary>The discarded history whose files have yet to be archived, or null.</summary>
    public HistoryDiscard? UnarchivedHistory { get; private set; }

    /// <summary>Whether the history that replaced the local one has data, for which the member must wait.</summary>
    public bool AwaitsOtherHistory => _discard is { AwaitsData: true };

    /// <summary>Whether the member waits for its rejoin timer. A leaving member does not rejoin.</summary>
    public bool AwaitsRejoin => SuspensionUntilRejoin is not null && !_isLeaving;

    /// <summary>While it waits to rejoin, a member opens its journal only to archive the files of a discarded history.</summary>
    public bool MayOpenJournal => SuspensionUntilRejoin is null || UnarchivedHistory is not null;

    /// <summary>Records that a new member starts.</summary>
    public void OnStarting(bool isRejoinDue)
    {
        _mustRestart = false;
        _isOnline = false;
        if (isRejoinDue)
            SuspensionUntilRejoin = null;
    }

    public void OnJournalOpened() => UnarchivedHistory = null;

    /// <summary>Records that the journal could not be opened, because the disk is full. The caller must schedule the rejoin timer.</summary>
    public void OnDiskFull() => SuspensionUntilRejoin = GroupSuspension.FullDisk;

    public void OnLeaving() => _isLeaving = true;

    /// <summary>Restarts the member to join another group id, or to convert its data. A leaving member does not restart for that.</summary>
    public void RequestRestart() => _mustRestart |= !_isLeaving;

    /// <summary>Restarts the member if its rejoin timer has fired, or if it waits for nothing but its journal.</summary>
    public void RestartIfRecovered(bool isRejoinDue, bool canOpenJournal)
    {
        if (SuspensionUntilRejoin is null ? canOpenJournal : isRejoinDue)
            RequestRestart();
    }

    /// <summary>Restarts the member without its log. Returns false if this discard is already known.</summary>
    /// <param name="discard">The decision of the history gate.</param>
    /// <param name="isRequestedLocally">
    /// Whether this node has requested the discard. Otherwise the member waits for its rejoin timer, which the caller must schedule, so that
    /// the other members discard the old history first.
    /// </param>
    public bool TryDiscardHistory(HistoryDiscard discard, bool isRequestedLocally)
    {
        if (ReferenceEquals(discard, _discard))
            return false;
        _mustRestart = true;
        _discard = discard;
        UnarchivedHistory = discard;
        if (!isRequestedLocally)
            SuspensionUntilRejoin = HistoryReplacedSuspension;
        return true;
    }

    /// <summary>
    /// Returns the cause that suspends the member, given its configuration conflict, its restore and its disk outage, or null. A cause that
    /// needs an operator takes precedence over those that pass.
    /// </summary>
    public GroupSuspension? FindSuspension(GroupSuspension? conflict, bool isRestoring, GroupSuspension? outage) =>
        conflict ?? (isRestoring ? GroupSuspension.Restoring : null) ?? SuspensionUntilRejoin ?? outage;

    /// <summary>Suspends or resumes the member.</summary>
    public void SetSuspension(GroupSuspension? suspension) => Suspension = suspension;

    /// <summary>Records the Raft status at the end of a step, and returns the status that the application sees.</summary>
    /// <param name="status">The status of the Raft core.</param>
    /// <param name="isUnloaded">Whether the data was discarded to free memory for a snapshot.</param>
    /// <param name="bootstrap">The latest bootstrap decision.</param>
    public RaftStatus EndStep(RaftStatus status, bool isUnloaded, BootstrapDecision bootstrap)
    {
        _isOnline = status.IsOnline;
        if (_isOnline && !_mustRestart)
            _discard = null;

        // In these three cases the state machine lacks the group's data, so the application sees a suspension even if the member is connected.
        // RaftState.Running only means that the group has not failed permanently.
        if (status.Conflict is { IsFenced: true })
            status = status with { State = RaftState.Running, Suspension = FencedSuspension };
        else if (_discard is not null)
            status = status with { State = RaftState.Running, Suspension = HistoryReplacedSuspension };
        else if (isUnloaded)
            status = status with { Suspension = GroupSuspension.Unloaded };

        if (status.History?.ActiveHold is { } hold)
        {
            var cause = hold.State switch
            {
                HoldState.Replaced => GroupSuspension.Replaced,
                HoldState.Uncommitted => GroupSuspension.Uncommitted,
                _ => GroupSuspension.Held,
            };
            status = status with { IsOnline = false, IsSettled = false, Suspension = status.Suspension ?? cause };
        }

        if (IsDisconnected)
        {
            // Prefer the reason for which the member is disconnected, but still report that the data is missing.
            var suspension = Suspension;
            if (status.Suspension is { } missingDataSuspension)
                suspension = (suspension ?? missingDataSuspension) with { LacksState = true };
            return status with { Leader = null, IsOnline = false, IsSettled = false, IsVoterSetComplete = false, Suspension = suspension };
        }

        return bootstrap.Reason is null ? status : status with { BootstrapBlocker = bootstrap.Reason, AwaitsBackup = bootstrap.AwaitsBackup };
    }
}
