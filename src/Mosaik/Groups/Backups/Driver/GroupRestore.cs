using System.Runtime.ExceptionServices;
using Mosaik.Groups.Backups.Protocol;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;

namespace Mosaik.Groups.Backups.Driver;

/// <summary>
/// Looks up the backup of a group that has no data, and loads a restore point into the member. The downloads run in the background, and
/// all other methods run on the group's event loop.
/// </summary>
internal sealed class GroupRestore(GroupBackup groupBackup, RestorePlanner planner)
{
    private static readonly TimeSpan LookupInterval = TimeSpan.FromSeconds(2);
    private static readonly BackupLookupResult PendingDecision = new(ShouldRestore: false, "this node is checking whether it has a backup");

    private BackupLookupResult? _decision = PendingDecision;
    private TimeSpan _nextLookupAt;
    private (RestoredState State, RestorePoint Point)? _loadResult;
    private ExceptionDispatchInfo? _failure;

    public static GroupSuspension LoadingSuspension { get; } = new(SuspensionKind.Rejoining, "this node is restoring it from the backup") { LacksState = true };

    /// <summary>Set while the member loads a restore point. The member is disconnected meanwhile, so no leader can change its state.</summary>
    public GroupSuspension? Suspension { get; private set; }

    /// <inheritdoc cref="RestorePlan.DeviationReason"/>
    public string? DeviationReason { get; private set; }

    /// <summary>Why the group can neither be restored nor start empty, or null.</summary>
    public string? BlockedReason => _decision is { ShouldRestore: false } decision && decision != PendingDecision ? decision.Reason : null;

    /// <summary>Discards the result of the lookup when the local member restarts, because the backup may have changed in the meantime.</summary>
    public void Reset() => (_decision, _nextLookupAt) = (PendingDecision, TimeSpan.Zero);

    /// <summary>Starts a lookup if one is due, and returns the latest result: restore, wait, or null to bootstrap empty.</summary>
    public BackupLookupResult? GetDecision()
    {
        if (groupBackup.Context.Now >= _nextLookupAt)
        {
            _nextLookupAt = TimeSpan.MaxValue;
            groupBackup.StartBackgroundTask(LookUpAsync);
        }

        return _decision;
    }

    /// <summary>Starts restoring the configured restore point. Repeats the lookup, because the previous result may be stale.</summary>
    public void Start()
    {
        Suspension = LoadingSuspension;
        groupBackup.StartBackgroundTask(async () =>
        {
            var plan = await LookUpAsync().ConfigureAwait(false);
            await groupBackup.Context.Loop.PostAsync(() =>
            {
                Suspension = null;
                if (_decision is { ShouldRestore: true } && plan?.Source is var (reader, point))
                    Start(reader, point);
            }).ConfigureAwait(false);
        });
    }

    /// <summary>Starts to load a point into a member whose log and state machine are empty.</summary>
    public void Start(BackupReader reader, RestorePoint point)
    {
        var (context, components) = (groupBackup.Context, groupBackup.Components);
        var voters = new VoterSet([new GroupMember(context.LocalId, context.Incarnation)], components.Settings.DesiredVoters);
        var state = new RestoredState(components.Machine, components.Sync?.SnapshotStore, voters, components.Settings.MaxLevel);
        Suspension = LoadingSuspension;
        context.Layouts?.AddBackupLayout(point.Snapshot?.Manifest.Layout);
        // A rollback (point-in-time restore of a running group) is abandoned on failure if the other voters are still serving.
        var retriesIndefinitely = !groupBackup.Rollback.AbandonsOnDownloadFailure;
        groupBackup.StartBackgroundTask(() => LoadAsync(new BackupReader(reader.Client with { ShouldRetry = retriesIndefinitely ? LogAndRetry : null }), point, state));
    }

    /// <summary>
    /// Once the restore point is loaded, starts a new history (an independent Raft log) from it through <paramref name="gate"/>. Runs in
    /// each event loop iteration.
    /// </summary>
    /// <exception cref="BackupException">The point cannot be restored. The exception stops the group.</exception>
    public void CompleteIfLoaded(HistoryGate gate, RaftEffects effects)
    {
        if (_failure is not null && groupBackup.Rollback.AbandonsOnDownloadFailure)
        {
            groupBackup.Rollback.Abandon(_failure.SourceException);
            (_failure, Suspension) = (null, null);
            gate.Discard(groupBackup.Context.Now, effects);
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
        gate.StartRestored(groupBackup.Rollback.Complete(history), state.AppliedPosition, state.Log, state.RecoveryEntry, context.Now, effects);
        (_loadResult, Suspension) = (null, null);
        BackupLog.Restored(context.Logger, context.GroupId, DateTimeOffset.FromUnixTimeMilliseconds(point.Time));
    }

    private async Task<RestorePlan?> LookUpAsync()
    {
        RestorePlan? plan = null;
        string? blockedReason = null;
        try
        {
            plan = await planner.PlanAsync(groupBackup.StopToken).ConfigureAwait(false);
        }
        catch (BackupException error)
        {
            if (error.IsTransient)
                groupBackup.LogFailure(error);
            blockedReason = error.IsTransient ? $"this node cannot check whether it has a backup, because {error.Message}; see log event 9200" : error.Message;
        }

        await groupBackup.Context.Loop.PostAsync(() =>
        {
            blockedReason ??= groupBackup.Context.Layouts?.FindBackupConflict(plan?.Source?.Point.Snapshot?.Manifest.Layout);
            _decision = blockedReason is not null ? new BackupLookupResult(ShouldRestore: false, blockedReason) : plan?.Source is null ? null : BackupLookupResult.Restore;
            _nextLookupAt = blockedReason is null ? TimeSpan.MaxValue : groupBackup.Context.Now + LookupInterval;

            // A node that only joins a running group also looks up the backup, but restores nothing.
            DeviationReason = plan?.Source is null || Suspension is not null ? plan?.DeviationReason : null;
        }).ConfigureAwait(false);
        return plan;
    }

    private async Task LoadAsync(BackupReader reader, RestorePoint point, RestoredState state)
    {
        try
        {
            List<byte[]> stateChunks = [];
            await foreach (var chunk in reader.ReadStateChunksAsync(point, groupBackup.StopToken).ConfigureAwait(false))
                stateChunks.AddRange(chunk);
            if (point.Snapshot is (var name, { ContainsLogEntries: false } manifest))
                await RunOnLoopAsync(() => state.Load(name, manifest, stateChunks)).ConfigureAwait(false);
            await foreach (var entries in reader.ReadEntriesAsync(point, groupBackup.StopToken).ConfigureAwait(false))
                await RunOnLoopAsync(() => state.Apply(entries)).ConfigureAwait(false);
            await RunOnLoopAsync(() => _loadResult = (state, point)).ConfigureAwait(false);
        }
        catch (Exception error) when (!groupBackup.StopToken.IsCancellationRequested)
        {
            await groupBackup.Context.Loop.PostAsync(() => _failure ??= ExceptionDispatchInfo.Capture(error)).ConfigureAwait(false);
        }
    }

    private async Task RunOnLoopAsync(Action action)
    {
        ExceptionDispatchInfo? failure = null;
        var hasRun = await groupBackup.Context.Loop.InvokeAsync(() =>
        {
            try
            {
                action();
            }
            catch (Exception error)
            {
                failure = ExceptionDispatchInfo.Capture(error);
            }

            return true;
        }).ConfigureAwait(false);
        failure?.Throw();
        if (!hasRun)
            throw new OperationCanceledException();
    }

    private bool LogAndRetry(BackupException error)
    {
        groupBackup.LogFailure(error);
        return true;
    }
}
