using Mosaik.Groups.Driver.Bonds;
using Mosaik.Groups.Driver.Definitions;
using Mosaik.Groups.Driver.Migrating;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Groups.Protocol.Bootstrap;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Layouts;
using Mosaik.Groups.Protocol.Lifecycle;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Durability;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>
/// Starts, suspends and restarts the local member of an open group, as <see cref="MemberLifecycleCore"/> and <see cref="BootstrapCore"/> decide.
/// </summary>
/// <remarks>
/// The group's event loop is the only caller. It calls <see cref="StartAsync"/>, and then, in each iteration, <see cref="Advance"/>,
/// <see cref="HandleHistoryChanges"/> and <see cref="AnnounceAndGetStatus"/>. On <see cref="MustRestart"/>, it closes and starts again.
/// </remarks>
internal sealed class LocalMemberManager(
    GroupContext context, OpenGroupRegistration registration, INodeStorage? storage, IGroupQuota quota, IGroupBackup? backup,
    Func<bool> isLeaving)
{
    private readonly MemberLifecycleCore _lifecycle = new();
    private readonly ConversionDriver _conversion = new(context, registration);
    private readonly BootstrapPacer _pacer = new(context);
    private readonly RejoinTimer _rejoinTimer = new(context);
    private bool _hasChangedFormat;
    private BootstrapDriver? _bootstrap; // null until the first member has started
    private IMemberStorage? _disk;
    private HistoryConflict? _reportedHistoryConflict;

    /// <summary>The journal of the current member, or null if it has no open directory.</summary>
    public IJournal? Journal { get; private set; }

    /// <summary>
    /// Isolates this member from members with a different history. Its <c>Claim</c> describes the local history to peers. Null with
    /// <c>Safety.Available</c>.
    /// </summary>
    public HistoryGate? Gate { get; set; }

    /// <summary>Takes the group's lock, or null if the group is not in the machine directory.</summary>
    public TakeoverDriver? Takeover { get; } =
        (context.DirectoryLock = storage?.CreateLock(context, isLeaving)) is { } directoryLock ? new(context, directoryLock) : null;

    /// <summary>The log that the current member has converted at its start, or null.</summary>
    public ConvertedLog? Converted { get; private set; }

    public MemberPhase Phase => _lifecycle.Phase;

    public bool MustRestart => Phase == MemberPhase.Restarting;

    /// <summary>Whether this voter may start the group's first election before its timer expires. False if that election is due anyway.</summary>
    public bool MayBootstrapEarly => Bootstrap.MayCampaign && !_pacer.IsElectionDue;

    public TimeSpan NextDeadline => IsRestoring || _bootstrap is null
        ? TimeSpan.MaxValue
        : TimeMath.Min(_lifecycle.AwaitsRejoin ? _rejoinTimer.Deadline : Takeover?.NextDeadline ?? TimeSpan.MaxValue, _bootstrap.NextDeadline);

    private DefinitionDriver Definitions { get => field ??= new(context, registration, _conversion); set; }

    private BootstrapDecision Bootstrap => _bootstrap?.Decision ?? default;

    private bool IsRestoring => backup is { IsLoading: true } || context.Migrator is { IsLoading: true };

    private bool MayOpenJournal => ConfigurationConflict is null && _lifecycle.MayOpenJournal;

    private bool IsRejoinDue => context.Now >= _rejoinTimer.Deadline;

    // A conflict of the definition, or of the layouts (the schemas of the serialized types), with those of the existing group.
    private GroupSuspension? ConfigurationConflict => Definitions.Conflict ?? context.Layouts?.Conflict ?? _conversion.Conflict;

    /// <summary>Resolves the group's id, and opens its directory unless the node is suspended.</summary>
    /// <returns>The settings of the new member, and its replayed journal if it has one.</returns>
    public async Task<(RaftSettings Settings, IOpenedJournal? Journal)> StartAsync(RaftCoreComponents components)
    {
        // The previous member's decision to convert its old data still applies if the group id stays the same.
        var conversionTargetId = Bootstrap.Cause == BootstrapCause.Converts ? context.GroupId : (GroupId?)null;
        if (_bootstrap is not null)
            context.ResetIncarnation(); // a new member identity, because the new core does not inherit the old core's votes and log
        _lifecycle.OnStarting(IsRejoinDue);

        _disk = storage?.CreateMemberStorage(context, isLeaving);
        if (Takeover is not null)
        {
            Definitions.Scan = null; // other processes change the directory
            _lifecycle.OnJournalOpened(); // a learner's discarded history has no files, so the directory must not be archived for it
        }

        await ResolveAsync().ConfigureAwait(false);
        context.Layouts?.ResetIfGroupChanged();
        if (Takeover is not null)
            await Takeover.StartAsync(MayOpenJournal).ConfigureAwait(false);
        var settings = components.Settings with
        {
            IsVoter = Takeover?.IsHolder ?? components.Settings.IsVoter,
            Incarnation = context.Incarnation,
            InitialVoterCount = context.Safety.VoterCount,
            MaxBootstrapMembers = (context.Safety as Safety.MajorityProfile)?.Members ?? 0,
            Release = context.RequiresQuorum ? GroupLayouts.HashRelease(context.Layouts?.Local, components.Settings.MaxLevel) : null,
            MaxMeshSize = context.NodeContext.Options.MaxMeshSize,
        };
        var journal = _disk is not null && Definitions.Conflict is null && _lifecycle.MayOpenJournal && Takeover is not { IsHolder: false }
            ? await OpenJournalAsync(_disk, components, settings, shouldConvert: conversionTargetId == context.GroupId).ConfigureAwait(false)
            : null;
        Converted = conversionTargetId == context.GroupId && Definitions.Resolution.ConversionSource is { } source ? ConversionRule.Describe(source) : null;
        if (Takeover is not null && journal is null)
            settings = settings with { IsVoter = false, IsDurable = false };

        var origin = new MemberOrigin(context.Options.AllowBootstrap, journal is { IsReplacement: true }, _lifecycle.AwaitsOtherHistory && Takeover is null);
        _bootstrap = new BootstrapDriver(context, Definitions, backup, origin) { Pacer = _pacer };
        return (settings with { AllowBootstrap = BootstrapCore.FindPermanentBan(origin) is null }, journal);
    }

    /// <summary>
    /// Processes what peers have announced about the group, and executes the bootstrap decision. Runs in each loop iteration before the Raft
    /// timers.
    /// </summary>
    public void Advance(RaftCore core, BondManager bonds)
    {
        AdvanceRollback(core, bonds);
        if (IsRestoring)
            return;
        context.Layouts?.RemoveDepartedPeers(core, bonds);
        Definitions.Advance(core);
        _conversion.CheckLateSource(hasEntries: !core.LogPosition.Index.IsZero, Definitions, bonds);
        if (Definitions.Resolution.Id != context.GroupId || Definitions.RequiredFormat is not null)
            _lifecycle.RequestRestart();
        Takeover?.Advance(core, bonds, MayOpenJournal && !isLeaving());
        _lifecycle.RestartIfRecovered(
            isRejoinDue: _lifecycle.AwaitsRejoin && IsRejoinDue,
            canOpenJournal: storage is not null && Journal is null && ConfigurationConflict is null && Takeover is not { IsHolder: false });
        UpdateSuspension(bonds); // first, because the suspension is a fact of the bootstrap decision

        context.Migrator?.CheckCapacity(quota);
        _bootstrap?.Advance(core, bonds, Gate);
        core.SetBootstrapPermit(Bootstrap.Permit);
        core.IsAwaitingBootstrapTurn = _pacer.IsWaiting;
        context.Migrator?.IsAwaited = Bootstrap.AwaitsBackup;
        if (_conversion.Advance(Bootstrap.Cause, Definitions) || Bootstrap.Cause == BootstrapCause.Converts)
            _lifecycle.RequestRestart(); // the next member reads the merged data again, or converts it when it opens its journal
        else if (Bootstrap.Cause == BootstrapCause.Migrates)
            context.Migrator?.Start();
        else if (Bootstrap.Cause == BootstrapCause.RestoresBackup)
            backup?.StartRestore();
        else
            return;
        UpdateSuspension(bonds);
    }

    /// <summary>Suspends or resumes the connections to other members, depending on configuration conflicts and the state of the disk.</summary>
    public void UpdateSuspension(BondManager bonds)
    {
        if (isLeaving())
            _lifecycle.OnLeaving();
        var conflict = ConfigurationConflict ?? context.Migrator?.FindSuspension();

        // The quota is asked last, because it reserves memory for the state that a connected member is about to fetch.
        var suspension = _lifecycle.FindSuspension(conflict, IsRestoring, Journal?.Outage) ?? quota.CheckCapacity(bonds.All, bonds.PublicView.IndirectMembers);
        if (suspension != _lifecycle.Suspension)
            LogSuspension(suspension);
        _lifecycle.SetSuspension(suspension);
        if (context.IsSuspended != _lifecycle.IsDisconnected)
            bonds.SetSuspended(_lifecycle.IsDisconnected);
    }

    /// <summary>Updates the local peer entry and returns the status to publish. Runs at the end of each loop iteration.</summary>
    public RaftStatus AnnounceAndGetStatus(RaftCore core)
    {
        // A restoring member stays listed as a voter, so that the other voters wait for it instead of starting a second restore.
        if (!MustRestart && !IsRestoring)
            Definitions.Announce(core, isStored: Journal is not null, mayRestore: context.NodeContext.RestoreSource is not null && backup is { MayStartEmpty: false });
        var bootstrap = core.Leader is null && Takeover?.WaitReason is { } reason ? Bootstrap with { Reason = reason } : Bootstrap;
        return _lifecycle.EndStep(core.Status with { History = Gate?.Claim.History, Conflict = Gate?.Conflict }, core.IsUnloaded, bootstrap);
    }

    /// <summary>Logs new history conflicts, and requests a restart if the local history must be discarded. Runs in each loop iteration.</summary>
    public void HandleHistoryChanges()
    {
        if (Gate is not { } gate)
            return;
        LogNewHistoryConflict(gate);
        if (gate.PendingDiscard is not { } discard)
            return;
        var isRequestedLocally = discard.Peer == context.LocalId;
        if (!_lifecycle.TryDiscardHistory(discard, isRequestedLocally))
            return;
        if (discard.StaleCopyEvidence is { } evidence)
            HistoriesLog.StaleCopyDiscarded(context.Logger, context.GroupId, evidence);
        if (isRequestedLocally)
            return;
        if (discard.HasWrites)
            HistoriesLog.Replaced(context.Logger, context.GroupId, discard.Peer, discard.DiscardedHistoryId);
        else
            HistoriesLog.JoinedOtherHistory(context.Logger, context.GroupId, discard.Peer);
        _rejoinTimer.ScheduleRetry();
    }

    /// <summary>Waits until the disk has completed a job, or until the timeout. Used while the member is closing.</summary>
    /// <exception cref="DiskTimeoutException">The disk does not respond.</exception>
    public ValueTask WaitForDiskAsync(TimeSpan timeout) => _disk?.WaitWhileClosingAsync(timeout) ?? ValueTask.CompletedTask;

    /// <summary>Releases the directory of the current member.</summary>
    /// <param name="cause">Why the member has stopped; null if it has not failed.</param>
    public async Task CloseAsync(Exception? cause)
    {
        _pacer.Release();
        if (_conversion.IsRunningSource)
            Definitions.Scan = null;
        await _conversion.StopAsync().ConfigureAwait(false);
        if (Journal is { } journal)
            await journal.CloseAsync(cause).ConfigureAwait(false);
        if (Journal is not null || cause is not null || isLeaving()) // a learner that restarts keeps the lock that it has just taken
            context.DirectoryLock?.Release();
        Journal = null;
    }

    // Another format is another definition, so the directory is searched again for it.
    private async Task ResolveAsync()
    {
        while (true)
        {
            if (_disk is not null)
                Definitions.Scan ??= await _disk.ScanAsync(registration).ConfigureAwait(false);
            Definitions.Prepare();
            if (Definitions.RequiredFormat is not { } format)
                return;
            context.FormatSwitch?.Apply(format, context, registration);
            (Definitions, _hasChangedFormat) = (new(context, registration, _conversion), true);
        }
    }

    // Returns null if the disk is full, or if the stored layouts conflict with this release's types.
    private async Task<IOpenedJournal?> OpenJournalAsync(IMemberStorage disk, RaftCoreComponents components, RaftSettings settings, bool shouldConvert)
    {
        Journal = disk.CreateJournal(components.Log, _lifecycle.UnarchivedHistory);
        var conversionSourceId = Definitions.Resolution.ConversionSource is { ConversionSourceEnd: not null } source ? source.Id : (GroupId?)null;
        try
        {
            var journal = await Journal.OpenAsync(settings, components.Sync?.SnapshotStore, conversionSourceId, shouldConvert).ConfigureAwait(false);
            if (journal is null)
            {
                await CloseAsync(cause: null).ConfigureAwait(false);
                return null;
            }

            _lifecycle.OnJournalOpened();
            if (context.Options.Follower is not null)
                return journal; // a reader's other directories are from before it adopted the writers' settings
            var relatedGroups = Definitions.Scan?.RelatedGroups.Where(id => id != context.GroupId).ToList();
            if (journal.IsNew && conversionSourceId is null && !_hasChangedFormat && relatedGroups is [var relatedGroup, ..])
                disk.LogEmptyStart(relatedGroup);
            var isEmpty = context.UnopenedData.HasNewDirectory |= journal.IsNew && conversionSourceId is null;
            var unopened = (Definitions.Scan?.UnopenedGroups ?? []).Where(record => isEmpty || record.Relation != NameRelation.DroppedName);
            context.NodeContext.Storage?.RememberRenames(unopened);
            context.UnopenedData.Track(
                DataPlace.Disk, () => NameCore.Decide(context.Definition.AllowsEmptyStart, unopened.Where(record => record.Group is { } id && !registration.WasOpen(id))));
            return journal;
        }
        catch (StorageException error) when (error.Problem == StorageProblem.Full)
        {
            await CloseAsync(error).ConfigureAwait(false);
            _lifecycle.OnDiskFull();
            _rejoinTimer.ScheduleRetry();
            return null;
        }
    }

    // A rollback to a backup first restarts the member without its data. The download then starts, provided that the log is still empty.
    // If StartDownload is given a blocker, it abandons the rollback and reports that reason.
    private void AdvanceRollback(RaftCore core, BondManager bonds)
    {
        if (backup is { IsRollingBack: true } && !IsRestoring && Gate is { PendingDiscard: null })
        {
            var logBlocker = core.LogPosition.Index.IsZero ? null : "the node has rejoined the group; try again";
            backup.StartRollbackDownload(blocker: (ConfigurationConflict ?? _lifecycle.SuspensionUntilRejoin)?.Reason ?? logBlocker);
            UpdateSuspension(bonds);
        }
    }

    private void LogNewHistoryConflict(HistoryGate gate)
    {
        if (gate.Conflict is { IsFenced: true } && _reportedHistoryConflict is not { IsFenced: true })
            HistoriesLog.Fenced(context.Logger, context.GroupId, MemberLifecycleCore.FencedSuspension.Reason);
        if (gate.Conflict is { Peer: { } peer, OtherHistoryId: var otherHistoryId })
        {
            var wasReported = _reportedHistoryConflict is { Peer: not null } reported && reported.OtherHistoryId == otherHistoryId;
            if (!wasReported)
                HistoriesLog.Conflict(context.Logger, context.GroupId, gate.Claim.Id, otherHistoryId, peer);
        }

        _reportedHistoryConflict = gate.Conflict;
    }

    private void LogSuspension(GroupSuspension? suspension)
    {
        if (suspension == GroupMigrator.Converting)
            return; // the migrator logs the result
        if (suspension == GroupSuspension.Restoring)
            GroupsLog.Restoring(context.Logger, context.GroupId);
        else if (suspension is null)
            DefinitionsLog.Resumed(context.Logger, context.GroupId);
        else if (suspension.Kind == SuspensionKind.Rejoining)
            DefinitionsLog.Rejoining(context.Logger, context.GroupId, suspension.Reason);
        else if (_lifecycle.Suspension?.Kind != SuspensionKind.DefinitionConflict)
            DefinitionsLog.SuspendedByConflict(context.Logger, context.GroupId, suspension.Reason);
    }
}
