using Mosaik.Backups.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Networking.Driver;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Backups.Driver;

/// <summary>
/// Uploads a Raft leader's committed entries and snapshots to the backup store, for one term. The group's event loop only copies entries
/// into a buffer (<see cref="UploadCore"/>), and never waits for the store.
/// </summary>
/// <remarks>
/// <para>Each bootstrap, restore or recovery of a group starts a new Raft log, which <see cref="History"/> identifies. The store keeps each
/// such log in a separate directory, called an epoch.</para>
/// <para>A background task opens the epoch, resumes where the previous leader stopped, and uploads. After the term it drains the buffer.</para>
/// <para>The buffer is "linked" if it continues the stored backup without a gap. If the store ends at index 90 and the buffer starts at 101,
/// the buffer is not linked, and a snapshot must cover the gap.</para>
/// </remarks>
internal sealed partial class Uploader
{
    private static readonly TimeSpan RetryDelay = TimeSpan.FromSeconds(5), FirstRetryDelay = TimeSpan.FromMilliseconds(100);

    // Failing snapshots are reported as SnapshotError only after this long.
    private static readonly TimeSpan SnapshotGracePeriod = TimeSpan.FromSeconds(30);

    private readonly GroupBackup _groupBackup;
    private readonly RaftCore _raft;
    private readonly HistoryGate _historyGate; // Claim.Id identifies the Raft log that this member has now
    private readonly BackupReader _reader;
    private readonly Signal _wakeSignal;

    // Guards _core and _budgetedBytes, which is this uploader's share of the node's memory budget.
    private readonly Lock _lock = new();
    private readonly UploadCore _core;
    private long _budgetedBytes;

    private volatile SnapshotUpload? _snapshot; // the snapshot that is being uploaded, if any
    private volatile BackupException? _error;
    private volatile SnapshotFailure? _snapshotFailure;
    private volatile bool _isClosed, _isCanceled, _isSnapshotRequested;

    // Layout is the schema of the snapshot's serialized types. It is null if the store has no usable snapshot, which forces a new one.
    private (long Time, string? Layout) _lastSnapshot;

    /// <summary>Starts the uploader. Called on the loop of a leader.</summary>
    public Uploader(GroupBackup group, BackupClient client, RaftCore raft, HistoryGate historyGate, GroupHistory history)
    {
        _groupBackup = group;
        _raft = raft;
        _historyGate = historyGate;
        History = history;
        Term = raft.Term;
        _reader = new BackupReader(client with { ShouldRetry = ReportAndShouldRetry });
        _wakeSignal = new Signal(client.Scheduler, client.Time);
        var lastObservedIndex = raft.StartedCommit ?? raft.Committed.Index.Value;
        _core = new UploadCore(group.NodeBackup.Settings.Limits, group.Components.Machine, lastObservedIndex, Now, group.UnixTimeMs)
        {
            Interval = group.NodeBackup.Settings.Interval,
            HasCommandTimes = group.Context is { Options.AgreesOnTime: true, NodeContext.Policy.ApplicationTime: null },
        };
        Completion = client.Scheduler.Start(RunAsync);
    }

    public GroupHistory History { get; }

    public Term Term { get; }

    /// <summary>Completes when the uploader has exited. The task never fails.</summary>
    public Task Completion { get; }

    public bool IsClosed => _isClosed;

    /// <summary>The reason why uploads currently fail, or a permanent problem that <see cref="MaintainAsync"/> has found in the store.</summary>
    public BackupException? Error => _error ?? (_lastMaintenanceError is { IsTransient: false } problem ? problem : null);

    /// <summary>The reason why snapshots keep failing, or null. Unlike <see cref="Error"/>, the value is not cleared by an upload of the log.</summary>
    public BackupException? SnapshotError =>
        _snapshotFailure is { } failure && Now - failure.FirstFailedAt > SnapshotGracePeriod ? failure.Cause : null;

    /// <inheritdoc cref="UploadCore.BehindSince"/>
    public TimeSpan? BehindSince => WithLockedCore(static core => core.BehindSince);

    /// <inheritdoc cref="UploadCore.RestorableIndex"/>
    public ulong RestorableIndex => WithLockedCore(static core => core.RestorableIndex);

    private TimeSpan Now => _groupBackup.Context.Now;

    private bool HasSnapshot => _lastSnapshot.Time != 0;

    private NodeBackup NodeBackup => _groupBackup.NodeBackup;

    /// <summary>Whether the member still runs with the uploaded Raft log, and has its state in memory. Read only on the loop.</summary>
    private bool IsHistoryCurrent =>
        _groupBackup.Raft == _raft && _historyGate.Claim.Id == History.Id && _raft is { State: RaftState.Running, IsUnloaded: false };

    /// <summary>Copies entries that are being committed. Returns false if they are certainly no writes. Called on the loop.</summary>
    public bool Capture(ulong firstIndex, ulong lastIndex)
    {
        bool mustWake, isBehind;
        long changedBytes;
        lock (_lock)
        {
            if (_isClosed)
                return true;
            var previousState = (_core.NextDeadline, _core.IsLinked);
            _core.BufferEntries(_groupBackup.Components.Log, firstIndex, lastIndex, Now, _groupBackup.UnixTimeMs);
            EnforceBudget();
            mustWake = previousState != (_core.NextDeadline, _core.IsLinked);
            changedBytes = _core.BytesSinceSnapshot;
            isBehind = _core.BehindSince is not null;
        }

        // An open snapshot retains the values that later writes replace. Abandon it before a slow store doubles the memory use.
        if (_snapshot is { } snapshot)
        {
            var retainedBytes = Math.Min(changedBytes, _groupBackup.Components.Machine.BuiltIn?.StateBytes ?? changedBytes);
            if (retainedBytes > _groupBackup.Context.NodeContext.Memory.MaxRetainedLogBytes)
                snapshot.Release();
        }

        if (mustWake)
            _wakeSignal.Set();
        return isBehind;
    }

    /// <summary>Uploads a new snapshot, even if the log has not grown.</summary>
    public void RequestSnapshot()
    {
        _isSnapshotRequested = true;
        _wakeSignal.Set();
    }

    /// <inheritdoc cref="UploadCore.SkipInterval"/>
    public void SkipInterval()
    {
        WithLockedCore(static core => core.SkipInterval());
        _wakeSignal.Set();
    }

    /// <inheritdoc cref="UploadCore.UploadIdleEntries"/>
    public void UploadIdleEntries()
    {
        WithLockedCore(static core => core.UploadIdleEntries());
        _wakeSignal.Set();
    }

    /// <summary>Stops capturing entries. The uploader exits when the store has all captured writes.</summary>
    public void Close()
    {
        _isClosed = true;
        _wakeSignal.Set();
    }

    /// <summary>Makes the uploader exit after its current request, even if writes remain.</summary>
    public void Cancel()
    {
        _isCanceled = true;
        Close();
    }

    private async Task RunAsync()
    {
        using var stopSource = CancellationTokenSource.CreateLinkedTokenSource(_groupBackup.StopToken);
        var backgroundTasks = new TaskSet(_groupBackup.Context.Scheduler);
        try
        {
            var (epoch, record) = await OpenAsync(stopSource.Token).ConfigureAwait(false);
            backgroundTasks.Start(() => _groupBackup.RunUntilStoppedAsync(() => MaintainAsync(epoch, stopSource.Token)));
            if (record.AwaitsCommit || History.ActiveHold is { State: HoldState.Uncommitted })
                backgroundTasks.Start(() => _groupBackup.RunUntilStoppedAsync(() => CommitRestoreAsync(record, stopSource.Token)));
            await UploadAsync(epoch, backgroundTasks, stopSource.Token).ConfigureAwait(false);

            // After a graceful stop, no later restore may discard the uploaded writes.
            if (record.AwaitsCommit && _groupBackup.IsStopping && HasSnapshot)
                await NodeBackup.Committer.CommitAsync(_reader, record, stopSource.Token).ConfigureAwait(false);

            // The next leader may lack these entries. Its snapshot then follows a gap, which a restore must know to be empty.
            if (!_isCanceled && WithLockedCore(static core => core.IdleRange) is { } idleRange)
                await RecordIdleAsync(epoch, idleRange, stopSource.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is OperationCanceledException || (error is BackupException && _isClosed))
        {
            // The group has stopped, or the error has been logged and the remaining writes are left to the next leader.
        }
        catch (Exception error)
        {
            // The group starts another uploader after this one has exited, so the delay prevents a busy loop.
            ReportAndShouldRetry(new BackupException(BackupProblem.Mismatch, $"the upload has failed with {error.GetType().Name}", error));
            await _reader.Client.DelayAsync(RetryDelay, stopSource.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        }

        _isClosed = true;
        stopSource.Cancel();
        await backgroundTasks.WhenEmptyAsync().ConfigureAwait(false);
        lock (_lock)
        {
            NodeBackup.AddBufferedBytes(-_budgetedBytes);
            _budgetedBytes = 0;
        }

        await _groupBackup.Context.Loop.PostAsync(() => _groupBackup.OnUploaderExited(this)).ConfigureAwait(false);
    }

    private async Task RecordIdleAsync(EpochName epoch, (ulong First, ulong Last) range, CancellationToken stopToken)
    {
        try
        {
            var client = _reader.Client.UnencryptedClient with { ShouldRetry = null };
            await client.WriteAsync(BackupNames.GetIdleName(epoch, range), body: default, stopToken).ConfigureAwait(false);
        }
        catch (BackupException error)
        {
            _groupBackup.LogFailure(error); // without the record, a restore only refuses more times
        }
    }

    private async Task CommitRestoreAsync(EpochRecord record, CancellationToken stopToken)
    {
        await NodeBackup.Committer.RunAsync(_groupBackup, new(_reader.Client with { ShouldRetry = null }), record, () => HasSnapshot, stopToken).ConfigureAwait(false);
        await _groupBackup.Context.Loop.PostAsync(() => _groupBackup.CommittedHistoryId = History.Id).ConfigureAwait(false);
    }

    private async Task<BackupEpoch> OpenAsync(CancellationToken stopToken)
    {
        for (var delay = FirstRetryDelay; ; delay = TimeMath.Min(2 * delay, RetryDelay))
        {
            try
            {
                var (backupIndex, epoch) = await new EpochWriter(_groupBackup, _reader).ClaimAsync(History, stopToken).ConfigureAwait(false);
                await ResumeAsync(backupIndex, epoch.Name, stopToken).ConfigureAwait(false);
                _error = null;
                return epoch;
            }
            catch (BackupException error)
            {
                // The store records the id of the cluster that owns it. The nodes of a new cluster may still be exchanging their cluster
                // ids, so the first three failures are not reported.
                var retriesSilently = delay <= 4 * FirstRetryDelay && !_isCanceled;
                if (!retriesSilently && !ReportAndShouldRetry(error))
                    throw;
            }

            await _reader.Client.DelayAsync(delay, stopToken).ConfigureAwait(false);
        }
    }

    /// <summary>
    /// Continues after the epoch's latest snapshot. Reading the manifest fails with a wrong or missing key, so one misconfigured replica
    /// cannot add objects that the other replicas could not read, or that are not encrypted.
    /// </summary>
    private async Task ResumeAsync(BackupIndex backupIndex, EpochName epoch, CancellationToken stopToken)
    {
        // Each early return leaves the buffer unlinked, which forces a new snapshot.
        if (await _reader.FindEpochEndAsync(backupIndex, epoch, stopToken).ConfigureAwait(false) is not var (snapshot, storedLog))
            return;
        var (_, body) = await _reader.Client.ReadAsync(snapshot.ManifestName, stopToken).ConfigureAwait(false);
        if (body is null || SnapshotManifest.Decode(body.Bytes.Span) is not { } manifest)
            return;
        if (!await VerifyLastEntryAsync(_reader.Client, snapshot, storedLog, stopToken).ConfigureAwait(false))
            return;

        var mustReplaceSnapshot = !body.UsesCurrentKey || snapshot == _groupBackup.DamagedSnapshot;
        _lastSnapshot = (snapshot.Time, mustReplaceSnapshot ? null : manifest.Layout);
        await RunOnLoopAsync(() => WithLockedCore(core => core.Resume(snapshot, manifest.TotalBytes, storedLog, _groupBackup.Components.Log, Now)))
            .ConfigureAwait(false);
    }

    private async Task UploadAsync(EpochName epoch, TaskSet backgroundTasks, CancellationToken stopToken)
    {
        while (!_isCanceled)
        {
            // After Close, the loop only drains the buffer, and takes a snapshot only to cover a gap.
            var isDraining = _isClosed;
            if (isDraining && WithLockedCore(static core => core is { BehindSince: null, HasWantedEntries: false }))
                return; // the store has all captured writes
            if (_snapshot is null && WithLockedCore(core => !core.IsLinked || (!isDraining && IsSnapshotDue(core))))
                await RunBetweenCommitsAsync(() => BeginSnapshot(epoch, backgroundTasks, stopToken), stopToken).ConfigureAwait(false);
            var dueEntries = WithLockedCore(core => core.BeginUpload(Now, isDraining)); // null if nothing is due
            if (dueEntries is var (name, body))
            {
                await _reader.Client.WriteAsync(name.Format(epoch), body, stopToken).ConfigureAwait(false);
                OnUploaded(static core => core.EndUpload());
                continue;
            }

            var deadline = WithLockedCore(static core => core.NextDeadline);
            var timeout = deadline == TimeSpan.MaxValue ? Timeout.InfiniteTimeSpan : TimeMath.Max(deadline - Now, TimeSpan.Zero);
            await _wakeSignal.WaitAsync(timeout, stopToken).ConfigureAwait(false);
        }
    }

    private bool IsSnapshotDue(UploadCore core)
    {
        if (_isSnapshotRequested || core.IsLogCostlierThanSnapshot || _lastSnapshot.Layout is null || _snapshotFailure is not null)
            return true;

        // Retention can delete only what precedes a snapshot, so a group with few writes also needs a snapshot from time to time.
        const int SnapshotsPerRetentionPeriod = 4;
        var maxAgeMs = NodeBackup.Settings.Retention.TotalMilliseconds / SnapshotsPerRetentionPeriod;
        var ageMs = core.GetTimestamp(Now, _groupBackup.UnixTimeMs) - _lastSnapshot.Time; // negative if a wrong clock has dated the snapshot
        return core.HasLogAfterSnapshot && (_lastSnapshot.Layout != _groupBackup.Layout || ageMs > maxAgeMs || ageMs < -BackupClock.ToleranceMs);
    }

    private void BeginSnapshot(EpochName epoch, TaskSet backgroundTasks, CancellationToken stopToken)
    {
        _isSnapshotRequested = false;
        var commitPosition = _raft.Committed;
        var config = _raft.CommittedConfigEntry?.Entry;

        // This leader can vouch for the part of a gap that its log has.
        var (log, lastIndex) = (_groupBackup.Components.Log, commitPosition.Index.Value);
        var firstIndex = log.Available.Start.Value + 1;
        var followsGap = WithLockedCore(static core => core is { IsLinked: false, RestorableIndex: > 0 });
        if (followsGap && firstIndex <= lastIndex && UploadCore.HasNoWrites(log, _groupBackup.Components.Machine, firstIndex, lastIndex))
            backgroundTasks.Start(() => _groupBackup.RunUntilStoppedAsync(() => RecordIdleAsync(epoch, (firstIndex, lastIndex), _groupBackup.StopToken)));

        // The manifest records where the backup ended before this snapshot, so that a reader can detect lost log entries.
        var (previousRestorableIndex, time) =
            WithLockedCore(core => (core.RestorableIndex, core.BeginSnapshot(commitPosition.Index.Value, Now, _groupBackup.UnixTimeMs)));
        var manifest = new SnapshotManifest(
            commitPosition.Term, FeatureLevel: config?.Level ?? 1, IsSealed: config?.IsSealed ?? false,
            ContainsLogEntries: _groupBackup.Components.Sync?.SnapshotStore is null, _groupBackup.Layout, previousRestorableIndex);
        var name = new SnapshotName(epoch, commitPosition.Index.Value, time, Nonce: _groupBackup.Context.Random.NextUInt64());
        var upload = new SnapshotUpload(_groupBackup, name, manifest, () => IsHistoryCurrent);
        _snapshot = upload;
        backgroundTasks.Start(() => _groupBackup.RunUntilStoppedAsync(() => UploadSnapshotAsync(upload, stopToken)));
    }

    private async Task UploadSnapshotAsync(SnapshotUpload upload, CancellationToken stopToken)
    {
        try
        {
            var client = _reader.Client with { ShouldRetry = ReportSnapshotFailureAndShouldRetry };
            var manifest = await upload.RunAsync(client, () => WithLockedCore(core => core.IsLogPending(upload.Name.Index)), stopToken).ConfigureAwait(false);
            _snapshotFailure = null;
            _lastSnapshot = (upload.Name.Time, manifest.Layout);
            OnUploaded(core => core.CompleteSnapshot(upload.Name.Index, manifest.TotalBytes));
        }
        catch (BackupException error)
        {
            if (ReportSnapshotFailureAndShouldRetry(error))
                await _reader.Client.DelayAsync(RetryDelay, stopToken).ConfigureAwait(false);
            else
                Cancel();
        }
        finally
        {
            _snapshot = null;
            _wakeSignal.Set();
        }
    }

    private void OnUploaded(Action<UploadCore> updateCore)
    {
        WithLockedCore(updateCore);
        if (WithLockedCore(static core => core.IsLinked))
            _error = null;
        _groupBackup.LastUploadTime = NodeBackup.UnixTimeMs;
    }

    /// <summary>Logs a failure, and returns whether to retry. A former leader stops retrying if a successor can upload its writes.</summary>
    private bool ReportAndShouldRetry(BackupException error)
    {
        _error = error;
        _groupBackup.LogFailure(error);
        if (_isCanceled)
            return false;
        var hasSuccessor = _isClosed && _groupBackup.HasLeader;
        return !hasSuccessor || (_groupBackup.IsStopping && error.IsTransient); // in a shutdown, the successor may be stopping too
    }

    private bool ReportSnapshotFailureAndShouldRetry(BackupException error)
    {
        _snapshotFailure = new SnapshotFailure(error, _snapshotFailure?.FirstFailedAt ?? Now);
        return ReportAndShouldRetry(error);
    }

    /// <summary>Runs an action on the group's event loop. Throws to stop the uploader if the member no longer has the uploaded history.</summary>
    private async Task RunOnLoopAsync(Action action)
    {
        var hasRun = await _groupBackup.Context.Loop.InvokeAsync(() =>
        {
            if (IsHistoryCurrent)
                action();
            return IsHistoryCurrent;
        }).ConfigureAwait(false);
        if (!hasRun)
            throw new OperationCanceledException();
    }

    /// <summary>Like <see cref="RunOnLoopAsync"/>, but waits while a commit is partly applied, because the state may then have a part of a call.</summary>
    private async Task RunBetweenCommitsAsync(Action action, CancellationToken stopToken)
    {
        Completion? deferred = null;
        await RunOnLoopAsync(() =>
        {
            if (_raft.StartedCommit is null)
            {
                action();
                return;
            }

            var completion = deferred = new Completion(_groupBackup.Context.Scheduler);
            _raft.RunAfterBacklog(() =>
            {
                if (IsHistoryCurrent && !stopToken.IsCancellationRequested)
                    action();
                completion.TrySetResult();
            });
        }).ConfigureAwait(false);
        if (deferred is not null)
            await deferred.WaitAsync(stopToken).ConfigureAwait(false);
    }

    private T WithLockedCore<T>(Func<UploadCore, T> read)
    {
        lock (_lock)
            return read(_core);
    }

    private void WithLockedCore(Action<UploadCore> change)
    {
        lock (_lock)
        {
            change(_core);
            EnforceBudget();
        }
    }

    // Charges the buffer's growth to the node's memory budget. If the node exceeds the budget and this group exceeds its reserved share,
    // the buffer is dropped, and a second iteration returns the freed bytes to the budget.
    private void EnforceBudget()
    {
        while (_core.BufferedBytes != _budgetedBytes)
        {
            var growth = _core.BufferedBytes - _budgetedBytes;
            _budgetedBytes += growth;
            var nodeBufferedBytes = NodeBackup.AddBufferedBytes(growth);
            if (nodeBufferedBytes > NodeBackup.MaxBufferedBytes
                && growth > 0 && _core.BufferedBytes > _groupBackup.NodeBackup.Settings.Limits.ReservedBytesPerGroup)
                _core.DropBufferedEntries(Now);
        }
    }

    private sealed record SnapshotFailure(BackupException Cause, TimeSpan FirstFailedAt);
}
