using Mosaik.Groups.Backups.Protocol;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Backups.Driver;

/// <summary>
/// Drives the <see cref="UploadCore"/> for one term of leadership. The group's event loop only copies entries into the core, and never
/// waits for the store. When the term ends, the uploader sends its remaining writes and exits.
/// </summary>
internal sealed partial class Uploader
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(5), FirstRetryDelay = TimeSpan.FromMilliseconds(100);
    private static readonly TimeSpan SnapshotGracePeriod = TimeSpan.FromSeconds(30);

    private readonly GroupBackup _group;
    private readonly RaftCore _raft;
    private readonly HistoryGate _gate;
    private readonly BackupReader _store;
    private readonly Signal _wake;

    // Guards _core and _budgetedBytes, which is this uploader's share of the node's memory budget.
    private readonly Lock _lock = new();
    private readonly UploadCore _core;
    private long _budgetedBytes;

    private volatile SnapshotUpload? _snapshot;
    private volatile BackupException? _error;
    private volatile SnapshotFailure? _snapshotFailure;
    private volatile bool _isClosed, _isCanceled;
    private (long Time, string? Layout) _lastSnapshot;

    /// <summary>Starts the uploader. Called on the loop of a leader.</summary>
    public Uploader(GroupBackup group, BackupClient client, RaftCore raft, HistoryGate gate, GroupHistory history)
    {
        (_group, _raft, _gate, History, Term) = (group, raft, gate, history, raft.Term);
        _store = new BackupReader(client with { KeepsTrying = OnFailure });
        _wake = new Signal(client.Scheduler, client.Time);
        _core = new UploadCore(group.Node.Settings.Limits, group.Parts.Machine, raft.Committed.Index.Value, Now, group.Node.Time);
        Completion = client.Scheduler.Start(RunAsync);
    }

    public GroupHistory History { get; }

    public Term Term { get; }

    /// <summary>Completes when the uploader has exited. The task never fails.</summary>
    public Task Completion { get; }

    public bool IsClosed => _isClosed;

    /// <summary>The reason why uploads currently fail, or the problem that the periodic check has found in the destination.</summary>
    public BackupException? Error => _error ?? (_maintenanceError is { IsTransient: false } problem ? problem : null);

    /// <summary>The reason why snapshots keep failing, or null. Unlike <see cref="Error"/>, the value is not cleared by an upload of the log.</summary>
    public BackupException? SnapshotError => _snapshotFailure is { } failure && Now - failure.Since > SnapshotGracePeriod ? failure.Cause : null;

    /// <inheritdoc cref="UploadCore.BehindSince"/>
    public TimeSpan? BehindSince => UseCore(static core => core.BehindSince);

    private TimeSpan Now => _group.Context.Now;

    /// <summary>Whether the member's state still belongs to the uploaded history. Read only on the loop.</summary>
    private bool IsCurrent => _group.Raft == _raft && _gate.Claim.Id == History.Id && _raft is { State: RaftState.Running, IsUnloaded: false };

    /// <summary>Copies entries that are being committed. Called on the loop.</summary>
    public void Capture(ulong first, ulong last)
    {
        bool mustWake;
        long changedBytes;
        lock (_lock)
        {
            if (_isClosed)
                return;
            var before = (_core.NextDeadline, _core.IsLinked);
            _core.Capture(_group.Parts.Log, first, last, Now, _group.Node.Time);
            EnforceBudget();
            (mustWake, changedBytes) = (before != (_core.NextDeadline, _core.IsLinked), _core.BytesSinceSnapshot);
        }

        // An open snapshot retains the values that later writes replace. Abandon it before a slow store doubles the memory use.
        if (_snapshot is { } snapshot && Math.Min(changedBytes, _group.Parts.Machine.LargeState?.StateBytes ?? changedBytes) > _group.Context.Node.Memory.HoldBytes)
            snapshot.Release();
        if (mustWake)
            _wake.Set();
    }

    /// <summary>Stops capturing entries. The uploader exits when the store has all captured writes.</summary>
    public void Close()
    {
        _isClosed = true;
        _wake.Set();
    }

    /// <summary>Makes the uploader exit after its current request, even if writes remain.</summary>
    public void Cancel()
    {
        _isCanceled = true;
        Close();
    }

    private async Task RunAsync()
    {
        using var stop = CancellationTokenSource.CreateLinkedTokenSource(_group.Stopped);
        var background = new TaskSet(_group.Context.Scheduler);
        try
        {
            var epoch = await OpenAsync(stop.Token).ConfigureAwait(false);
            background.Start(() => _group.RunUntilStoppedAsync(() => MaintainAsync(epoch, stop.Token)));
            await UploadAsync(epoch, background, stop.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is OperationCanceledException || (error is BackupException && _isClosed))
        {
            // The group has stopped, or HandleFailure has logged the error and left the remaining writes to the next leader.
        }
        catch (Exception error)
        {
            // The group starts another uploader after this one has exited, so the delay prevents a busy loop.
            OnFailure(new BackupException(BackupProblem.Mismatch, $"the upload has failed with {error.GetType().Name}", error));
            await _store.Client.DelayAsync(RetryDelay, stop.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        _isClosed = true;
        stop.Cancel();
        await background.WhenEmptyAsync().ConfigureAwait(false);
        lock (_lock)
        {
            _group.Node.AddBufferedBytes(-_budgetedBytes);
            _budgetedBytes = 0;
        }

        await _group.Context.Loop.PostAsync(() => _group.OnExited(this)).ConfigureAwait(false);
    }

    private async Task<EpochName> OpenAsync(CancellationToken stop)
    {
        for (var delay = FirstRetryDelay; ; delay = TimeMath.Min(2 * delay, RetryDelay))
        {
            try
            {
                var (index, epoch) = await new EpochWriter(_group, _store).ClaimAsync(History, stop).ConfigureAwait(false);
                await ResumeAsync(index, epoch.Name, stop).ConfigureAwait(false);
                _error = null;
                return epoch.Name;
            }
            catch (BackupException error)
            {
                // The first attempts are not reported, because the nodes of a new cluster are still exchanging their cluster ids.
                if ((delay > 4 * FirstRetryDelay || _isCanceled) && !OnFailure(error))
                    throw;
            }

            await _store.Client.DelayAsync(delay, stop).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Continues after the epoch's latest snapshot. Reading the manifest fails with a wrong or missing key, so one misconfigured replica
    /// cannot add objects that the other replicas could not read, or that are not encrypted.
    /// </summary>
    private async Task ResumeAsync(BackupIndex index, EpochName epoch, CancellationToken stop)
    {
        if (await _store.FindEndAsync(index, epoch, stop).ConfigureAwait(false) is not var (snapshot, chain)
            || (await _store.Client.ReadAsync(snapshot.Manifest, stop).ConfigureAwait(false)).Body is not { } body
            || SnapshotManifest.Decode(body.Bytes.Span) is not { } manifest
            || !await TryMatchLastEntryAsync(_store.Client, snapshot, chain, stop).ConfigureAwait(false))
            return;

        // A null layout forces a snapshot, after which the latest restore point needs neither the previous key nor a lost chunk.
        _lastSnapshot = (snapshot.Time, body.UsesCurrentKey && snapshot != _group.DamagedSnapshot ? manifest.Layout : null);
        await RunOnLoopAsync(() => UseCore(core => core.Resume(snapshot, manifest.Bytes, chain, _group.Parts.Log, Now))).ConfigureAwait(false);
    }

    private async Task UploadAsync(EpochName epoch, TaskSet background, CancellationToken stop)
    {
        while (!_isCanceled)
        {
            var isFinal = _isClosed;
            if (isFinal && BehindSince is null)
                return;
            if (_snapshot is null && UseCore(core => !core.IsLinked || (!isFinal && IsSnapshotDue(core))))
                await RunOnLoopAsync(() => BeginSnapshot(epoch, background, stop)).ConfigureAwait(false);
            if (UseCore(core => core.BeginUpload(Now, isFinal)) is var (name, body))
            {
                await _store.Client.WriteAsync(name.Format(epoch), body, stop).ConfigureAwait(false);
                OnUploaded(static core => core.EndUpload());
                continue;
            }

            var deadline = UseCore(static core => core.NextDeadline);
            await _wake.WaitAsync(deadline == TimeSpan.MaxValue ? Timeout.InfiniteTimeSpan : TimeMath.Max(deadline - Now, TimeSpan.Zero), stop).ConfigureAwait(false);
        }
    }

    // Retention can delete only what precedes a snapshot, so a group with few writes also needs a snapshot from time to time.
    private bool IsSnapshotDue(UploadCore core) => core.IsLogLong || _lastSnapshot.Layout is null || _snapshotFailure is not null
        || (core.HasLog && (_lastSnapshot.Layout != _group.Layout || _group.Node.Time - _lastSnapshot.Time > _group.Node.Settings.Retention.TotalMilliseconds / 4));

    private void BeginSnapshot(EpochName epoch, TaskSet background, CancellationToken stop)
    {
        var (committed, config) = (_raft.Committed, _raft.CommittedConfigEntry?.Entry);
        var (previousEnd, time) = UseCore(core => (core.Restorable, core.BeginSnapshot(committed.Index.Value, Now, _group.Node.Time)));
        var manifest = new SnapshotManifest(committed.Term, config?.Level ?? 1, config?.IsSealed == true, _group.Parts.Sync?.State is null, _group.Layout, previousEnd);
        var upload = _snapshot = new SnapshotUpload(_group, new SnapshotName(epoch, committed.Index.Value, time, _group.Context.Random.NextUInt64()), manifest, () => IsCurrent);
        background.Start(() => _group.RunUntilStoppedAsync(() => UploadSnapshotAsync(upload, stop)));
    }

    private async Task UploadSnapshotAsync(SnapshotUpload upload, CancellationToken stop)
    {
        try
        {
            var manifest = await upload.RunAsync(_store.Client with { KeepsTrying = OnSnapshotFailure }, stop).ConfigureAwait(false);
            _snapshotFailure = null;
            _lastSnapshot = (upload.Name.Time, manifest.Layout);
            OnUploaded(core => core.CompleteSnapshot(upload.Name.Index, manifest.Bytes));
        }
        catch (BackupException error)
        {
            if (OnSnapshotFailure(error))
                await _store.Client.DelayAsync(RetryDelay, stop).ConfigureAwait(false);
            else
                Cancel();
        }
        finally
        {
            _snapshot = null;
            _wake.Set();
        }
    }

    private void OnUploaded(Action<UploadCore> record)
    {
        UseCore(record);
        if (UseCore(static core => core.IsLinked))
            _error = null;
        _group.LastUploadTime = _group.Node.Time;
    }

    /// <summary>Logs a failure, and returns whether to retry. A former leader stops retrying if a successor can upload its writes.</summary>
    private bool OnFailure(BackupException error)
    {
        _group.LogFailure(_error = error);
        return !_isCanceled && (!_isClosed || !_group.HasLeader || (_group.IsStopping && error.IsTransient));
    }

    private bool OnSnapshotFailure(BackupException error)
    {
        _snapshotFailure = new SnapshotFailure(error, _snapshotFailure?.Since ?? Now);
        return OnFailure(error);
    }

    private async Task RunOnLoopAsync(Action action)
    {
        var hasRun = await _group.Context.Loop.InvokeAsync(() =>
        {
            if (IsCurrent)
                action();
            return IsCurrent;
        }).ConfigureAwait(false);
        if (!hasRun)
            throw new OperationCanceledException();
    }

    private T UseCore<T>(Func<UploadCore, T> use)
    {
        lock (_lock)
            return use(_core);
    }

    private void UseCore(Action<UploadCore> change)
    {
        lock (_lock)
        {
            change(_core);
            EnforceBudget();
        }
    }

    private void EnforceBudget()
    {
        while (_core.Bytes - _budgetedBytes is var growth and not 0)
        {
            _budgetedBytes += growth;
            if (_group.Node.AddBufferedBytes(growth) > _group.Node.MaxBufferedBytes && growth > 0 && _core.Bytes > _group.Node.Settings.Limits.ReservedBytes)
                _core.Drop(Now);
        }
    }

    private sealed record SnapshotFailure(BackupException Cause, TimeSpan Since);
}
