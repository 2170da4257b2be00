using Mosaik.Groups.Backups.Driver;
using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Persistence.Driver;
using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Groups.Quotas.Driver;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>Manages the local member of an open group: starts the member, suspends it, and decides when it must be restarted.</summary>
/// <remarks>
/// <para>A member is one Raft core together with its storage directory. A restart creates a new member; the application's handles, pending
/// calls and the published status are kept. Used only on the group's event loop.</para> <para>A restart has four possible causes. The node
/// finds that the group exists under another id. A suspension that prevented opening the directory is lifted. Data stored under
/// <c>Safety.Available</c> (a seed) is converted to <c>Safety.Majority</c>. Or the local history (the log since the last bootstrap, restore
/// or recovery) is discarded in favor of a different history.</para>
/// </remarks>
internal sealed class LocalMemberManager(GroupContext context, OpenGroupRegistration registration, NodeDataDirectory? dataDirectory, Func<bool> isLeaving)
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

    private readonly DefinitionDriver _definitionDriver = new(context, registration); // resolves the group id and decides on bootstrapping
    private readonly RejoinTimer _rejoinTimer = new(context);
    private DiskJobTracker? _diskJobs;

    // A fault that only a restart can resolve. The member restarts when the retry timer fires.
    private GroupSuspension? _fault;
    private bool _hasStarted;
    private HistoryConflict? _reportedHistoryConflict;

    // _discard is the latest decision to discard the local history, and is kept until the node is online again. _mustArchiveFiles is true
    // until the files of the discarded history have been renamed.
    private HistoryDiscard? _discard;
    private bool _mustArchiveFiles;

    public required GroupQuota Quota { get; init; }

    /// <summary>The group's continuous backup and restore, or null if the node has neither or the group is excluded.</summary>
    public GroupBackup? Backup { get; init; }

    public SealHolders SealHolders { get; } = new(); // counts the migrations that need the group to stay read-only

    /// <summary>The journal of the current member, or null if it has no open directory.</summary>
    public JournalDriver? Journal { get; private set; }

    /// <summary>Isolates this member from members with a different history. Null with <c>Safety.Available</c>.</summary>
    public HistoryGate? Gate { get; set; }

    /// <summary>Why the node is suspended from the group, or null if it participates.</summary>
    public GroupSuspension? Suspension { get; private set; }

    public bool MustRestart { get; private set; }

    /// <summary>Whether the voter may start an early election with an empty log.</summary>
    public bool MayBootstrapEarly => _definitionDriver.Bootstrap?.Permit is not (BootstrapPermit.Wait or BootstrapPermit.Refuse) && !_definitionDriver.Pacer.IsElectionDue;

    public TimeSpan NextDeadline => RestoreSuspension is not null ? TimeSpan.MaxValue
        : _fault is not null && !isLeaving() && _rejoinTimer.Deadline < _definitionDriver.NextDeadline ? _rejoinTimer.Deadline : _definitionDriver.NextDeadline;

    private GroupSuspension? RestoreSuspension => Backup?.Restore.Suspension;

    private GroupSuspension? ConfigurationConflict => _definitionDriver.Conflict ?? context.Layouts?.Conflict;

    /// <summary>Resolves the group's id, and opens its directory unless the node is suspended.</summary>
    /// <returns>The settings of the new member, and its replayed journal if it has one.</returns>
    public async Task<(RaftSettings Settings, OpenedJournal? Journal)> StartAsync(RaftCoreComponents components)
    {
        var conversionTargetId = _definitionDriver.Bootstrap is { ConvertsSeed: true } ? context.GroupId : (GroupId?)null;
        if (_hasStarted)
            context.ResetIncarnation();
        (_hasStarted, MustRestart, _fault) = (true, false, context.Now < _rejoinTimer.Deadline ? _fault : null);
        _diskJobs = dataDirectory is null ? null : new DiskJobTracker(context, dataDirectory.Workers, isLeaving);
        await ScanDirectoryAsync().ConfigureAwait(false);
        _definitionDriver.Prepare();
        context.Layouts?.ResetIfGroupChanged();
        var settings = components.Settings with
        {
            Incarnation = context.Incarnation,
            InitialVoterCount = context.Safety.VoterCount,
            AllowBootstrap = components.Settings.AllowBootstrap && _discard is not { AwaitsData: true },
            MaxBootstrapMembers = (context.Safety as Safety.MajorityProfile)?.Members ?? 0,
        };
        if (dataDirectory is null || _diskJobs is null || _definitionDriver.Conflict is not null || (_fault is not null && !_mustArchiveFiles))
            return (settings, null);
        Journal = new JournalDriver(context, dataDirectory, _diskJobs, components.Log) { DiscardedHistory = _mustArchiveFiles ? _discard : null };
        var seed = _definitionDriver.Resolution.SeedGroup is { SeedPosition: not null } seedGroup ? seedGroup.Id : (GroupId?)null;
        try
        {
            var journal = await Journal.OpenAsync(settings, components.Sync?.SnapshotStore, seed, shouldConvert: conversionTargetId == context.GroupId).ConfigureAwait(false);
            _mustArchiveFiles &= journal is null;
            if (journal is null)
                await CloseAsync(null).ConfigureAwait(false);
            else if (journal.IsNew && seed is null && _definitionDriver.Scan?.RelatedGroups.Where(id => id != context.GroupId).ToList() is [var relatedGroup, ..])
                StorageLog.StartsEmptyWithRelatedGroup(context.Logger, context.GroupId, WireNames.FormatForDisplay(context.Label), dataDirectory.GetGroupPath(relatedGroup));
            return (settings, journal);
        }
        catch (StorageException error) when (error.Problem == StorageProblem.Full)
        {
            await CloseAsync(error).ConfigureAwait(false);
            SuspendAndScheduleRetry(JournalDriver.FullDiskOutage);
            return (settings, null);
        }
    }

    /// <summary>
    /// Processes what peers have announced about the group, and decides whether the member must restart. Runs in each loop iteration before
    /// the Raft timers.
    /// </summary>
    public void Advance(RaftCore core, BondManager bonds)
    {
        if (Backup?.Rollback is { IsActive: true } rollback && RestoreSuspension is null && Gate is { PendingDiscard: null })
        {
            rollback.StartDownload((ConfigurationConflict ?? _fault)?.Reason ?? (core.LogPosition.Index.IsZero ? null : "the node has rejoined the group; try again"));
            UpdateSuspension(bonds);
        }

        if (RestoreSuspension is not null)
            return;
        context.Layouts?.Advance(core, bonds);
        _definitionDriver.Advance(core, bonds, Backup?.Restore);
        core.SetBootstrapPermit(_definitionDriver.Bootstrap?.Permit ?? BootstrapPermit.Bounded);
        core.IsAwaitingBootstrapTurn = _definitionDriver.Pacer.IsWaiting;
        MustRestart |= !isLeaving() && (_definitionDriver.Resolution.Id != context.GroupId || _definitionDriver.Bootstrap is { ConvertsSeed: true }
            || (_fault is null ? dataDirectory is not null && Journal is null && ConfigurationConflict is null : context.Now >= _rejoinTimer.Deadline));
        if (_definitionDriver.Bootstrap is { ShouldRestore: true } && !MustRestart && ConfigurationConflict is null && core is { Leader: null, LogPosition.Index.IsZero: true })
            Backup?.Restore.Start();
        UpdateSuspension(bonds);
    }

    /// <summary>Suspends or resumes the connections to other members, depending on configuration conflicts and the state of the disk.</summary>
    public void UpdateSuspension(BondManager bonds)
    {
        var suspension = ConfigurationConflict ?? RestoreSuspension ?? _fault ?? Journal?.Outage ?? Quota.CheckCapacity(bonds.All);
        if (!ReferenceEquals(suspension, Suspension))
            LogSuspension(suspension);
        Suspension = suspension;
        if (context.IsSuspended != (suspension is not null || MustRestart))
            bonds.SetSuspended(!context.IsSuspended);
    }

    /// <summary>Updates the local peer entry and returns the status to publish. Runs at the end of each loop iteration.</summary>
    public RaftStatus AnnounceAndGetStatus(RaftCore core)
    {
        // A restoring member stays listed as a voter, so that the other voters wait for it instead of starting a second restore.
        if (!MustRestart && RestoreSuspension is null)
            _definitionDriver.Announce(core, isStored: Journal is not null);
        var status = core.Status with { History = Gate?.Claim.History, Conflict = Gate?.Conflict };
        if (core.IsUnloaded)
            status = status with { Suspension = GroupSuspension.Unloaded };
        if (status.IsOnline && !MustRestart)
            _discard = null;
        if (_discard is not null || status.Conflict is { IsFenced: true })
            status = status with { State = RaftState.Running, Suspension = status.Conflict is { IsFenced: true } ? FencedSuspension : HistoryReplacedSuspension };
        return context.IsSuspended
            ? status with
            {
                Leader = null,
                IsOnline = false,
                IsSettled = false,
                IsVoterSetComplete = false,
                Suspension = status.Suspension is null ? Suspension : (Suspension ?? status.Suspension) with { LacksState = true },
            }
            : _definitionDriver.Bootstrap is { Reason: { } reason } decision ? status with { BootstrapBlocker = reason, AwaitsBackup = decision.AwaitsBackup } : status;
    }

    /// <summary>
    /// Logs conflicts between histories, and requests a restart if the local history must be discarded. Runs at the end of each loop
    /// iteration.
    /// </summary>
    public void HandleHistoryChanges()
    {
        if (Gate is not { } gate)
            return;
        if (gate.Conflict is { IsFenced: true } && _reportedHistoryConflict is not { IsFenced: true })
            HistoriesLog.Fenced(context.Logger, context.GroupId, FencedSuspension.Reason);
        if (gate.Conflict is { Peer: { } peer, OtherHistoryId: var otherHistoryId } && (_reportedHistoryConflict?.Peer is null || _reportedHistoryConflict.OtherHistoryId != otherHistoryId))
            HistoriesLog.Conflict(context.Logger, context.GroupId, gate.Claim.Id, otherHistoryId, peer);
        _reportedHistoryConflict = gate.Conflict;
        if (gate.PendingDiscard is not { } discard || ReferenceEquals(discard, _discard))
            return;
        (MustRestart, _discard, _mustArchiveFiles) = (true, discard, true);
        if (discard.Peer == context.LocalId) // this node has requested the discard itself
            return;
        if (discard.HasWrites)
            HistoriesLog.Replaced(context.Logger, context.GroupId, discard.Peer, discard.DiscardedHistoryId);
        else
            HistoriesLog.JoinedOtherHistory(context.Logger, context.GroupId, discard.Peer);
        SuspendAndScheduleRetry(HistoryReplacedSuspension); // delay the rejoin, so that the other members discard the old history first
    }

    /// <summary>Waits until the disk has completed a job, or until the timeout.</summary>
    /// <exception cref="DiskTimeoutException">The disk does not respond.</exception>
    public ValueTask WaitForDiskAsync(TimeSpan timeout) => _diskJobs?.WaitAsync(timeout, isClosing: true) ?? ValueTask.CompletedTask;

    /// <summary>Releases the directory of the current member.</summary>
    /// <param name="cause">Why the member has stopped; null if it has not failed.</param>
    public async Task CloseAsync(Exception? cause)
    {
        _definitionDriver.Pacer.Release();
        if (Journal is { } journal)
            await journal.CloseAsync(cause).ConfigureAwait(false);
        Journal = null;
    }

    private async Task ScanDirectoryAsync()
    {
        if (dataDirectory is null || _diskJobs is null || _definitionDriver.Scan is not null)
            return;
        try
        {
            // With many groups, scans wait in the queue for openings. They then share listings, and do not occupy all disk threads.
            var (listings, isQueued) = (dataDirectory.GroupFiles.ListingCount, context.NodeContext.Definitions.Count > DefinitionRegistry.MaxUnbatchedGroups);
            await _diskJobs.RunAsync(() => _definitionDriver.Scan = DirectoryScan.Run(dataDirectory, context, registration, listings), isQueued).ConfigureAwait(false);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw dataDirectory.ToStorageException(dataDirectory.GroupsDirectory.Path, error);
        }
    }

    private void SuspendAndScheduleRetry(GroupSuspension fault)
    {
        _fault = fault;
        _rejoinTimer.ScheduleRetry();
    }

    private void LogSuspension(GroupSuspension? suspension)
    {
        if (ReferenceEquals(suspension, GroupRestore.LoadingSuspension))
            BackupLog.Restoring(context.Logger, context.GroupId);
        else if (suspension is null)
            DefinitionsLog.Resumed(context.Logger, context.GroupId);
        else if (suspension.Kind == SuspensionKind.Rejoining)
            DefinitionsLog.Rejoining(context.Logger, context.GroupId, suspension.Reason);
        else if (Suspension?.Kind != SuspensionKind.DefinitionConflict)
            DefinitionsLog.SuspendedByConflict(context.Logger, context.GroupId, suspension.Reason);
    }
}
