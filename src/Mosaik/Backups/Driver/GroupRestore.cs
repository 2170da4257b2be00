using System.Runtime.ExceptionServices;
using Mosaik.Backups.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Groups.Protocol.Bootstrap;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Backups.Driver;

/// <summary>
/// Restores a Raft group that has no data from its backup. Downloads run in the background, and all else runs on the group's event loop.
/// </summary>
/// <remarks>
/// <para>1. <see cref="GetDecision"/> looks for a restore point: a snapshot plus later log entries.</para>
/// <para>2. One voter calls <see cref="Start()"/> to load the point into its state machine.</para>
/// <para>3. <see cref="CompleteIfLoaded"/> starts a new Raft log from that state, with this member as the only voter.</para>
/// <para>In a rollback, an operator returns a running group to an earlier time. A rollback skips step 1 and passes its own point to
/// <see cref="Start(BackupReader, RestorePoint)"/>.</para>
/// </remarks>
internal sealed class GroupRestore(GroupBackup groupBackup, RestorePlanner planner)
{
    private static readonly TimeSpan LookupInterval = TimeSpan.FromSeconds(2), MaxLookupInterval = TimeSpan.FromSeconds(15), RejoinTime = TimeSpan.FromSeconds(15);
    private static readonly BackupLookupResult PendingDecision = new(ShouldRestore: false, "this node is checking whether it has a backup");
    private static readonly BackupLookupResult AwaitsOtherGroups = new(ShouldRestore: false, "its restore starts when the other groups of this node can be restored too");

    // Null: there is no restore point, so the group may start empty. Otherwise ShouldRestore selects between restoring and waiting.
    private BackupLookupResult? _decision = PendingDecision;
    private TimeSpan _nextLookupAt; // MaxValue while a lookup runs, and after a lookup has succeeded
    private TimeSpan? _refusedSince;
    private (RestoredState State, RestorePoint Point)? _loadResult;
    private ExceptionDispatchInfo? _failure;
    private BackupOwner? _predecessor;
    private LogIndex? _unsavedIndex;
    private string? _loadingDoubt;
    private volatile Doubt? _doubt;
    private volatile string? _waitReason;
    private volatile int _loadedObjects, _totalObjects;
    private long _loadedAtTicks; // 0 unless the other voters still have to copy the loaded state

    /// <inheritdoc cref="IGroupBackup.IsLoading"/>
    public bool IsLoading { get; private set; }

    /// <summary>Why the restored state differs from the state that the <c>RestoreFrom</c> setting requests, or null.</summary>
    public string? DeviationReason { get; private set; }

    /// <summary>Why the group can neither be restored nor start empty, or null.</summary>
    public string? BlockedReason => _decision is { ShouldRestore: false } decision && decision != PendingDecision && _waitReason is null ? decision.Reason : null;

    /// <summary>Why the download is being retried, or null.</summary>
    public string? DownloadError { get; private set; }

    /// <summary>Whether the group can be restored or may start empty.</summary>
    public bool HasPlan => _decision is not { ShouldRestore: false };

    /// <inheritdoc cref="IGroupBackup.MayStartEmpty"/>
    public bool MayStartEmpty => _decision is null;

    /// <summary>Returns why a history that this member has restored may lack the state of the requested time, or null. Thread-safe.</summary>
    public string? FindDoubt(GroupHistory? history) => _doubt is { } doubt && doubt.HistoryId == history?.Id ? doubt.Reason : null;

    /// <summary>Describes what this member's restore is doing, or returns null if none is running. Thread-safe.</summary>
    public string? DescribeProgress(RaftStatus status, int peerCount)
    {
        if (IsLoading)
            return FormattableString.Invariant($"{_loadedObjects} of {_totalObjects} objects are loaded");

        // If the other voters stay away, the status must report them as missing.
        var isMajorityCopying = status.Leader is null && 2 * (peerCount + 1) > status.TargetVoterCount;
        if (Volatile.Read(ref _loadedAtTicks) is > 0 and var loadedAt)
            return isMajorityCopying || groupBackup.Context.Now.Ticks < loadedAt + RejoinTime.Ticks ? "the other members are copying the data" : null;
        return status is { AwaitsBackup: true, Leader: null } ? _waitReason : null;
    }

    public void EndStep(RaftCore raft)
    {
        if (_loadedAtTicks > 0 && (raft.IsVoterSetComplete || (raft.IsOnline && groupBackup.Context.Now.Ticks > _loadedAtTicks + RejoinTime.Ticks)))
            Volatile.Write(ref _loadedAtTicks, 0);
    }

    /// <summary>Discards the result of the lookup when the local member restarts, because the backup may have changed in the meantime.</summary>
    public void Reset()
    {
        (_decision, _nextLookupAt) = (PendingDecision, TimeSpan.Zero);
        if (_unsavedIndex is not null)
            (_unsavedIndex, IsLoading) = (null, false);
    }

    /// <summary>Starts a lookup if one is due, and returns the latest result: restore, wait, or null to bootstrap empty.</summary>
    public BackupLookupResult? GetDecision()
    {
        if (groupBackup.Context.Now >= _nextLookupAt)
        {
            _nextLookupAt = TimeSpan.MaxValue;
            groupBackup.StartBackgroundTask(LookUpAsync);
        }

        if (!HasPlan || groupBackup.NodeBackup.Source is null)
            return _decision;
        if (!groupBackup.NodeBackup.Restores.MayStart())
            return AwaitsOtherGroups;
        if (_predecessor is not null)
            groupBackup.Context.NodeContext.Cluster.AddRestoredIds(_predecessor.ClusterIds);
        _predecessor = null;
        return _decision;
    }

    /// <summary>Starts restoring the configured restore point. Repeats the lookup, because the previous result may be stale.</summary>
    public void Start()
    {
        IsLoading = true;
        groupBackup.StartBackgroundTask(async () =>
        {
            var plan = await LookUpAsync().ConfigureAwait(false);
            await groupBackup.Context.Loop.PostAsync(() =>
            {
                IsLoading = false;
                if (_decision is { ShouldRestore: true } && plan?.Source is var (reader, point))
                    Start(reader, point);
            }).ConfigureAwait(false);
            if (plan?.Source?.Reader is { } source)
                await groupBackup.NodeBackup.Restores.RecordUnopenedAsync(source, groupBackup.StopToken).ConfigureAwait(false);
        });
    }

    /// <summary>Starts to load a point into a member whose log and state machine are empty.</summary>
    public void Start(BackupReader reader, RestorePoint point)
    {
        var (context, components) = (groupBackup.Context, groupBackup.Components);
        var voters = new VoterSet([new GroupMember(context.LocalId, context.Incarnation)], components.Settings.DesiredVoters);
        var state = new RestoredState(components.Machine, components.Sync?.SnapshotStore, voters, components.Settings.MaxLevel);
        IsLoading = true;
        _loadingDoubt = groupBackup.IsStateless ? null : RestorePlanCore.FindDoubt(point);
        _loadedObjects = 0;
        _totalObjects = (point.Snapshot?.Manifest.ChunkCount ?? 0) + point.Logs.Count;
        context.Layouts?.AddBackupLayout(point.Snapshot?.Manifest.Layout); // registers the schema with which the backup was serialized

        // A rollback gives up on an unreachable store if the other voters are still serving. Any other restore keeps retrying.
        var client = reader.Client with { ShouldRetry = groupBackup.Rollback.AbandonsOnDownloadFailure ? null : LogAndRetry };
        groupBackup.StartBackgroundTask(() => LoadAsync(new BackupReader(client), point, state));
    }

    /// <summary>Once the point is loaded, replaces the local Raft log. Runs in each event loop iteration.</summary>
    /// <param name="gate">Tracks the identity (history) of the local log, so that the restored log is never mixed with an older log.</param>
    /// <param name="effects">Collects Raft's outputs.</param>
    /// <exception cref="BackupException">The point cannot be restored. The exception stops the group.</exception>
    public void CompleteIfLoaded(HistoryGate gate, RaftEffects effects)
    {
        if (_unsavedIndex <= groupBackup.Raft?.DurableIndex)
            (_unsavedIndex, IsLoading) = (null, false);
        if (_loadResult is not null && !groupBackup.Rollback.Accepts(_loadResult.Value.State))
            (_loadResult, _failure) = (null, ExceptionDispatchInfo.Capture(new BackupException(BackupProblem.Mismatch, RestorePlanCore.ExceedsQuota)));
        if (_failure is not null && groupBackup.Rollback.AbandonsOnDownloadFailure)
        {
            groupBackup.Rollback.Abandon(_failure.SourceException);
            _failure = null;
            IsLoading = false;
            gate.Discard(groupBackup.Context.Now, effects); // restarts the member without the partly loaded data
        }

        if (_failure is not null)
        {
            groupBackup.Components.Machine.TryReset(); // local reads must not see a partial restore
            _failure.Throw();
        }

        if (_loadResult is not var (state, point))
            return;
        var context = groupBackup.Context;
        var history = point.CreateHistory(state.LastTerm, UniqueId.Random(context.Random), context.TimeProvider.GetUtcNow());
        var (servesAlone, othersHaveData) = (groupBackup.Rollback.IsRecovery, groupBackup.Rollback.AbandonsOnDownloadFailure);

        // Until the commit, another total loss repeats the restore. The empty target of a migration is not uploaded before it is filled.
        if (groupBackup is { Rollback.IsActive: false, NodeBackup.Committer.Digest: not null, IsStateless: false }
            && (point.Snapshot is not null || !groupBackup.Rollback.IsMigrationTarget))
            history = history.WithHold(new HistoryHold(HoldState.Uncommitted, RestoreId: 0, TargetTime: 0));
        history = groupBackup.Rollback.Complete(history); // unchanged unless this restore is a rollback
        if (state.IsCopy)
            history = history with { CopiedAt = history.StartedAt };
        gate.StartRestored(history, state.AppliedPosition, state.Log, state.RecoveryEntry, context.Now, effects, servesAlone);

        // The other voters set their data aside when they see the new history, so this member stays disconnected until its disk has that history.
        _unsavedIndex = othersHaveData && groupBackup.Raft is { } raft && raft.DurableIndex < raft.LogPosition.Index ? raft.LogPosition.Index : null;
        Volatile.Write(ref _loadedAtTicks, servesAlone ? 0 : context.Now.Ticks);
        DownloadError = null;
        _loadResult = null;
        IsLoading = _unsavedIndex is not null;
        BackupLog.Restored(context.Logger, context.GroupId, DateTimeOffset.FromUnixTimeMilliseconds(point.Time));
        _doubt = _loadingDoubt is null ? null : new Doubt(history.Id, _loadingDoubt);
        if (_loadingDoubt is not null)
            BackupLog.RestoredInDoubt(context.Logger, context.GroupId, _loadingDoubt);
    }

    /// <summary>Looks for a restore point and updates the decision. If the group is blocked, schedules another lookup.</summary>
    private async Task<RestorePlan?> LookUpAsync()
    {
        RestorePlan? plan = null;
        string? blockedReason = null;
        var isRefused = false;
        try
        {
            plan = await planner.PlanAsync(groupBackup.StopToken).ConfigureAwait(false);
        }
        catch (BackupException error)
        {
            if (error.IsTransient)
                groupBackup.LogFailure(error);
            isRefused = !error.IsTransient;
            blockedReason = error.IsTransient
                ? $"this node cannot check whether it has a backup, because {error.Message}; see log event 9200"
                : error.Message;
        }

        await groupBackup.Context.Loop.PostAsync(() =>
        {
            _waitReason = plan?.WaitReason;
            _predecessor = plan?.Predecessor;
            blockedReason ??= _waitReason ?? groupBackup.Context.Layouts?.FindBackupConflict(plan?.Source?.Point.Snapshot?.Manifest.Layout);
            _decision = blockedReason is not null
                ? new BackupLookupResult(ShouldRestore: false, blockedReason)
                : plan?.Source is null ? null : BackupLookupResult.Restore; // without a restore point, the group starts empty
            if (_decision is not null && _decision.Reason == _waitReason)
                _decision = _decision with { PostponesTimeouts = true };

            // The store charges for each lookup, so the interval grows with the age of a refusal.
            var now = groupBackup.Context.Now;
            _refusedSince = isRefused ? _refusedSince ?? now : null;
            var interval = TimeSpan.FromTicks(Math.Clamp((now - (_refusedSince ?? now)).Ticks / 5, LookupInterval.Ticks, MaxLookupInterval.Ticks));
            _nextLookupAt = blockedReason is null ? TimeSpan.MaxValue : now + interval;

            // A node that only joins a running group also finds a point, but does not load it and so has no deviation to report.
            var isPointUnused = _waitReason is not null || (plan?.Source is not null && !IsLoading);
            DeviationReason = isPointUnused ? null : plan?.DeviationReason;
        }).ConfigureAwait(false);
        return plan;
    }

    private async Task LoadAsync(BackupReader reader, RestorePoint point, RestoredState state)
    {
        try
        {
            var owner = await reader.ReadOwnerAsync(groupBackup.StopToken).ConfigureAwait(false);
            state.IsCopy = owner is not null && owner.Network != (UniqueId)groupBackup.Context.NetworkId;
            var adjuster = groupBackup.NodeBackup.CreateAdjuster?.Invoke(groupBackup, reader);
            if (adjuster is not null)
                (point, state.LastIndex) = await adjuster.ChoosePointAsync(point).ConfigureAwait(false);

            List<byte[]> stateChunks = [];
            await foreach (var chunk in reader.ReadStateChunksAsync(point, groupBackup.StopToken).ConfigureAwait(false))
                stateChunks.AddRange(CountProgress(chunk));

            // A state machine without snapshot support stores log entries as its snapshot. Those are applied with the other entries below.
            if (point.Snapshot is (var name, { ContainsLogEntries: false } manifest))
                await RunOnLoopAsync(() => state.Load(name, manifest, stateChunks)).ConfigureAwait(false);
            await foreach (var entries in reader.ReadEntriesAsync(point, groupBackup.StopToken).ConfigureAwait(false))
                await RunOnLoopAsync(() => state.Apply(CountProgress(entries))).ConfigureAwait(false);
            if (adjuster is not null)
            {
                await adjuster.ReadMissingDataAsync().ConfigureAwait(false);
                await RunOnLoopAsync(() => state.RaiseFeatureLevel(adjuster.Apply(state.IsCopy))).ConfigureAwait(false);
            }

            // The leader could activate the baseline level only after all voters have joined. An empty log must start at level 1.
            if (!state.AppliedPosition.Index.IsZero)
                await RunOnLoopAsync(() => state.RaiseFeatureLevel(groupBackup.Components.Settings.BaselineLevel)).ConfigureAwait(false);
            if (groupBackup.Rollback.IsActive || !await planner.HasPredecessorReturnedAsync(LogAndRetry, groupBackup.StopToken).ConfigureAwait(false))
                await RunOnLoopAsync(() => _loadResult = (state, point)).ConfigureAwait(false);
            else
                await RunOnLoopAsync(DiscardLoadedState).ConfigureAwait(false);
        }
        catch (Exception error) when (!groupBackup.StopToken.IsCancellationRequested)
        {
            await groupBackup.Context.Loop.PostAsync(() => _failure ??= ExceptionDispatchInfo.Capture(error)).ConfigureAwait(false);
        }
    }

    // The next lookup reports the refusal, and waits for silence.
    private void DiscardLoadedState()
    {
        if (!groupBackup.Components.Machine.TryReset())
            throw new BackupException(BackupProblem.Conflict, $"{RestorePlanCore.ClusterIsRunning}; then restart this replica");
        (IsLoading, DownloadError) = (false, null);
        Reset();
    }

    private async Task RunOnLoopAsync(Action action)
    {
        ExceptionDispatchInfo? failure = null;
        var hasRun = await groupBackup.Context.Loop.RunAsync(() =>
        {
            try
            {
                action();
            }
            catch (Exception error)
            {
                failure = ExceptionDispatchInfo.Capture(error);
            }
        }).ConfigureAwait(false);
        failure?.Throw();
        if (!hasRun)
            throw new OperationCanceledException();
    }

    private T CountProgress<T>(T loadedObject)
    {
        _loadedObjects++;
        DownloadError = null;
        return loadedObject;
    }

    private bool LogAndRetry(BackupException error)
    {
        DownloadError = $"the download is retried, because {error.Message}";
        groupBackup.LogFailure(error);
        return true;
    }

    private sealed record Doubt(UniqueId HistoryId, string Reason);
}
