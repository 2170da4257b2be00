using Microsoft.Extensions.Logging;
using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Groups.Driver.States;
using Mosaik.Groups.Protocol.Bootstrap;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Migrating;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Migrating;

/// <summary>
/// Runs this node's part of a group's migration (docs/protocol/migrations.md#groups). The new group (the target) is bootstrapped like a
/// restored group, with the converted state of the old group (the source) in place of a backup. It therefore never has a partial state.
/// <list type="number">
/// <item><see cref="LookUp"/> keeps the target from starting empty, while each voter tries the conversion.</item>
/// <item>The voter that <see cref="BootstrapCore"/> chooses calls <see cref="Start"/>, which seals the source and then converts it.</item>
/// <item><see cref="CompleteIfLoaded"/> starts the target's log from that state, and the other members copy it as a snapshot.</item>
/// </list>
/// </summary>
/// <remarks>Those methods run on the target's event loop. A background task polls the source and runs the conversion.</remarks>
internal sealed partial class GroupMigrator(IMigrationSource source, GroupContext context, RaftCoreComponents components) : IAsyncDisposable
{
    private const string Failed = "its migration has stopped, because the conversion has failed; see log event 9450, then correct the function or roll back";

    private static readonly TimeSpan BusyPollInterval = TimeSpan.FromMilliseconds(100), IdlePollInterval = TimeSpan.FromSeconds(2);

    private readonly Signal _wakeSignal = new(context.Scheduler, context.TimeProvider);
    private readonly Completion _sourceRead = new(context.Scheduler);
    private volatile SourceStatus _source = new(IsOnline: false, HasSeal: false, IsSealCommitted: false, HasWrites: false, LogCursor.Zero);
    private volatile ConvertedState? _converted;
    private volatile string? _sealBlocker, _unopenedData, _shortage;
    private volatile bool _isTargetEmpty, _isNeeded, _isSealRequested, _isLoading, _isVerified, _hasFailed, _isStopped, _wasPending;
    private (LogCursor Position, TimeSpan RetryAt)? _lastTrial;
    private long _convertedBytes;
    private Task _runTask = Task.CompletedTask;

    /// <summary>The status of the member that converts the state. The member is disconnected, so that no leader can fill its log.</summary>
    public static GroupSuspension Converting { get; } = new(SuspensionKind.Rejoining, "this node is converting the state for its migration") { LacksState = true };

    public GroupId SourceIdWithoutSafety => source.Driver.Context.Definition.IdWithoutSafety;

    public bool IsLoading => _isLoading;

    /// <summary>Whether the bootstrap decision waits for an initial state. If it does not, the target exists on another node.</summary>
    public bool IsAwaited { get => Volatile.Read(ref field); set => Volatile.Write(ref field, value); }

    /// <summary>Why the migration cannot continue until the program or the data changes, in the form "cause; fix". Null if it can.</summary>
    public string? Failure => !_isTargetEmpty ? null : _unopenedData ?? (_hasFailed ? Failed : _shortage);

    /// <summary>Whether the target does not exist yet, and waits for the migration instead of a backup. Thread-safe.</summary>
    public bool IsPending(in RaftStatus target) => _isLoading || (_isNeeded && target is { AwaitsBackup: true, Leader: null });

    /// <summary>Starts the background task, and waits until the source has read its directory.</summary>
    public async Task StartAsync()
    {
        _runTask = context.Scheduler.StartApplicationCode(RunAsync);
        await _sourceRead.WaitAsync().ConfigureAwait(false);
    }

    /// <summary>Returns why the migration keeps the member from taking part in the target, or null.</summary>
    public GroupSuspension? FindSuspension()
    {
        _isTargetEmpty = components.Log.Last.Index.IsZero;
        if (_isTargetEmpty)
            return _isLoading ? Converting : null;
        return context.Options.IgnoreLateWrites ? null : _source.FindSuspension();
    }

    /// <summary>Stops the migration before the seal if the members would refuse to copy the state, because neither group would then serve.</summary>
    public void CheckCapacity(IGroupQuota quota)
    {
        if (!_isTargetEmpty || components.Settings.DesiredVoters == 1)
            return;
        var snapshotBytes = Volatile.Read(ref _convertedBytes);
        var stateBytes = components.Machine.StateBytes is null ? 0 : ApplicationSnapshots.HeapBytesPerJsonByte * snapshotBytes;
        _shortage = quota.CheckStateSize(stateBytes, snapshotBytes) is { } shortage ? $"its migration needs both states, and {shortage}" : null;
    }

    /// <summary>Returns whether the target can be bootstrapped from the source. It is called if the target has no backup to restore.</summary>
    public BackupLookupResult LookUp(GroupBonds targetBonds)
    {
        _isNeeded = true;

        // A mistyped Signature would create an empty source, and a stale declaration would skip the group that has the latest state.
        _unopenedData = context.UnopenedData.DecideForDisk().UnopenedData?.Group is { } stored
            ? $"its migration has stopped, because the data directory also has the group {stored:S} with the same key or name, which is not its source; "
                + "correct the source, or set AllowEmptyStart if that group is obsolete or unrelated"
            : null;
        var obstacle = Failure ?? DescribeObstacle(targetBonds);
        var progress = _sealBlocker is { } blocker ? $"its migration has to seal the source first, but {blocker}" : "its migration is sealing the source";
        return new BackupLookupResult(ShouldRestore: obstacle is null, obstacle ?? progress) { IsMigration = true };
    }

    /// <summary>Requests the seal or, once the source is sealed, starts the conversion. It is called until <see cref="IsLoading"/> is true.</summary>
    public void Start()
    {
        _isLoading = _source.IsFinal;
        _isSealRequested = !_isLoading;
    }

    /// <summary>Once the state is converted, loads it and makes this member the first voter of the target.</summary>
    public void CompleteIfLoaded(HistoryGate gate, RaftEffects effects)
    {
        if (_converted is not var (chunks, position, hasWrites))
            return;
        components.Sync!.SnapshotStore!.Restore(chunks, position); // joining has checked that the target has snapshots
        components.Machine.OnSnapshotLoaded(position);

        // The target continues the source's log indexes and terms, which applications use for deduplication and as fencing tokens.
        var now = context.TimeProvider.GetUtcNow();
        var history = GroupHistory.CreateBootstrapped(UniqueId.Random(context.Random), now).WithFirstWrite(now) with
        {
            RecoveryTerm = RaftCore.GetRecoveryTerm(position.Term),
        };
        var self = new GroupMember(context.LocalId, context.Incarnation);
        var soleVoter = new ConfigEntry(ConfigChangeKind.Rebuild, self, new VoterSet([self], components.Settings.DesiredVoters))
        {
            Level = components.Settings.RequiredLevel,
        };
        gate.StartRestored(history, position, entries: [], soleVoter, context.Now, effects);
        _isLoading = false;
        _converted = null;
        if (hasWrites)
            LogMigrated(context.Logger, context.GroupId, source.Driver.GroupId, position.Index);
        else
            LogSourceUnwritten(context.Logger, context.GroupId, source.Driver.GroupId);
    }

    /// <summary>
    /// Adjusts the target's readiness. A migration waits for the rolling update, so a replica passes its readiness probe if the source is
    /// ready and the conversion works. It then stays ready until it has copied the state. Thread-safe.
    /// </summary>
    public ComponentReadiness AdjustReadiness(ComponentReadiness result, GroupStatus target, ReadinessContext node)
    {
        if (target.HasSettled || target.State != GroupState.Running || (target.Suspension is { } suspension && suspension != Converting))
            return result;
        if (!IsPending(target.Core))
            return _wasPending ? new(ComponentState.Bootstrapping, "is copying the state of its migration") : result;
        var reason = $"has no data yet: {Failure ?? UnavailabilityText.Describe(target.Core)}";
        var sourceResult = source.Readiness.CheckReadiness(node);
        if (sourceResult.State > ComponentState.AwaitingReplicas)
            return sourceResult with { Reason = $"needs the source of its migration, which {sourceResult.Reason}" };
        if (Failure is not null || (!_isVerified && _source.HasWrites && sourceResult.State == ComponentState.Ready))
            return ComponentReadiness.NotReady(reason);
        _wasPending = true;
        var awaitsReplicas = target.Core.QuorumStatus.LacksQuorum && !_isLoading;
        return new(awaitsReplicas ? ComponentState.AwaitingReplicas : ComponentState.Bootstrapping, reason);
    }

    /// <summary>Leaves the source. Called once, after the target's loop has stopped.</summary>
    public async ValueTask DisposeAsync()
    {
        _isStopped = true;
        _wakeSignal.Set();
        await source.DisposeAsync().ConfigureAwait(false);
        await _runTask.ConfigureAwait(false);
    }

    [LoggerMessage(9450, LogLevel.Error,
        "Group {Group:N} cannot start, because the conversion for its migration has failed. No data was changed. Correct the function, or roll back.")]
    private static partial void LogConversionFailed(ILogger logger, Exception error, GroupId group);

    [LoggerMessage(9451, LogLevel.Information, "Group {Group:N}: this node has converted the state of group {Source:S} at index {Index}, and starts the group with it.")]
    private static partial void LogMigrated(ILogger logger, GroupId group, GroupId source, LogIndex index);

    [LoggerMessage(9452, LogLevel.Warning,
        "Group {Group:N}: the source {Source:S} of its migration has never had a command, so the initial state was converted. If this is not a new "
        + "installation, check the key and the Signature of the source.")]
    private static partial void LogSourceUnwritten(ILogger logger, GroupId group, GroupId source);

    private string? DescribeObstacle(GroupBonds targetBonds)
    {
        if (!_source.IsOnline)
            return $"its migration waits for the source ({UnavailabilityText.Describe(source.Driver.Status.Current.Core) ?? "it is not online yet"})";
        if (!_isVerified)
            return "this node is trying the conversion for its migration";

        // The old release keeps working until its last voter has stopped.
        return source.Driver.Bonds.VotersAndStandbys.Except(targetBonds.Members).ToList() is [var old, ..]
            ? $"its migration starts when all replicas declare it, and {old:N} does not yet"
            : null;
    }

    private async Task RunAsync()
    {
        while (!_isStopped)
        {
            var (previous, predatesTarget) = (_source, _isTargetEmpty);
            var status = previous with { IsOnline = false }; // if the source has stopped
            await source.Driver.Loop.RunAsync(() => status = source.Driver.ReadSourceStatus()).ConfigureAwait(false);
            _source = status with { PredatesTarget = predatesTarget };
            _sourceRead.TrySetResult();
            if (_source.FindSuspension() != previous.FindSuspension())
                context.Loop.Wake();
            if (_isTargetEmpty && _isNeeded && IsAwaited)
                await AdvanceAsync(status).ConfigureAwait(false);
            var isBusy = predatesTarget || _isTargetEmpty || !source.Driver.Status.Current.HasState;
            await _wakeSignal.WaitAsync(isBusy ? BusyPollInterval : IdlePollInterval).ConfigureAwait(false);
        }
    }

    private async Task AdvanceAsync(SourceStatus status)
    {
        if (_converted is not null)
            return;
        if (_isLoading)
        {
            var converted = await TryConvertAsync().ConfigureAwait(false);
            if (converted is { IsFinal: true })
                _converted = converted.Value.State;
            else
                _isLoading = false;
            context.Loop.Wake();
        }
        else if (!_isVerified || _shortage is not null)
        {
            // A faulty function then stops a rolling update at its first replica, before anything is sealed.
            var isDue = _lastTrial is not var (position, retryAt) || (position != status.Committed && context.Now >= retryAt);
            if (status.IsOnline && isDue)
                await TryConvertAsync().ConfigureAwait(false);
        }
        else if (_isSealRequested)
        {
            _isSealRequested = false;
            await source.Driver.Loop.RunAsync(() => _sealBlocker = source.Driver.RequestSeal(isSealed: true)?.Reason).ConfigureAwait(false);
        }
    }

    // Returns null if the conversion has failed, or if the source has stopped.
    private async Task<(ConvertedState State, bool IsFinal)?> TryConvertAsync()
    {
        var (startedAt, status) = (context.Now, _source);
        Func<List<ReadOnlyMemory<byte>>>? convert = null;
        Exception? failure = null;
        await source.Driver.Loop.RunAsync(() => failure = Try(() =>
        {
            status = source.Driver.ReadSourceStatus();
            convert = source.Capture(context.Options);
        })).ConfigureAwait(false);
        List<ReadOnlyMemory<byte>> chunks = [];
        if (convert is not null)
            await context.Scheduler.StartApplicationCode(() => Task.FromResult(failure = Try(() => chunks = convert()))).ConfigureAwait(false);
        if (failure is not null && !_hasFailed)
            LogConversionFailed(context.Logger, failure, context.GroupId);
        Volatile.Write(ref _convertedBytes, chunks.Sum(static chunk => (long)chunk.Length));
        _hasFailed = failure is not null;
        _isVerified = convert is not null && !_hasFailed;
        context.Loop.Wake(); // for CheckCapacity

        // The source may keep changing, so retries are limited to 10% of a core.
        _lastTrial = (status.Committed, context.Now + IdlePollInterval + (10 * (context.Now - startedAt)));
        return _isVerified ? (new ConvertedState(chunks, status.Committed, status.HasWrites), status.IsFinal) : null;

        static Exception? Try(Action action)
        {
            try
            {
                action();
                return null;
            }
            catch (Exception error)
            {
                return error;
            }
        }
    }

    private sealed record ConvertedState(List<ReadOnlyMemory<byte>> Chunks, LogCursor Position, bool HasWrites);
}
