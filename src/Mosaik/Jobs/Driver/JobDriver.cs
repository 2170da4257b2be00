using System.IO.Hashing;
using Microsoft.Extensions.Logging;
using Mosaik.Codecs.Json;
using Mosaik.Groups;
using Mosaik.Groups.Protocol;
using Mosaik.Groups.Protocol.Histories;
using Mosaik.Jobs.Protocol;
using Mosaik.Primitives;
using Mosaik.Services.Driver.Sessions;

namespace Mosaik.Jobs.Driver;

/// <summary>Runs one work queue on this node. Owns this process's client session and the local replica of the queue's state.</summary>
/// <remarks>
/// <para>The queue is a Raft state machine (<see cref="WorkQueue"/>). <c>Group</c> is its Raft group, whereas <c>replica.Groups</c> are its
/// consumer groups.</para>
/// <para>The session (<see cref="JobSessionCore"/>) is this process's protocol logic, without I/O. It batches requests into commands. A
/// command can hold new jobs, job results (<c>Settlements</c>), administrative requests and a renewal of the process's lease.</para>
/// <para>The base class runs a loop that calls <see cref="Advance"/> for timers and <see cref="SendAsync"/> for the next command. Applying a
/// command can assign jobs to local workers, and <see cref="RunEffects"/> then starts their handlers.</para>
/// <para>Commands have an old and a new format, feature levels 1 and 2. Administrative requests are <c>Operations</c> in the old format, and
/// <c>Extension.Controls</c> in the new one.</para>
/// </remarks>
internal sealed partial class JobDriver : SessionDriver<JobCommand, Unit>, IAsyncDisposable
{
    // The interval at which the loop checks new calls for timeouts and updates the metrics.
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    private static readonly TimeSpan StopTimeout = TimeSpan.FromSeconds(5);

    private readonly JobSessionCore _session;
    private bool _isDisposing;
    private TimeSpan _nextCheckAt;

    public JobDriver(NetworkGroups groups, QueueIdentity identity, WorkQueueOptions options, GroupOptions group, ILogger logger)
        : base(groups.Context)
    {
        (Identity, Options, Logger) = (identity, options, logger);
        Telemetry = new JobTelemetry(Context, Name);
        var admission = new AdmissionSettings(options.MaxBytes, (long)options.DeduplicationWindow.TotalMilliseconds, [.. options.ConsumerGroups]);
        var id = $" ({Context.LocalId:S})"; // distinguishes replicas with the same host name
        var node = JobText.Truncate(Context.LocalName, JobLimits.MaxNameLength - id.Length) + id;
        _session = new JobSessionCore(Context.Random.NextUInt64(), new SessionSettings(node, options.Lease, options.WriteTimeout, admission));
        Schedules = new JobScheduler(this);
        Start(groups.Join(identity.Key, new WorkQueue(this), group));
        _findingsRegistration = Context.Discovery.Driver.Node.Findings.Register(GetFindings);
    }

    public QueueIdentity Identity { get; }

    public string Name => Identity.Name;

    public WorkQueueOptions Options { get; }

    /// <summary>Converts payloads to JSON for display to operators.</summary>
    public required JsonTranscoder PayloadFormatter { get; init; }

    public ILogger Logger { get; }

    public JobTelemetry Telemetry { get; }

    public JobScheduler Schedules { get; }

    public long QuorumUnixTimeMs => Group.Time.QuorumTimeMs;

    protected override TimeSpan NextBatchAt => _session.NextCommandAt;

    /// <summary>Reads the local replica under the lock. The result must not reference mutable parts of the replica.</summary>
    public T Read<T>(Func<QueueReplicaCore, T> read)
    {
        lock (SyncRoot)
            return read(_session.Replica);
    }

    public WorkQueueStatistics GetStatistics() => Read(replica => new WorkQueueStatistics
    {
        Bytes = replica.Bytes,
        MaxBytes = Options.MaxBytes,
        IsPaused = replica.IsPaused && replica.Groups.All(static group => group.Policy.IsPaused),
        ConcurrencyLimit = replica.ConcurrencyLimit > 0 ? replica.ConcurrencyLimit : null,
        ConsumerGroups = JobReports.GetStatistics(replica, QuorumUnixTimeMs, Options.MaxBytes),
    });

    /// <summary>Stops the workers, which return their unfinished jobs to the queue, and leaves the Raft group.</summary>
    public async ValueTask DisposeAsync()
    {
        _findingsRegistration.Dispose();
        JobWorker[] workers;
        lock (SyncRoot)
        {
            _isDisposing = true;
            workers = [.. _session.Workers.Cast<JobWorker>()];
        }

        foreach (var worker in workers)
            Stop(worker, DefaultDrainTimeout);

        // A handler that ignores its cancellation must not prevent the shutdown. Its job runs again when the lease expires.
        await Task.WhenAll(workers.Select(static worker => worker.Stopped.WaitAsync().AsTask()).Append(WhenIdleAsync()))
            .WaitAsync(StopTimeout, Context.TimeProvider).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Group.DisposeAsync().ConfigureAwait(false);
        await Completion.ConfigureAwait(false);
    }

    protected override TimeSpan Advance()
    {
        if (Context.Now >= _nextCheckAt)
        {
            // Align the checks of all queues in time, so that they can share one evaluation of the node's readiness.
            _nextCheckAt = TimeMath.RoundDown(Context.Now + CheckInterval, CheckInterval);
            if (Telemetry.HasGaugeListener)
                Telemetry.Record(GetStatistics());
        }

        var wakeAt = TimeMath.Min(_nextCheckAt, Schedules.Advance());

        // Workers take jobs only while the node's other components are usable.
        var isReady = CheckWorkerReadiness(); // null if this node has no workers
        lock (SyncRoot)
        {
            _session.SetSoleMember(IsSoleMember);
            _session.StartTime ??= QuorumUnixTimeMs;
            (_session.IsLevelTwoActive, _session.KeepsUnsubscribedJobs) = (IsLevelTwoActive, KeepsUnsubscribedJobs);
            if (Context.Policy.ApplicationTime is not null)
                _session.ObserveTime(QuorumUnixTimeMs); // ApplicationTime is a test clock, whose jumps can make delayed jobs due
            _session.IsSuspended = isReady is null or false;
            var nextDeadline = _session.Advance(Context.Now, Group.IsLeader, Group.TimeoutsStartAt);
            RunEffects();
            RequestFeatureLevelForWorkers();
            ReportRefusal(_session.RivalApplication);
            if (isReady is false)
                wakeAt = TimeMath.Min(wakeAt, Context.Now + ReadinessPollInterval);
            return TimeMath.Min(nextDeadline, wakeAt);
        }
    }

    protected override async ValueTask SendAsync()
    {
        JobCommand command;
        bool wouldDropJobs;
        lock (SyncRoot)
        {
            command = _session.TakeCommand(Context.Now);
            wouldDropJobs = _session.Replica.WouldDropJobs(command, QuorumUnixTimeMs);
        }

        if (wouldDropJobs)
            command = await KeepOrRefuseUnsubscribedJobsAsync(command).ConfigureAwait(false);
        foreach (var expiration in command.Expirations) // processes whose lease has run out; their jobs are delivered again
            LogExpiration(expiration.Session);
        var isApplied = false;
        try
        {
            await Group.ExecuteAsync(command, RetryUntilAppliedOptions).ConfigureAwait(false);
            isApplied = true;
            await RepairDroppedJobsAsync().ConfigureAwait(false);
        }
        catch (GroupOfflineException error) when (error.Reason == OfflineReason.UpgradePending && (command.Extension is not null || isApplied))
        {
            // A recovery, or a restore by an earlier release, has returned the queue to a lower feature level. The command has no reply,
            // so its requests fail, and the next command has the format of the restored level.
        }

        lock (SyncRoot)
            _session.OnExecuted(Context.Now);
    }

    // Called before a retry, to leave out the requests that have timed out or were canceled.
    protected override JobCommand[] RebuildBatch() => [Read(_ => _session.RebuildCommand())];

    protected override void OnClosed()
    {
        _session.Close();
        ReportRefusal(rival: null);
        RunEffects();
        foreach (var waiter in _waiters.Values)
            waiter.TrySetException(CreateClosedException());
        Telemetry.Record(new WorkQueueStatistics());
    }

    /// <summary>
    /// Performs the actions that the session has requested. The caller holds the lock, so application code is scheduled rather than called
    /// directly.
    /// </summary>
    private void RunEffects()
    {
        var effects = _session.Effects;
        foreach (var attempt in effects.SettledAttempts)
            (attempt.Execution as JobExecution)?.SettlementCompletion?.TrySetResult(attempt.IsSettlementAccepted == true);
        foreach (var attempt in effects.AttemptsToStart)
            attempt.Execution = JobExecution.Start(this, attempt);
        foreach (var attempt in effects.AttemptsToCancel)
            (attempt.Execution as JobExecution)?.Cancel();
        foreach (var call in effects.CompletedRequests.Cast<Call>())
            call.Done.TrySetResult();
        foreach (var worker in effects.StoppedWorkers.Cast<JobWorker>())
            worker.Stopped.TrySetResult();
        effects.Clear();
    }

    private void LogExpiration(ulong session)
    {
        var (node, jobs) = Read(replica =>
        {
            var process = replica.FindProcess(session);
            return (process?.Heartbeat.Node, process?.RunningJobs.Values.ToArray() ?? []);
        });
        if (node is null || jobs.Length == 0 || (IsSoleMember && Context.Policy.IsDevelopment)) // a single development node is routinely killed by the debugger
            return;
        var atCrashLimit = jobs.Count(static assignment => assignment.Job.History is { } history && history.CrashCount + 1 >= assignment.MaxCrashes);
        JobsLog.LeaseExpired(Logger, Name, SettingText.Visible(node), jobs.Length, atCrashLimit);
    }

    private void InstallReplica(QueueReplicaCore replica)
    {
        lock (SyncRoot)
        {
            _session.InstallReplica(replica, Context.Now);
            NotifyRepairWaiters();

            // The waiters are callers that await a job's result, which requires level 2. A replica at level 1 must therefore have been
            // reset. It lacks their jobs, which NotifyWaiters would wrongly report as finished.
            if (replica.FeatureLevel > 1)
                NotifyWaiters([.. _waiters.Keys]);
        }

        Wake();
    }

    /// <summary>The queue's state machine. Its class name appears in status reports.</summary>
    [WireName(QueueType.MachineName)]
    private sealed class WorkQueue(JobDriver driver)
        : IStateMachine<JobCommand, Unit, Unit>, ISnapshotable, IResettable, IBuiltInMachine<JobCommand>, IFeatureLevels<JobCommand>
    {
        public UniqueId Signature => driver.Identity.Signature;

        public int MaxFeatureLevel => JobLimits.MaxFeatureLevel;

        public int BaselineFeatureLevel => JobLimits.BaselineFeatureLevel;

        public long? StateBytes => driver.Read(static replica => replica.Bytes);

        public IStateSync StateSync => QueueType.Instance.Sync;

        public IDatumCodec<JobCommand> CommandCodec => JobCommandCodec.Instance;

        public List<SharedValue> CopiedValues { get; } = []; // job bodies that the log can reference instead of copying

        public int GetFeatureLevel(ReadOnlySpan<byte> command, IDatumCodec<JobCommand> codec) => JobCommandCodec.GetFeatureLevel(command);

        public bool TryUnload() => driver.Read(static replica => replica.TryUnload()); // frees memory for an incoming snapshot

        public void Apply(JobCommand command, in ApplyContext context)
        {
            foreach (var job in command.Jobs)
                CopiedValues.Add(job.Body);
            var replica = driver._session.Replica;
            var (loggedCount, droppedCount) = (replica.UnsubscribedTypes.Count, replica.DroppedJobs.Count);
            lock (driver.SyncRoot)
            {
                driver._session.Apply(command, context.Time.ToUnixTimeMilliseconds(), driver.Context.Now);
                driver.NotifyWaiters(driver._session.Replica.FinishedIds);
                driver.NotifyRepairWaiters();
            }

            for (var i = loggedCount; i < replica.UnsubscribedTypes.Count; i++)
            {
                if (replica.DroppedJobs.Count > droppedCount)
                    JobsLog.TypeDropped(driver.Logger, driver.Name, SettingText.Visible(replica.UnsubscribedTypes[i]));
                else
                    JobsLog.TypeUnsubscribed(driver.Logger, driver.Name, SettingText.Visible(replica.UnsubscribedTypes[i]));
            }

            driver.Wake();
        }

        // Whether a command stores no application data. After a split brain, a log that has only such commands is the one to discard.
        // They occur even in an unused queue, because workers renew their leases and register their schedules.
        public bool IsHousekeeping(ReadOnlySpan<byte> command) => CommandCodec.TryDecode(command, out var decoded) && decoded.Jobs is []
            && Array.TrueForAll(decoded.Extension?.Controls ?? [], static control => control
                is { Verb: ControlVerb.Barrier } // a no-op
                or { Batch.Jobs: [] } // an empty batch from an outbox
                or { Schedule: { RunAt: 0, Value: { Job: null, IsPaused: false, PendingTriggerCount: 0 } } }); // only registers a schedule

        // After a restore from a backup, advances the queue's counters past the numbers that the discarded log entries may have used.
        public RestoreRule RestoreRule => new(skip => driver._session.Replica.SkipNumbers(skip));

        public Unit Query(Unit query) => query;

        // Whether a command is too unimportant to trigger a backup upload. Such commands also occur while the application is idle.
        public bool IsKeepAlive(ReadOnlySpan<byte> command, IDatumCodec<JobCommand> codec) => codec.TryDecode(command, out var decoded)
            && decoded is { Settlements: [], Jobs: [], Operations: [], Extension: null or { Subscriptions: null } }
            && Array.TrueForAll(decoded.Extension?.Controls ?? [], static control => control.Verb == ControlVerb.Barrier);

        // No lock is needed: this method runs on the group's loop, which is the only writer of the replica.
        public IEnumerable<ReadOnlyMemory<byte>> Save() => driver._session.Replica.Save();

        public IEnumerable<int> HashState(XxHash3 hash) => driver._session.Replica.HashState(hash);

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => Consume(new(pieces));

        // Like Load, but frees each piece of the snapshot once it is read.
        public void Consume(Queue<ReadOnlyMemory<byte>> pieces) => driver.InstallReplica(new QueueReplicaCore().Load(pieces));

        public void Reset()
        {
            lock (driver.SyncRoot)
                driver._session.OnHistoryDiscarded();
            driver.InstallReplica(new QueueReplicaCore());
        }
    }
}
