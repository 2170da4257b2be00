using Microsoft.Extensions.Logging;
using Mosaik.Codecs.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Calls;
using Mosaik.Jobs.Protocol;
using Mosaik.Jobs.Protocol.Clients;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Quotas.Driver;
using Mosaik.Quotas.Protocol;
using Mosaik.Waiting;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Jobs.Driver.Clients;

/// <summary>
/// Uses a work queue through one of its members, for a node with <see cref="GroupRole.Client"/> (docs/protocol/jobs.md#clients). This file
/// has the calls, which <see cref="QueueClientCore"/> batches. All handles of the queue on this node share the instance. Thread-safe.
/// </summary>
internal sealed partial class QueueClient
{
    private const long MinWaitingBytes = 64 * RequestQueue.MaxBatchBytes; // this much may wait even if MaxBytes is smaller

    private static readonly TimeSpan MinPollPause = TimeSpan.FromMilliseconds(5), MaxPollPause = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan FlushTimeout = TimeSpan.FromSeconds(5);

    private readonly Lock _lock = new();
    private readonly QueueClientCore _core;
    private readonly MemberDialer _dialer;
    private readonly ILogger _logger;
    private readonly long _maxWaitingBytes;
    private Completion? _lastWrite;
    private bool _isClosed;

    public QueueClient(GroupsContext context, QueueIdentity identity, WorkQueueOptions options, ValueCodec payloadCodec, ILogger logger)
    {
        (Context, Name, Options, PayloadCodec) = (context, identity.Name, options, payloadCodec);
        _logger = logger;
        Telemetry = new JobTelemetry(context, Name);
        _dialer = new MemberDialer(context, identity, options, payloadCodec.CreateLayout([]));
        RecentNames.Assign(_dialer.IdWithoutSafety, Name);
        _maxWaitingBytes = Math.Max(MinWaitingBytes, Math.Min(options.MaxBytes, context.Budget.MaxQueueBytes));
        var admission = new AdmissionSettings(options.MaxBytes, (long)options.DeduplicationWindow.TotalMilliseconds, [.. options.ConsumerGroups]);
        _core = new QueueClientCore(context.Random.NextUInt64(), admission, _maxWaitingBytes, options.WriteTimeout);
        Status = new ClientStatusSource(
            context, _dialer.IdWithoutSafety, Name, options.AffectsReadiness, logger, refusal => CreateException(new(JobReply.NotSubmitted), refusal));
        context.Discovery.Driver.Readiness.Add(Status);
        _wake = new Signal(context.Scheduler, context.TimeProvider);
        _wakeTimer = new Signal(context.Scheduler, context.TimeProvider);
        _completion = context.Scheduler.Start(RunAsync);
    }

    public GroupsContext Context { get; }

    public string Name { get; }

    public WorkQueueOptions Options { get; }

    public ValueCodec PayloadCodec { get; }

    public JobTelemetry Telemetry { get; }

    public ClientStatusSource Status { get; }

    /// <summary>The number of open handles, guarded by the lock of <see cref="NetworkJobs"/>.</summary>
    public int HandleCount { get; set; }

    /// <summary>Returns the error for an operation that needs a replica of the queue.</summary>
    public static InvalidOperationException CreateNoReplicaException(string queue) => new(
        $"This node is a client of the work queue \"{queue}\", so it has no replica, and can only enqueue jobs, and read, await or cancel them by id. "
        + "To run workers or schedules, use an outbox, or inspect and manage the queue, set the queue's Role to Learner or Voter.");

    public async ValueTask<int> EnqueueAsync(PreparedJob job, CancellationToken cancellationToken) =>
        (await SubmitAsync(new Call(Context.Scheduler, cancellationToken) { Job = job }, cancellationToken).ConfigureAwait(false)).Code;

    public async ValueTask<int> CancelAsync(string id, CancellationToken cancellationToken) =>
        (await QueryAsync(ClientVerb.Cancel, id, cancellationToken).ConfigureAwait(false)).Code;

    public ValueTask<JobStatus?> GetStatusAsync(string id, CancellationToken cancellationToken) => ReadAsync(ClientVerb.Read, id, cancellationToken);

    /// <summary>Polls until the job has a final state. The polls add nothing to the log, and leave no state on a member.</summary>
    public async ValueTask<JobStatus?> WaitAsync(string id, CancellationToken cancellationToken)
    {
        var status = await GetStatusAsync(id, cancellationToken).ConfigureAwait(false);
        var timer = new Signal(Context.Scheduler, Context.TimeProvider);
        for (var pause = MinPollPause; status is { State: < JobState.DeadLetter }; pause = Min(2 * pause, MaxPollPause))
        {
            await timer.WaitAsync(pause, cancellationToken).ConfigureAwait(false);
            status = await ReadAsync(ClientVerb.Poll, id, cancellationToken).ConfigureAwait(false);
        }

        return status;
    }

    /// <summary>Waits briefly for the writes that the application has started but not awaited.</summary>
    public async Task FlushAsync(TimeSpan maxTime)
    {
        var timeout = Min(maxTime, FlushTimeout);
        if (Volatile.Read(ref _lastWrite) is { IsCompleted: false } lastWrite)
            await lastWrite.WaitAsync().AsTask().WaitAsync(timeout, Context.TimeProvider).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
    }

    public async Task CloseAsync()
    {
        await FlushAsync(FlushTimeout).ConfigureAwait(false);
        _stopSource.Cancel();
        await _completion.ConfigureAwait(false);
    }

    private async ValueTask<JobStatus?> ReadAsync(ClientVerb verb, string id, CancellationToken cancellationToken) =>
        (await QueryAsync(verb, id, cancellationToken).ConfigureAwait(false)).Job is { } job ? new JobStatus(job) { QueueName = Name } : null;

    private ValueTask<ClientResult> QueryAsync(ClientVerb verb, string id, CancellationToken cancellationToken) =>
        SubmitAsync(new Call(Context.Scheduler, cancellationToken) { Query = new(verb, JobDriver.ValidateId(id)) }, cancellationToken);

    private async ValueTask<ClientResult> SubmitAsync(Call call, CancellationToken cancellationToken)
    {
        cancellationToken.ThrowIfCancellationRequested();
        var isWrite = call.Job is not null || call.Query.Verb == ClientVerb.Cancel;
        if (isWrite)
            TransactionGuard.CheckWrite(Context.Budget);
        var isSheddable = call.Job is not null && cancellationToken.CanBeCanceled && _isConnected && !PatientCaller.IsCurrent;
        var wasIdle = Update(core =>
        {
            if (_isClosed)
                throw CreateClosedException();
            if (isSheddable && core.MustRefuseJob(Context.Now))
                throw new GroupOfflineException<Unit>(_dialer.IdWithoutSafety, commands: [], OfflineOutcome.NotSubmitted, OfflineReason.Overloaded, assigned: null, detail: null);
            var hadCalls = core.HasCalls;
            core.Submit(call, Context.Now);
            _lastWrite = isWrite && !call.IsCompleted ? call.Done : _lastWrite;
            return !hadCalls;
        });
        if (wasIdle)
            _wakeTimer.Set();
        if (wasIdle || _isConnected) // further calls must not shorten the pause between two attempts to connect
            _wake.Set();
        await call.Done.WaitAsync(cancellationToken).ConfigureAwait(false);
        var result = call.Result.GetValueOrDefault();
        if (result.Code >= 0)
            return isWrite ? CallerWrites.OnWritten(result) : result;
        cancellationToken.ThrowIfCancellationRequested();
        throw CreateException(result, call.Refusal);
    }

    /// <summary>Runs a step of the core under the lock, and completes the calls to which the step has given a result.</summary>
    private T Update<T>(Func<QueueClientCore, T> step)
    {
        lock (_lock)
        {
            var result = step(_core);
            foreach (var call in _core.CompletedCalls.Cast<Call>())
                call.Done.TrySetResult();
            _core.CompletedCalls.Clear();
            return result;
        }
    }

    private Exception CreateException(ClientResult result, ClientReply? refusal) => (result.Code, refusal?.Status) switch
    {
        (JobReply.Full or JobReply.GroupFull, _) => new WorkQueueFullException(result.Error is { } message ? ClientLinks.Escape(message)
            : $"The call was refused, because this client already has {Usage.FormatBytes(_maxWaitingBytes)} of calls that wait for the work "
            + $"queue \"{Name}\". Retry later, or limit the number of concurrent calls."),
        (JobReply.TooManyGroups, _) => JobDriver.CreateTooManyGroupsException(Name),
        (not JobReply.NotSubmitted, _) => CreateOfflineException(OfflineOutcome.Unknown, refusal),
        (_, ClientStatus.QuotaExceeded) => new QuotaExceededException(refusal?.Message ?? ""),
        (_, ClientStatus.Mismatch) => new MosaikConfigurationException(
            nameof(WorkQueueOptions), $"and the node's settings must match those of the members of the work queue \"{Name}\", but {refusal?.Message}"),
        _ => Volatile.Read(ref _isClosed) ? CreateClosedException() : CreateOfflineException(OfflineOutcome.NotSubmitted, refusal),
    };

    private GroupOfflineException<Unit> CreateOfflineException(OfflineOutcome outcome, ClientReply? refusal)
    {
        var failure = refusal ?? Status.Failure;
        var reason = failure?.Status switch
        {
            null => OfflineReason.ForwardTimeout,
            ClientStatus.Unauthorized => OfflineReason.Unauthorized,
            ClientStatus.UpgradePending => OfflineReason.UpgradePending,
            _ => OfflineReason.NoLeader,
        };
        return new(_dialer.IdWithoutSafety, commands: [], outcome, reason, assigned: null, failure?.Message is [_, ..] detail ? detail : null);
    }

    private ObjectDisposedException CreateClosedException() => new($"Work queue \"{Name}\"", "The work queue was disposed, or its node has stopped.");

    private sealed class Call(TaskScheduler scheduler, CancellationToken cancellationToken) : ClientCall
    {
        public Completion Done { get; } = new(scheduler);

        public override bool IsCanceled => cancellationToken.IsCancellationRequested;
    }
}
