using Microsoft.Extensions.Logging;
using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Migrating;
using Mosaik.Groups.Driver;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Quotas.Driver;
using Mosaik.Waiting;

namespace Mosaik.Collections.Driver.Migrating;

/// <summary>
/// Runs this node's part of a migration, which copies an old collection (the <i>source</i>) into a new one (the <i>target</i>) during a
/// rolling update. A third collection, the <i>progress register</i>, holds a single value: the record of how far the copy has got. A loop
/// polls all three, and executes the step that <see cref="MigrationRule"/> chooses. The usual order is:
/// <list type="number">
/// <item>Wait until there are no <i>unaware writers</i>: peers that can write but whose application does not configure the migration.</item>
/// <item><i>Seal</i> the source (make it read-only), if the source supports that.</item>
/// <item>Copy the items, or wait while the target's leader copies them.</item>
/// <item>Open the <see cref="MigrationGate"/>, which has blocked the application's calls to the target so far.</item>
/// <item>Keep watching for <i>late writes</i>: writes to the source after the copy, which the target lacks.</item>
/// </list>
/// </summary>
/// <remarks>A reason is a fragment of a log or exception message. "It" in a reason is the target. A table of a database
/// has its record in the catalog instead of a register.</remarks>
internal sealed class Migrator : IAsyncDisposable
{
    private const string LateWritesReason = "the old collection was written after it had been copied, and the new one lacks those writes; migrate to a "
        + "new name to copy it again, or set IgnoreLateWrites to keep the new collection as it is";

    // Polling is needed because the inputs come from three groups and the discovery catalog, which have no common change notification.
    private static readonly TimeSpan BusyPollInterval = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan IdlePollInterval = TimeSpan.FromSeconds(2);

    /// <summary>
    /// A peer that advertises the source collection is assumed to have stopped if it has not connected to the source's group within this
    /// time.
    /// </summary>
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(10);

    /// <summary>
    /// How long a starting application may take to open its next collection, such as the progress register after the target.
    /// </summary>
    private static readonly TimeSpan StartupGracePeriod = TimeSpan.FromSeconds(3);

    private readonly CollectionInstance _target;
    private readonly MigrationTarget _destination; // the part of the target's group that is filled
    private readonly MigrationCopier _copier;
    private readonly MigrationSource _source;
    private readonly MigrationReadiness _readiness; // holds the current step, and reports it to the node's readiness check
    private readonly IDisposable _findingsRegistration; // findings are the problems in the node's health report
    private readonly GroupsContext _context;
    private readonly ILogger _logger;
    private readonly TaskSet _tasks;
    private readonly CancellationTokenSource _stopSource = new();
    private readonly MigrationHandles _initialHandles; // kept for disposal, because TryUpgradeToWriter may replace _handles
    private readonly TimeSpan _startedAt;
    private volatile MigrationHandles _handles; // the open source and progress register

    // The last results of two expensive operations, each with the source state that it examined. A conversion runs the application's
    // function that turns source items into target items.
    private (CollectionState Source, MigrationRecord Record, bool HasChanged)? _lastLateWriteCheck;
    private (CollectionState Source, bool HasFailed)? _lastConversion;
    private TimeSpan _nextDryRunAt;
    private Dictionary<PeerId, TimeSpan> _targetWriterFirstSeenAt = [];

    public Migrator(MigrationTarget destination, MigrationHandles handles, CollectionMigration migration, GroupsContext context, ILogger logger)
    {
        var target = _target = destination.Instance;
        _destination = destination;
        _context = context;
        _logger = logger;
        _initialHandles = _handles = handles;
        _tasks = new TaskSet(context.Scheduler);
        _startedAt = context.Now;
        _source = handles.Source.View.CreateMigrationSource(handles.Source);
        _source.RequiresSeal = true;
        _copier = new MigrationCopier(destination, migration, _source);
        _readiness = new MigrationReadiness(target, handles, Gate, destination.ContainsRecord ? TargetId.Name : null);
        context.Discovery.Driver.Readiness.Add(_readiness);
        target.Group.Readiness.Migration ??= _readiness;

        // Tell backups whether the migration is still pending, unless the state itself shows that.
        target.Group.MarkAsMigrationTargetForBackup(() => !destination.ContainsRecord && !Gate.IsOpen && !Gate.IsCopyComplete);
        _findingsRegistration = context.Discovery.Driver.Node.Findings.Register(_readiness.ReadFindings);
        _tasks.Start(RunAsync);
    }

    private MigrationGate Gate => _destination.Gate;

    private StoreId TargetId => _destination.View.StoreId;

    private StoreId SourceId => _handles.Source.StoreId;

    private TimeSpan Elapsed => _context.Now - _startedAt;

    private bool AllowsSourceWrites => _target.Options.IgnoreLateWrites && (Gate.IsOpen || Gate.IsCopyComplete);

    /// <summary>
    /// Replaces read-only handles with writable ones, which copying needs. Called when the application opens the target again, under the
    /// lock of <see cref="NetworkCollections"/>.
    /// </summary>
    public bool TryUpgradeToWriter(MigrationHandles handles)
    {
        if (_handles.Progress.IsWritable || !handles.Progress.IsWritable)
            return false;
        _handles = handles;
        return true;
    }

    public async ValueTask DisposeAsync()
    {
        _context.Discovery.Driver.Readiness.Remove(_readiness);
        _findingsRegistration.Dispose();
        _stopSource.Cancel();
        await _tasks.WhenEmptyAsync().ConfigureAwait(false);
        await _handles.DisposeAsync().ConfigureAwait(false);
        await _initialHandles.DisposeAsync().ConfigureAwait(false);
        _source.RequiresSeal = false;
        _stopSource.Dispose();
    }

    private async Task RunAsync()
    {
        var pollDelay = new Signal(_context.Scheduler, _context.TimeProvider); // never set; only its timeout is used
        try
        {
            while (_target.Group.State != Groups.GroupState.Terminated)
            {
                await AdvanceAndHandleErrorsAsync().ConfigureAwait(false);
                _destination.OnGateChanged();

                // A failed migration (RejectCalls) must let the old release write to the source again.
                _source.RequiresSeal = _readiness.Step != MigrationStep.RejectCalls && !AllowsSourceWrites;
                var isFinalStep = _readiness.Step is MigrationStep.RejectCalls or MigrationStep.Open;
                await pollDelay.WaitAsync(isFinalStep ? IdlePollInterval : BusyPollInterval, _stopSource.Token).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException) when (_stopSource.IsCancellationRequested)
        {
            // The application has closed the target.
        }

        Gate.SetClosedReason("it was closed before its migration was complete", failsFast: true);
    }

    private async Task AdvanceAndHandleErrorsAsync()
    {
        try
        {
            await AdvanceAsync(_handles).ConfigureAwait(false);
        }
        catch (MigrationFailedException failure)
        {
            _lastConversion = (_handles.Source.View.PublishedState, HasFailed: true);
            FailMigration(failure.Message, failure.InnerException);
        }
        catch (InvalidDataException error)
        {
            FailMigration(
                "the register with its progress was overwritten; remove the declaration if the migration was complete, or migrate to a new name", error);
        }
        catch (Exception error) when (error is MosaikException or IOException or UnauthorizedAccessException or ObjectDisposedException
            || (error is OperationCanceledException && !_stopSource.IsCancellationRequested)) // a database has discarded its log
        {
            CollectionsLog.MigrationInterrupted(_logger, error, TargetId, SourceId);
        }
    }

    private async Task AdvanceAsync(MigrationHandles handles)
    {
        var wasSealed = _source.IsSealed;

        // A settled replica has caught up with its leader.
        var isRecordCurrent = handles.Progress.Instance.Group.When.Status.Current.Core.IsSettled;
        var record = handles.ReadRecord();
        Gate.IsCopyComplete = record is { IsComplete: true } && _target.ContainsRevision(record.TargetRevision);
        if (Gate.IsOpen && _destination.ContainsRecord && record is not { IsComplete: true }) // a restore or a drop has undone the copy
            Gate.Close(Groups.OfflineReason.MigrationPending, "its migration is starting again", failsFast: false);
        var hasLateWrites = record is { IsComplete: true } ? await HasLateWritesAsync(handles.Source, record).ConfigureAwait(false) : null;

        // Treat the source as sealed (read-only) only if it was sealed both before and after the check for late writes. That check catches
        // up with the leader, and may apply an entry that unseals the source.
        var isSealed = wasSealed && _source.IsSealed;
        if (Gate.IsOpen)
            await MonitorCompletedMigrationAsync(handles, record, isSealed, hasLateWrites is true).ConfigureAwait(false);
        else
            await RunNextStepAsync(handles, record, isRecordCurrent, isSealed, hasLateWrites).ConfigureAwait(false);
    }

    /// <summary>Collects the inputs of <see cref="MigrationRule"/>, and executes the step that the rule chooses.</summary>
    private async Task RunNextStepAsync(MigrationHandles handles, MigrationRecord? record, bool isRecordCurrent, bool isSealed, bool? hasLateWrites)
    {
        var source = handles.Source.SharedInstance;
        var mayCopy = record is not { IsComplete: true } && _target.Group.IsOnline;
        if ((_source.FindConflict() ?? (mayCopy ? _destination.FindObstacle(_source) : null)) is { } obstacle)
        {
            FailMigration(obstacle);
            return;
        }

        // Find the unaware writers. An unbonded peer advertises the collection but is not connected to its group.
        var sourceWriters = isSealed ? [] : handles.FindWritersWithoutMigration(source, _context, includesUnbonded: Elapsed < ConnectTimeout);
        var targetWriters = handles.FindWritersWithoutMigration(_target, _context, includesUnbonded: false);
        if (_destination.ContainsRecord && record is { IsComplete: true }) // the old release is a member of the database too, but uses the source
            targetWriters.RemoveAll(peer => _context.Definitions.PeerDefinitionCache.IsMember(peer, source.Group.Id));
        _targetWriterFirstSeenAt = targetWriters.ToDictionary(static peer => peer, peer => _targetWriterFirstSeenAt.GetValueOrDefault(peer, _context.Now));
        if (record is null && (sourceWriters.Count == 0 || handles.Source.View.TableId != 0) && await BlockIfSourceMisspelledAsync().ConfigureAwait(false))
            return;

        // A backup may have restored only the target. If no node has the source and it may not be created, it will never come online.
        var isRestored = _destination.IsRestored && _target.Group.IsOnline && isRecordCurrent && (record is not null || !_destination.ContainsRecord);
        var isRestoredWithoutSource = isRestored && !source.Options.AllowBootstrap && Elapsed >= ConnectTimeout && _source.IsAbsent;
        var step = new MigrationRule
        {
            Progress = record,
            IsProgressRegisterOnline = handles.Progress.IsOnline,
            IsSourceOnline = handles.Source.When.Online().IsMet,
            HasSourceChangedSinceCopy = hasLateWrites,
            MustSealSource = !isSealed && !AllowsSourceWrites && MigrationSource.CanBeSealed(handles.Source),
            IsRestoredWithoutSource = isRestoredWithoutSource,
            IsTargetOnline = _target.Group.IsOnline,
            IsTargetLeader = _target.Group.IsLeader && handles.Progress.IsWritable,
            TargetRevision = _target.State.Revision,
            IsCopyDiscarded = record is { IsComplete: true } && !_target.ContainsRevision(record.TargetRevision),
            IsTargetEmpty = _destination.CanReceiveCopy,
            HasUnawareSourceWriters = sourceWriters.Count > 0,
            HasUnawareTargetWriters = targetWriters.Count > 0,
            AreUnawareTargetWritersRecent = _targetWriterFirstSeenAt.Values.All(firstSeenAt => _context.Now - firstSeenAt < StartupGracePeriod),
        }.GetNextStep();
        await ExecuteStepAsync(step, handles, [.. sourceWriters.Union(targetWriters)]).ConfigureAwait(false);
        if (isRestoredWithoutSource && Gate.IsOpen)
            _readiness.IgnoreDependencies(); // the node's readiness must not wait for a source that will never come online
    }

    /// <summary>Runs while the gate is open: renews a lost seal, warns of late writes, and recreates a lost progress record.</summary>
    private async Task MonitorCompletedMigrationAsync(MigrationHandles handles, MigrationRecord? record, bool isSealed, bool hasLateWrites)
    {
        var hasLostSeal = record is { KeepsSourceSealed: true } && !isSealed;
        if (hasLostSeal && !AllowsSourceWrites && _target.Group.IsOnline)
            await _source.RequestSealAsync(_stopSource.Token).ConfigureAwait(false);
        if (hasLateWrites && _readiness.LateWritesWarning is null)
            CollectionsLog.LateWrites(_logger, TargetId, SourceId);
        _readiness.LateWritesWarning = hasLateWrites ? LateWritesReason : null;
        if (record is { IsComplete: true })
            return;
        if (handles.Progress is { IsWritable: true, IsOnline: true } && handles.Source.When.Online().IsMet)
            await _copier.RecreateLostRecordAsync(handles.Source, handles.Progress, _stopSource.Token).ConfigureAwait(false);
    }

    /// <summary>Blocks calls and returns true if the source was never written, but an unopened collection may be the intended source.</summary>
    private async Task<bool> BlockIfSourceMisspelledAsync()
    {
        // Quota.IsLoading means that the target is still loading its state, so it may only appear to be empty.
        if (_destination.AllowsEmptyStart || _target.Group.Quota.IsLoading || !_destination.CanReceiveCopy)
            return false;
        if (await _source.FindIntendedSourceAsync().ConfigureAwait(false) is not { } similarCollection)
            return false;

        // Wait before reporting a wrong source name, because the application may still be starting and about to open the similar
        // collection.
        if (Elapsed < StartupGracePeriod)
        {
            BlockCalls(MigrationStep.VerifySourceName, $"this node is looking for its source {SourceId:N}");
            return true;
        }

        FailMigration(
            $"its source {SourceId:N} was never written, but {similarCollection}, which this node has not opened; correct the name, the types, the "
            + "format or the secret of the source, or set AllowEmptyStart on the new collection");
        return true;
    }

    private async Task ExecuteStepAsync(MigrationStep step, MigrationHandles handles, List<PeerId> unawareWriters)
    {
        var runsConversion = step is MigrationStep.AwaitRollout or MigrationStep.Seal or MigrationStep.Copy;
        if (runsConversion && _lastConversion is (var lastSourceState, HasFailed: true) && handles.Source.State.HasSameItemsAs(lastSourceState))
            return; // the same data would fail in the same way
        switch (step)
        {
            case MigrationStep.Open:
                _lastConversion = null; // it would keep an old version of the source alive
                Gate.Open();
                _destination.OnGateChanged();
                _readiness.Step = step;

                // Publish the unchanged status again, so that conditions such as When.Online() notice the open gate.
                var status = _target.Group.When.Status;
                await _target.Group.Loop.PostAsync(() => status.Publish(status.Current)).ConfigureAwait(false);
                break;
            case MigrationStep.RejectCalls:
                FailMigration(LateWritesReason);
                break;
            case MigrationStep.AwaitRollout:
                DryRun(handles.Source);
                var reason = $"it is copied from {SourceId:N} when all replicas declare the migration, and {unawareWriters[0]:N} does not yet";
                if (_readiness.Step != step)
                    CollectionsLog.MigrationPending(_logger, TargetId, reason);
                BlockCalls(step, reason);
                break;
            case MigrationStep.Seal:
                await SealSourceAsync(handles).ConfigureAwait(false);
                break;
            case MigrationStep.Copy:
                await CopyAsync(handles).ConfigureAwait(false);
                break;
            case MigrationStep.AwaitLeader:
                BlockCalls(step, $"its leader {_target.Group.Leader:N} is copying it from {SourceId:N}; if that does not finish, see the leader's log");
                break;
            default:
                var awaited = step == MigrationStep.AwaitSource ? $"its source {SourceId:N}" : "the progress of its migration";
                BlockCalls(step, $"this node is waiting for {awaited}");
                break;
        }
    }

    private async Task SealSourceAsync(MigrationHandles handles)
    {
        if (handles.ReadRecord() is null)
            DryRun(handles.Source); // test the conversion first, because sealing irreversibly raises the source's feature level
        var blocker = await _source.RequestSealAsync(_stopSource.Token).ConfigureAwait(false);
        var detail = blocker is null ? "which needs a leader and a complete voter set" : $"but {blocker}";
        var reason = $"its source {SourceId:N} has to be sealed first, {detail}";
        if (Gate.ClosedReason != reason)
            CollectionsLog.MigrationPending(_logger, TargetId, reason);
        BlockCalls(MigrationStep.Seal, reason);
    }

    private async Task CopyAsync(MigrationHandles handles)
    {
        var isFirstAttempt = _readiness.Step != MigrationStep.Copy;
        if (isFirstAttempt && !MigrationSource.CanBeSealed(handles.Source))
            CollectionsLog.SourceNotSealed(_logger, TargetId, SourceId);
        var reason = $"this node is copying it from {SourceId:N}";
        if (isFirstAttempt)
            CollectionsLog.MigrationPending(_logger, TargetId, reason);
        BlockCalls(MigrationStep.Copy, reason);
        var copiedCount = await _copier.CopyAsync(handles.Source, handles.Progress, _stopSource.Token).ConfigureAwait(false);
        if (copiedCount is { } count)
            CollectionsLog.Migrated(_logger, count == 0 ? LogLevel.Warning : LogLevel.Information, TargetId, count, SourceId);
    }

    /// <summary>
    /// Converts the source without writing the result, so that a faulty conversion function stops a rolling update at the first updated
    /// replica.
    /// </summary>
    private void DryRun(CollectionReader source)
    {
        var state = source.State;
        var startedAt = _context.Now;
        if (_lastConversion is (var lastSourceState, HasFailed: false) && (startedAt < _nextDryRunAt || state.HasSameItemsAs(lastSourceState)))
            return;
        _copier.Convert(source);
        _lastConversion = (state, HasFailed: false);
        _nextDryRunAt = _context.Now + IdlePollInterval + (10 * (_context.Now - startedAt)); // the source keeps changing; limit dry runs to 10% of a core
    }

    /// <summary>Whether the source differs from what was copied, or null if the source is offline and was not checked yet.</summary>
    private async Task<bool?> HasLateWritesAsync(CollectionReader source, MigrationRecord record)
    {
        if (_target.Options.IgnoreLateWrites)
            return false;
        var isFirstCheckOfRecord = _lastLateWriteCheck?.Record != record;
        if (isFirstCheckOfRecord)
        {
            if (!source.When.Online().IsMet)
                return null;
            await source.CatchUpAsync(_stopSource.Token).ConfigureAwait(false);
            _lastLateWriteCheck = null;
        }

        // Comparing the items is expensive, so reuse the last result unless there is a newer state to examine.
        var state = source.View.State;
        if (_lastLateWriteCheck is { } lastCheck)
        {
            var isStateCurrent = source.When.Online().IsMet || _source.IsSealed;
            if (!isStateCurrent || state.HasSameItemsAs(lastCheck.Source))
                return lastCheck.HasChanged;
        }

        var hasChanged = _source.HasChanged(state, record);
        _lastLateWriteCheck = (state, record, hasChanged);
        return hasChanged;
    }

    /// <summary>Records why the gate is closed. Calls wait for the gate, but fail immediately during a rollout or after a failure.</summary>
    private void BlockCalls(MigrationStep step, string reason)
    {
        Gate.SetClosedReason(reason, failsFast: step is MigrationStep.AwaitRollout or MigrationStep.RejectCalls);
        _destination.OnGateChanged();
        _readiness.Step = step;
    }

    private void FailMigration(string reason, Exception? cause = null)
    {
        if (Gate.ClosedReason != reason)
            CollectionsLog.MigrationStopped(_logger, cause, TargetId, SourceId, reason);
        Gate.SetClosedReason(reason, failsFast: true);
        if (!Gate.IsOpen)
            _readiness.Step = MigrationStep.RejectCalls;
    }
}
