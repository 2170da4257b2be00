using Microsoft.Extensions.Logging;
using Mosaik.Codecs.Json;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Jobs.Protocol;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Jobs.Driver;

/// <summary>Owns the session and the replica of one work queue on this node.</summary>
/// <remarks>
/// Callers, the group's loop and the driver's loop share one lock. The driver's loop never waits for a group call, so that it notices a
/// lost lease in time.
/// </remarks>
internal sealed partial class JobDriver : IAsyncDisposable
{
    private static readonly CallOptions UntilApplied = new() { Retry = RetryPolicy.Idempotent, Timeout = Timeout.InfiniteTimeSpan };

    // The loop reads the leadership and records the gauges at this interval.
    private static readonly TimeSpan CheckInterval = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private readonly JobSessionCore _session;
    private readonly Signal _signal;
    private readonly CancellationTokenSource _stop = new();
    private readonly Task _loop, _watch;
    private Task _sending = Task.CompletedTask;
    private bool _isSending, _isDisposing;
    private Exception? _closeReason;
    private TimeSpan _checkAt;

    public JobDriver(NetworkGroups groups, QueueIdentity identity, WorkQueueOptions options, GroupOptions group, ILogger logger)
    {
        (Context, Identity, Options, Logger) = (groups.Context, identity, options, logger);
        Telemetry = new JobTelemetry(Context, Name);
        var admission = new Admission(options.MaxBytes, (long)options.DeduplicationWindow.TotalMilliseconds, [.. options.ConsumerGroups]);
        var id = $" ({Context.LocalId:S})"; // replicas on one host have the same name
        var node = JobText.Shorten(Context.LocalName, JobLimits.NameLength - id.Length) + id;
        _session = new JobSessionCore(Context.Random.NextUInt64(), new SessionSettings(node, options.Lease, options.WriteTimeout, admission));
        _signal = new Signal(Context.Scheduler, Context.TimeProvider);
        Group = groups.Join(identity.Key, new WorkQueue(this), group);
        _loop = Context.Scheduler.Start(RunAsync);
        _watch = Context.Scheduler.Start(WatchAsync);
    }

    public GroupsContext Context { get; }

    public QueueIdentity Identity { get; }

    public string Name => Identity.Name;

    public WorkQueueOptions Options { get; }

    /// <summary>Shows payloads to operators.</summary>
    public required JsonForm PayloadForm { get; init; }

    public ILogger Logger { get; }

    public JobTelemetry Telemetry { get; }

    public Group<JobCommand, Unit, Unit> Group { get; }

    public bool IsClosed => Volatile.Read(ref _closeReason) is not null;

    public long WallTime => Context.TimeProvider.GetUtcNow().ToUnixTimeMilliseconds();

    /// <summary>Reads the local replica. The result must not refer to its mutable parts.</summary>
    public T Read<T>(Func<JobTableCore, T> read)
    {
        lock (_lock)
            return read(_session.Table);
    }

    public WorkQueueStatistics GetStatistics() =>
        Read(table => new WorkQueueStatistics { Bytes = table.Bytes, MaxBytes = Options.MaxBytes, ConsumerGroups = JobReports.Statistics(table, WallTime) });

    /// <summary>Stops the workers, which return their jobs, and leaves the group.</summary>
    public async ValueTask DisposeAsync()
    {
        JobWorker[] workers;
        lock (_lock)
            (_isDisposing, workers) = (true, [.. _session.Workers.Cast<JobWorker>()]);
        foreach (var worker in workers)
            Stop(worker);

        // A handler that ignores its cancellation must not prevent the shutdown. Its job runs again when the lease expires.
        await Task.WhenAll(workers.Select(static worker => worker.Stopped.WaitAsync().AsTask()).Append(WhenIdleAsync()))
            .WaitAsync(TimeSpan.FromSeconds(5), Context.TimeProvider).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        await Group.DisposeAsync().ConfigureAwait(false);
        await _watch.ConfigureAwait(false);
        await _loop.ConfigureAwait(false);
        _stop.Dispose();
    }

    private async Task WatchAsync()
    {
        Exception? failure = null;
        try
        {
            await Group.Completion.ConfigureAwait(false);
        }
        catch (MosaikException error)
        {
            failure = error;
        }

        Close(failure);
        _stop.Cancel();
    }

    private void Close(Exception? failure)
    {
        lock (_lock)
            _closeReason ??= failure ?? Disposed();
        _signal.Set();
    }

    private ObjectDisposedException Disposed() => new($"Work queue \"{Name}\"", "The work queue was disposed, or its node has stopped.");

    private async Task RunAsync()
    {
        while (Step() is var (wait, sends))
        {
            if (sends)
                _sending = SendAsync();
            if (Context.Now >= _checkAt)
            {
                _checkAt = Context.Now + CheckInterval;
                if (Telemetry.HasGaugeListener)
                    Telemetry.Record(GetStatistics());
            }

            await _signal.WaitAsync(wait).ConfigureAwait(false);
        }

        Telemetry.Record(new WorkQueueStatistics());
        await _sending.ConfigureAwait(false);
    }

    /// <summary>Returns how long to wait and whether to send a command, or null if the group has stopped.</summary>
    private (TimeSpan Wait, bool Sends)? Step()
    {
        lock (_lock)
        {
            var now = Context.Now;
            Advance(now);
            if (_closeReason is not null)
                return null;
            var command = _isSending ? TimeSpan.MaxValue : _session.NextCommand;
            var sends = command <= now;
            _isSending |= sends;
            var next = Math.Min(_session.NextDeadline.Ticks, sends ? long.MaxValue : command.Ticks);
            return (TimeSpan.FromTicks(Math.Clamp(next, now.Ticks, (now + CheckInterval).Ticks)) - now, sends);
        }
    }

    /// <summary>Runs under the lock, so it only schedules the application's code.</summary>
    private void Advance(TimeSpan now)
    {
        _session.Postpone(Group.Loop.TimeoutsStartAt);
        if (_closeReason is null)
            _session.Advance(now, Group.IsLeader);
        else
            _session.Close();
        var effects = _session.Effects;
        foreach (var attempt in effects.Settled)
            (attempt.Execution as JobExecution)?.Settled?.TrySetResult(attempt.IsAccepted == true);
        foreach (var attempt in effects.Started)
            attempt.Execution = JobExecution.Start(this, attempt);
        foreach (var attempt in effects.Canceled)
            (attempt.Execution as JobExecution)?.Cancel();
        foreach (var call in effects.Answered.Cast<Call>())
            call.Done.TrySetResult();
        foreach (var worker in effects.Stopped.Cast<JobWorker>())
            worker.Stopped.TrySetResult();
        effects.Clear();
    }

    private async Task SendAsync()
    {
        try
        {
            if (!Group.IsOnline)
                await Group.When.Online().WaitAsync(_stop.Token).ConfigureAwait(false);
            JobCommand command;
            lock (_lock)
                command = _session.TakeCommand(Context.Now);
            foreach (var expiration in command.Expirations)
                LogExpiration(expiration.Session);
            await Group.ExecuteAsync(command, UntilApplied, _stop.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is MosaikException or OperationCanceledException or ObjectDisposedException)
        {
            // The call is retried until this node has left the group or has diverged from it.
            Close(error is MosaikException and not GroupTerminatedException ? error : Group.Failure);
            return;
        }

        lock (_lock)
        {
            _session.OnExecuted(Context.Now);
            _isSending = false;
        }

        _signal.Set();
    }

    private void LogExpiration(ulong session)
    {
        var (node, jobs) = Read(table => (table.FindHolder(session)?.Presence.Node, table.FindHolder(session)?.Running.Values.ToArray() ?? []));
        if (node is not null && jobs.Length > 0)
            JobsLog.LeaseExpired(Logger, Name, SettingText.Visible(node), jobs.Length, jobs.Count(static held => held.Job.History?.Crashes + 1 >= held.MaxCrashes));
    }

    private void Install(JobTableCore table)
    {
        lock (_lock)
            _session.Install(table, Context.Now);
        _signal.Set();
    }

    /// <summary>The state machine. Status reports show its name.</summary>
    [WireName(QueueType.MachineName)]
    private sealed class WorkQueue(JobDriver driver)
        : IStateMachine<JobCommand, Unit, Unit>, ISnapshotable, IResettable, IHousekeeping, ILargeState, IFeatureLevels<JobCommand>
    {
        public UniqueId Signature => driver.Identity.Signature;

        public int MaxFeatureLevel => 1;

        public IStateSync StateSync => QueueType.Instance.Sync;

        public IDatumCodec<JobCommand> CommandCodec => JobCommandCodec.Instance;

        public List<ReadOnlyMemory<byte>> CopiedValues { get; } = [];

        public bool TryUnload() => driver.Read(static table => table.TryUnload());

        public void Apply(JobCommand command, in ApplyContext context)
        {
            foreach (var job in command.Jobs)
                CopiedValues.Add(job.Body);
            lock (driver._lock)
                driver._session.Apply(command, context.Time.ToUnixTimeMilliseconds(), driver.Context.Now);
            driver._signal.Set();
        }

        // Workers renew their leases and declare their schedules even if nobody uses the queue.
        public bool IsHousekeeping(ReadOnlySpan<byte> command) => CommandCodec.TryDecode(command, out var decoded) && decoded.Jobs is [];

        public Unit Query(Unit query) => query;

        // Only the group's loop changes the table, so it needs no lock to read it.
        public IEnumerable<ReadOnlyMemory<byte>> Save() => driver._session.Table.Save();

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => Consume(new(pieces));

        public void Consume(Queue<ReadOnlyMemory<byte>> pieces) => driver.Install(new JobTableCore().Load(pieces));

        public void Reset() => driver.Install(new JobTableCore());
    }
}
