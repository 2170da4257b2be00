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
internal sealed class GroupRestore(GroupBackup group, RestorePlanner planner)
{
    private static readonly TimeSpan LookupInterval = TimeSpan.FromSeconds(2);
    private static readonly BackupVerdict Pending = new(Restores: false, "this node is checking whether it has a backup");

    private BackupVerdict? _verdict = Pending;
    private TimeSpan _nextLookupAt;
    private (RestoredState State, RestorePoint Point)? _loaded;
    private ExceptionDispatchInfo? _failure;

    public static GroupSuspension Loading { get; } = new(SuspensionKind.Rejoining, "this node is restoring it from the backup") { LacksState = true };

    /// <summary>Set while the member loads a restore point. The member is disconnected meanwhile, so no leader can change its state.</summary>
    public GroupSuspension? Suspension { get; private set; }

    /// <inheritdoc cref="RestorePlan.Deviation"/>
    public string? Deviation { get; private set; }

    /// <summary>Why the group can neither be restored nor start empty, or null.</summary>
    public string? Refusal => _verdict is { Restores: false } verdict && verdict != Pending ? verdict.Reason : null;

    /// <summary>Discards the result of the lookup, because the backup may have changed since the previous member started.</summary>
    public void Reset() => (_verdict, _nextLookupAt) = (Pending, TimeSpan.Zero);

    /// <summary>Returns whether the group must be restored or must wait, or null if the group may bootstrap empty.</summary>
    public BackupVerdict? GetVerdict()
    {
        if (group.Context.Now >= _nextLookupAt)
        {
            _nextLookupAt = TimeSpan.MaxValue;
            group.Start(LookUpAsync);
        }

        return _verdict;
    }

    /// <summary>Starts restoring the configured restore point. Repeats the lookup, because the previous result may be stale.</summary>
    public void Begin()
    {
        Suspension = Loading;
        group.Start(async () =>
        {
            var plan = await LookUpAsync().ConfigureAwait(false);
            await group.Context.Loop.PostAsync(() =>
            {
                Suspension = null;
                if (_verdict is { Restores: true } && plan?.Source is var (reader, point))
                    Begin(reader, point);
            }).ConfigureAwait(false);
        });
    }

    /// <summary>Starts to load a point into a member whose log and state machine are empty.</summary>
    public void Begin(BackupReader reader, RestorePoint point)
    {
        var (context, parts) = (group.Context, group.Parts);
        var voters = new VoterSet([new GroupMember(context.LocalId, context.Incarnation)], parts.Settings.DesiredVoters);
        var state = new RestoredState(parts.Machine, parts.Sync?.State, voters, parts.Settings.MaxLevel);
        Suspension = Loading;
        context.Layouts?.AddBackupLayout(point.Snapshot?.Manifest.Layout);
        var keepsTrying = !group.Rollback.CanAbandon;
        group.Start(() => LoadAsync(new BackupReader(reader.Client with { KeepsTrying = keepsTrying ? LogAndRetry : null }), point, state));
    }

    /// <summary>Starts the new history when the restore point has been loaded. Runs in each event loop iteration.</summary>
    /// <exception cref="BackupException">The point cannot be restored. The exception stops the group.</exception>
    public void Advance(HistoryGate gate, RaftEffects effects)
    {
        if (_failure is not null && group.Rollback.CanAbandon)
        {
            group.Rollback.Abandon(_failure.SourceException);
            (_failure, Suspension) = (null, null);
            gate.Discard(group.Context.Now, effects);
        }

        if (_failure is not null)
        {
            group.Parts.Machine.TryReset(); // local reads must not see a partial restore
            _failure.Throw();
        }

        if (_loaded is not var (state, point))
            return;
        var context = group.Context;
        var history = point.CreateHistory(state.LastTerm, UniqueId.Random(context.Random), context.TimeProvider.GetUtcNow());
        gate.StartRestored(group.Rollback.Complete(history), state.Applied, state.Log, state.Recovery, context.Now, effects);
        (_loaded, Suspension) = (null, null);
        BackupLog.Restored(context.Logger, context.GroupId, DateTimeOffset.FromUnixTimeMilliseconds(point.Time));
    }

    private async Task<RestorePlan?> LookUpAsync()
    {
        RestorePlan? plan = null;
        string? refusal = null;
        try
        {
            plan = await planner.PlanAsync(group.Stopped).ConfigureAwait(false);
        }
        catch (BackupException error)
        {
            if (error.IsTransient)
                group.LogFailure(error);
            refusal = error.IsTransient ? $"this node cannot check whether it has a backup, because {error.Message}; see log event 9200" : error.Message;
        }

        await group.Context.Loop.PostAsync(() =>
        {
            refusal ??= group.Context.Layouts?.FindBackupConflict(plan?.Source?.Point.Snapshot?.Manifest.Layout);
            _verdict = refusal is not null ? new BackupVerdict(Restores: false, refusal) : plan?.Source is null ? null : BackupVerdict.Restore;
            _nextLookupAt = refusal is null ? TimeSpan.MaxValue : group.Context.Now + LookupInterval;

            // A node that only joins a running group also looks up the backup, but restores nothing.
            Deviation = plan?.Source is null || Suspension is not null ? plan?.Deviation : null;
        }).ConfigureAwait(false);
        return plan;
    }

    private async Task LoadAsync(BackupReader reader, RestorePoint point, RestoredState state)
    {
        try
        {
            List<byte[]> pieces = [];
            await foreach (var chunk in reader.ReadPiecesAsync(point, group.Stopped).ConfigureAwait(false))
                pieces.AddRange(chunk);
            if (point.Snapshot is (var name, { IsEntries: false } manifest))
                await RunOnLoopAsync(() => state.Load(name, manifest, pieces)).ConfigureAwait(false);
            await foreach (var entries in reader.ReadEntriesAsync(point, group.Stopped).ConfigureAwait(false))
                await RunOnLoopAsync(() => state.Apply(entries)).ConfigureAwait(false);
            await RunOnLoopAsync(() => _loaded = (state, point)).ConfigureAwait(false);
        }
        catch (Exception error) when (!group.Stopped.IsCancellationRequested)
        {
            await group.Context.Loop.PostAsync(() => _failure ??= ExceptionDispatchInfo.Capture(error)).ConfigureAwait(false);
        }
    }

    private async Task RunOnLoopAsync(Action action)
    {
        ExceptionDispatchInfo? failure = null;
        var hasRun = await group.Context.Loop.InvokeAsync(() =>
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
        group.LogFailure(error);
        return true;
    }
}
