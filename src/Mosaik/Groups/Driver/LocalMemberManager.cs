using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>Manages the local member of an open group: starts the member, suspends it, and decides when it must be restarted.</summary>
/// <remarks>
/// <para>A member is one Raft core together with its journal (its log on disk). A <i>suspended</i> member is offline and has no bonds
/// (connections to other members), for example because its configuration conflicts with the group's or its disk is full. A <i>restart</i>
/// creates a new member, but keeps the application's handles, pending calls and the published status. It has four possible causes:</para>
/// <list type="bullet">
/// <item>The group already exists under another id. This can happen because the id is derived from the group's configuration.</item>
/// <item>A suspension that prevented opening the journal is lifted.</item>
/// <item>The application has switched from <c>Safety.Available</c> (no quorum) to <c>Safety.Majority</c>, and this node converts its old
/// data (the conversion source) into the new group's initial state.</item>
/// <item>The local <i>history</i> is discarded in favor of another. A history is the log since the last bootstrap, restore or recovery.</item>
/// </list>
/// <para>The group's event loop is the only caller. It calls <see cref="StartAsync"/>, and then, in each iteration, <see cref="Advance"/>,
/// <see cref="HandleHistoryChanges"/> and <see cref="AnnounceAndGetStatus"/>. On <see cref="MustRestart"/>, it closes and starts again.</para>
/// </remarks>
internal sealed class LocalMemberManager(
    GroupContext context, OpenGroupRegistration registration, INodeStorage? storage, IGroupQuota quota, IGroupBackup? backup,
    Func<bool> isLeaving)
{
    private static readonly GroupSuspension HistoryReplacedSuspension = new(
        SuspensionKind.Rejoining, "its history was replaced by another one, and this node waits for a leader from which it can copy the data")
    {
        LacksState = true,
    };

    // A history is fenced (rejects all calls) when it conflicts with an older history.
    private static readonly GroupSuspension FencedSuspension = new(
        SuspensionKind.HistoryConflict,
        "it has two histories with writes, and the one on this node has stopped serving",
        "export the data that you need, and run 'mosaik cluster resolve' to choose one history")
    {
        LacksState = true,
    };

    // Compares the group's definition (its name and settings) with those on disk and on peers. From these it resolves the group id, and
    // decides whether this node may bootstrap the group. When a node creates many groups, its Pacer makes their first elections take turns.
    private readonly DefinitionDriver _definitionDriver = new(context, registration);
    private readonly RejoinTimer _rejoinTimer = new(context);
    private IMemberStorage? _disk;

    // A suspension that only a restart can lift. The member restarts when _rejoinTimer fires.
    private GroupSuspension? _suspensionUntilRejoin;
    private bool _hasStarted;
    private HistoryConflict? _reportedHistoryConflict;

    // _discard is the latest decision to discard the local history, and is kept until the node is online again. _mustArchiveFiles is true
    // until the files of the discarded history have been renamed.
    private HistoryDiscard? _discard;
    private bool _mustArchiveFiles;

    /// <summary>The journal of the current member, or null if it has no open directory.</summary>
    public IJournal? Journal { get; private set; }

    /// <summary>
    /// Isolates this member from members with a different history. Its <c>Claim</c> describes the local history to peers. Null with
    /// <c>Safety.Available</c>.
    /// </summary>
    public HistoryGate? Gate { get; set; }

    /// <summary>Why the node is suspended from the group, or null if it participates.</summary>
    public GroupSuspension? Suspension { get; private set; }

    public bool MustRestart { get; private set; }

    /// <summary>Whether this voter may start the group's first election before its timer expires. False if that election is due anyway.</summary>
    public bool MayBootstrapEarly =>
        _definitionDriver.Bootstrap is not { Permit: BootstrapPermit.Wait or BootstrapPermit.Refuse } && !_definitionDriver.Pacer.IsElectionDue;

    public TimeSpan NextDeadline => RestoreSuspension is null ? TimeMath.Min(RejoinDeadline, _definitionDriver.NextDeadline) : TimeSpan.MaxValue;

    private TimeSpan RejoinDeadline => _suspensionUntilRejoin is not null && !isLeaving() ? _rejoinTimer.Deadline : TimeSpan.MaxValue;

    private GroupSuspension? RestoreSuspension => backup is { IsLoading: true } ? GroupSuspension.Restoring : null;

    // A conflict of the definition, or of the layouts (the schemas of the serialized types), with those of the existing group.
    private GroupSuspension? ConfigurationConflict => _definitionDriver.Conflict ?? context.Layouts?.Conflict;

    /// <summary>Resolves the group's id, and opens its directory unless the node is suspended.</summary>
    /// <returns>The settings of the new member, and its replayed journal if it has one.</returns>
    public async Task<(RaftSettings Settings, IOpenedJournal? Journal)> StartAsync(RaftCoreComponents components)
    {
        // Prepare, below, clears the decision that this node converts its old data. The decision still applies if the group id stays the same.
        var conversionTargetId = _definitionDriver.Bootstrap is { ShouldConvert: true } ? context.GroupId : (GroupId?)null;
        if (_hasStarted)
            context.ResetIncarnation(); // a new member identity, because the new core does not inherit the old core's votes and log
        _hasStarted = true;
        MustRestart = false;
        if (context.Now >= _rejoinTimer.Deadline)
            _suspensionUntilRejoin = null;

        _disk = storage?.CreateMemberStorage(context, isLeaving);
        if (_disk is not null)
            _definitionDriver.Scan ??= await _disk.ScanAsync(registration).ConfigureAwait(false);
        _definitionDriver.Prepare();
        context.Layouts?.ResetIfGroupChanged();
        var settings = components.Settings with
        {
            Incarnation = context.Incarnation,
            InitialVoterCount = context.Safety.VoterCount,
            // If the history that replaced the local one has data, wait for that data instead of bootstrapping an empty group.
            AllowBootstrap = components.Settings.AllowBootstrap && _discard is not { AwaitsData: true },
            MaxBootstrapMembers = (context.Safety as Safety.MajorityProfile)?.Members ?? 0,
        };

        // While waiting to rejoin, the member opens its journal only to archive the files of a discarded history.
        var mayOpenJournal = _definitionDriver.Conflict is null && (_suspensionUntilRejoin is null || _mustArchiveFiles);
        if (_disk is null || !mayOpenJournal)
            return (settings, null);
        Journal = _disk.CreateJournal(components.Log, _mustArchiveFiles ? _discard : null);
        var conversionSourceId = _definitionDriver.Resolution.ConversionSource is { ConversionSourceEnd: not null } source
            ? source.Id
            : (GroupId?)null;
        try
        {
            var shouldConvert = conversionTargetId == context.GroupId;
            var journal = await Journal.OpenAsync(settings, components.Sync?.SnapshotStore, conversionSourceId, shouldConvert).ConfigureAwait(false);
            if (journal is null) // the stored layouts conflict with this release's types
            {
                await CloseAsync(cause: null).ConfigureAwait(false);
                return (settings, null);
            }

            _mustArchiveFiles = false;
            var relatedGroups = _definitionDriver.Scan?.RelatedGroups.Where(id => id != context.GroupId).ToList();
            if (journal.IsNew && conversionSourceId is null && relatedGroups is [var relatedGroup, ..])
                _disk.LogEmptyStart(relatedGroup);
            return (settings, journal);
        }
        catch (StorageException error) when (error.Problem == StorageProblem.Full)
        {
            await CloseAsync(error).ConfigureAwait(false);
            SuspendAndScheduleRejoin(GroupSuspension.FullDisk);
            return (settings, null);
        }
    }

    /// <summary>
    /// Processes what peers have announced about the group, and decides whether the member must restart. Runs in each loop iteration before
    /// the Raft timers.
    /// </summary>
    public void Advance(RaftCore core, BondManager bonds)
    {
        AdvanceRollback(core, bonds);
        if (RestoreSuspension is not null)
            return;
        context.Layouts?.RemoveDepartedPeers(core, bonds);
        _definitionDriver.Advance(core, bonds, backup);
        core.SetBootstrapPermit(_definitionDriver.Bootstrap?.Permit ?? BootstrapPermit.Bounded); // Bounded: the ordinary quorum rule applies
        core.IsAwaitingBootstrapTurn = _definitionDriver.Pacer.IsWaiting;
        MustRestart |= !isLeaving() && HasReasonToRestart();
        var mayRestore = _definitionDriver.Bootstrap is { ShouldRestore: true } && !MustRestart && ConfigurationConflict is null;
        if (mayRestore && core is { Leader: null, LogPosition.Index.IsZero: true }) // an empty group starts from its backup
            backup?.StartRestore();
        UpdateSuspension(bonds);
    }

    /// <summary>Suspends or resumes the connections to other members, depending on configuration conflicts and the state of the disk.</summary>
    public void UpdateSuspension(BondManager bonds)
    {
        var suspension = ConfigurationConflict ?? RestoreSuspension ?? _suspensionUntilRejoin
            ?? Journal?.Outage ?? quota.CheckCapacity(bonds.All);
        if (!ReferenceEquals(suspension, Suspension))
            LogSuspension(suspension);
        Suspension = suspension;
        var shouldSuspend = suspension is not null || MustRestart;
        if (context.IsSuspended != shouldSuspend)
            bonds.SetSuspended(shouldSuspend);
    }

    /// <summary>Updates the local peer entry and returns the status to publish. Runs at the end of each loop iteration.</summary>
    public RaftStatus AnnounceAndGetStatus(RaftCore core)
    {
        // A restoring member stays listed as a voter, so that the other voters wait for it instead of starting a second restore.
        if (!MustRestart && RestoreSuspension is null)
            _definitionDriver.Announce(core, isStored: Journal is not null);
        var status = core.Status with { History = Gate?.Claim.History, Conflict = Gate?.Conflict };
        if (status.IsOnline && !MustRestart)
            _discard = null;

        // In these three cases the state machine lacks the group's data, so the application sees a suspension even if the member is connected.
        // RaftState.Running only means that the group has not failed permanently.
        if (status.Conflict is { IsFenced: true })
            status = status with { State = RaftState.Running, Suspension = FencedSuspension };
        else if (_discard is not null)
            status = status with { State = RaftState.Running, Suspension = HistoryReplacedSuspension };
        else if (core.IsUnloaded) // the data was discarded to free memory for a snapshot
            status = status with { Suspension = GroupSuspension.Unloaded };

        if (context.IsSuspended)
        {
            // Prefer the reason for which the member is disconnected, but still report that the data is missing.
            var suspension = Suspension;
            if (status.Suspension is { } missingDataSuspension)
                suspension = (suspension ?? missingDataSuspension) with { LacksState = true };
            return status with { Leader = null, IsOnline = false, IsSettled = false, IsVoterSetComplete = false, Suspension = suspension };
        }

        if (_definitionDriver.Bootstrap is { Reason: { } reason } decision)
            return status with { BootstrapBlocker = reason, AwaitsBackup = decision.AwaitsBackup };
        return status;
    }

    /// <summary>Logs new history conflicts, and requests a restart if the local history must be discarded. Runs in each loop iteration.</summary>
    public void HandleHistoryChanges()
    {
        if (Gate is not { } gate)
            return;
        LogNewHistoryConflict(gate);
        if (gate.PendingDiscard is not { } discard || ReferenceEquals(discard, _discard))
            return;
        MustRestart = true;
        _discard = discard;
        _mustArchiveFiles = true;
        if (discard.Peer == context.LocalId) // this node has requested the discard itself
            return;
        if (discard.HasWrites)
            HistoriesLog.Replaced(context.Logger, context.GroupId, discard.Peer, discard.DiscardedHistoryId);
        else
            HistoriesLog.JoinedOtherHistory(context.Logger, context.GroupId, discard.Peer);
        SuspendAndScheduleRejoin(HistoryReplacedSuspension); // delay the rejoin, so that the other members discard the old history first
    }

    /// <summary>Waits until the disk has completed a job, or until the timeout. Used while the member is closing.</summary>
    /// <exception cref="DiskTimeoutException">The disk does not respond.</exception>
    public ValueTask WaitForDiskAsync(TimeSpan timeout) => _disk?.WaitWhileClosingAsync(timeout) ?? ValueTask.CompletedTask;

    /// <summary>Releases the directory of the current member.</summary>
    /// <param name="cause">Why the member has stopped; null if it has not failed.</param>
    public async Task CloseAsync(Exception? cause)
    {
        _definitionDriver.Pacer.Release();
        if (Journal is { } journal)
            await journal.CloseAsync(cause).ConfigureAwait(false);
        Journal = null;
    }

    // A rollback to a backup first restarts the member without its data. The download then starts, provided that the log is still empty.
    // If StartDownload is given a blocker, it abandons the rollback and reports that reason.
    private void AdvanceRollback(RaftCore core, BondManager bonds)
    {
        if (backup is { IsRollingBack: true } && RestoreSuspension is null && Gate is { PendingDiscard: null })
        {
            var logBlocker = core.LogPosition.Index.IsZero ? null : "the node has rejoined the group; try again";
            backup.StartRollbackDownload(blocker: (ConfigurationConflict ?? _suspensionUntilRejoin)?.Reason ?? logBlocker);
            UpdateSuspension(bonds);
        }
    }

    private void LogNewHistoryConflict(HistoryGate gate)
    {
        if (gate.Conflict is { IsFenced: true } && _reportedHistoryConflict is not { IsFenced: true })
            HistoriesLog.Fenced(context.Logger, context.GroupId, FencedSuspension.Reason);
        if (gate.Conflict is { Peer: { } peer, OtherHistoryId: var otherHistoryId })
        {
            var wasReported = _reportedHistoryConflict is { Peer: not null } reported && reported.OtherHistoryId == otherHistoryId;
            if (!wasReported)
                HistoriesLog.Conflict(context.Logger, context.GroupId, gate.Claim.Id, otherHistoryId, peer);
        }

        _reportedHistoryConflict = gate.Conflict;
    }

    private bool HasReasonToRestart()
    {
        if (_definitionDriver.Resolution.Id != context.GroupId || _definitionDriver.Bootstrap is { ShouldConvert: true })
            return true;
        if (_suspensionUntilRejoin is not null)
            return context.Now >= _rejoinTimer.Deadline;
        return storage is not null && Journal is null && ConfigurationConflict is null; // the journal can be opened now
    }

    private void SuspendAndScheduleRejoin(GroupSuspension suspension)
    {
        _suspensionUntilRejoin = suspension;
        _rejoinTimer.ScheduleRetry();
    }

    private void LogSuspension(GroupSuspension? suspension)
    {
        if (ReferenceEquals(suspension, GroupSuspension.Restoring))
            GroupsLog.Restoring(context.Logger, context.GroupId);
        else if (suspension is null)
            DefinitionsLog.Resumed(context.Logger, context.GroupId);
        else if (suspension.Kind == SuspensionKind.Rejoining)
            DefinitionsLog.Rejoining(context.Logger, context.GroupId, suspension.Reason);
        else if (Suspension?.Kind != SuspensionKind.DefinitionConflict)
            DefinitionsLog.SuspendedByConflict(context.Logger, context.GroupId, suspension.Reason);
    }
}
