using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Codecs.Protocol;
using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Jobs.Driver;
using Mosaik.Jobs.Driver.Clients;
using Mosaik.Jobs.Protocol;
using Mosaik.Networking;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Services.Driver;
using Mosaik.Waiting;

namespace Mosaik.Jobs;

/// <summary>
/// A durable work queue with at-least-once delivery. Each consumer group receives every job, and the workers within a group compete for the
/// jobs.
/// </summary>
/// <remarks>
/// The queue is a Raft group, and every member keeps the whole backlog in memory. A node with <see cref="GroupRole.Client"/> keeps nothing. It
/// can enqueue jobs, and read, await or cancel them by id; all other calls throw <see cref="InvalidOperationException"/>. The handle is thread-safe.
/// </remarks>
/// <typeparam name="T">The type of the jobs' payload.</typeparam>
[SuppressMessage("Naming", "CA1711", Justification = "work queue is the field's term")]
public sealed partial class WorkQueue<T> : IAsyncDisposable, IDisposable
{
    private readonly ValueCodec<T> _payloadCodec;
    private readonly ServiceRegistry _services;
    private readonly QueueInstance? _instance; // null for a client
    private readonly QueueClient? _client;
    private readonly Func<Task>? _releaseClient;

    [SuppressMessage("Usage", "CA2213", Justification = "The source has no timer, and workers use its token after the handle is disposed.")]
    private readonly CancellationTokenSource _disposeSource = new();
    private int _isDisposed;

    internal WorkQueue(ServiceRegistry services, QueueInstance instance)
    {
        _services = services;
        _instance = instance;
        _payloadCodec = (ValueCodec<T>)instance.PayloadCodec!; // the type was checked on opening
        instance.EncodeJob ??= EncodeCommandJob;
    }

    internal WorkQueue(ServiceRegistry services, QueueClient client, Func<Task> release) =>
        (_services, _client, _releaseClient, _payloadCodec) = (services, client, release, (ValueCodec<T>)client.PayloadCodec);

    /// <summary>Gets the name of the queue.</summary>
    public string Name => _client?.Name ?? Driver.Name;

    /// <summary>Gets awaitable conditions of the queue's Raft group, such as <c>When.Online()</c>.</summary>
    /// <remarks>
    /// A client is online if a member has accepted its last connection, and knows nothing about the leader or the log. A wait for
    /// <c>Online()</c> fails if all members have other settings than the client, or are too old to serve it.
    /// </remarks>
    public GroupWhen When => _client?.Status.When ?? Driver.Group.When;

    internal bool IsClient => _client is not null;

    internal JobDriver Driver => Instance.Driver;

    /// <summary>Adds headers from the caller's context, such as the tenant, to each new job. The .NET host sets this property.</summary>
    internal Action<IDictionary<string, string>>? HeaderSource { get; set; }

    private JobTelemetry Telemetry => _client?.Telemetry ?? Driver.Telemetry;

    private QueueInstance Instance => _instance ?? throw QueueClient.CreateNoReplicaException(Name);

    private JobDriver DriverOrThrow => Volatile.Read(ref _isDisposed) == 0 ? Driver : throw new ObjectDisposedException($"Work queue \"{Name}\"");

    // Null for a member, and for a disposed handle, which DriverOrThrow then reports.
    private QueueClient? OpenClient => Volatile.Read(ref _isDisposed) == 0 ? _client : null;

    /// <summary>Enqueues a job. The task completes when a quorum has stored it. A failover never duplicates the job.</summary>
    /// <remarks>Jobs from one node are enqueued in call order, and concurrent calls are batched into one consensus round trip.</remarks>
    /// <param name="value">The payload, which is limited to 1 MiB when serialized.</param>
    /// <param name="options">The id, ordering key, delay and headers of the job, or null for none.</param>
    /// <param name="cancellationToken">Cancels the wait. The job may still be enqueued.</param>
    /// <returns>False if the job was not enqueued because its <see cref="JobOptions.Id"/> is a duplicate.</returns>
    /// <exception cref="WorkQueueFullException">The queue remained full for the whole <see cref="WorkQueueOptions.WriteTimeout"/>.</exception>
    /// <exception cref="GroupOfflineException">
    /// The queue had no quorum within that time. <c>Outcome</c> says whether the job may still be enqueued.
    /// </exception>
    /// <exception cref="DatumEncodingException">The payload cannot be serialized.</exception>
    /// <exception cref="DatumTooLargeException">The payload is too large.</exception>
    public async ValueTask<bool> EnqueueAsync(T value, JobOptions? options = null, CancellationToken cancellationToken = default)
    {
        var span = Telemetry.StartSend();
        var startedAt = _services.Groups.Context.Now;
        Exception? failure = null;
        try
        {
            var job = PrepareJob(value, AddAmbientHeaders(options), span ?? Activity.Current);
            var handlerJobs = JobExecution.Current.Value?.OnEnqueuing(_instance?.Driver);
            var key = handlerJobs is null ? default : EnqueuedJobs.CreateKey((object?)_client ?? Instance, job);
            if (handlerJobs?.TrySkip(key) == true)
                return true;
            var reply = OpenClient?.EnqueueAsync(job, cancellationToken)
                ?? DriverOrThrow.AdmitAndEnqueueAsync(new NewJob(job.Body, job.DelayMs, ScheduleOccurrence: null), job.Details, cancellationToken);
            if (await reply.ConfigureAwait(false) != JobReply.Accepted)
                return false;
            handlerJobs?.Add(key);
            return true;
        }
        catch (Exception error)
        {
            failure = error;
            throw;
        }
        finally
        {
            Telemetry.EndSend(span, startedAt, failure);
        }
    }

    /// <summary>Reads the size of the queue and the backlog of each consumer group from the local replica, which may be stale.</summary>
    /// <returns>The statistics.</returns>
    public WorkQueueStatistics GetStatistics() => Driver.GetStatistics();

    /// <summary>Reads dead letters from the local replica, in the order in which their jobs were enqueued.</summary>
    /// <param name="consumerGroup">The consumer group, or null for all groups.</param>
    /// <param name="limit">The maximum number of results.</param>
    /// <returns>The dead letters.</returns>
    public IReadOnlyList<DeadLetter<T>> GetDeadLetters(string? consumerGroup = null, int limit = 100)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(limit);
        var rows = Driver.Read(replica => JobReports.GetDeadLetters(replica, consumerGroup, limit));
        return Array.ConvertAll(rows, row => new DeadLetter<T>(row, _payloadCodec));
    }

    /// <summary>Moves a dead letter to the end of its consumer group's backlog, and resets the job's attempt count.</summary>
    /// <param name="deadLetter">A result of <see cref="GetDeadLetters"/>.</param>
    /// <param name="cancellationToken">Cancels the wait. The call may still take effect.</param>
    /// <returns>False if the job is no longer a dead letter.</returns>
    /// <exception cref="GroupOfflineException">The queue had no quorum within <see cref="WorkQueueOptions.WriteTimeout"/>.</exception>
    public ValueTask<bool> RequeueAsync(DeadLetter<T> deadLetter, CancellationToken cancellationToken = default) =>
        ExecuteOnDeadLetterAsync(Verb.Requeue, deadLetter, cancellationToken);

    /// <summary>Deletes a dead letter.</summary>
    /// <inheritdoc cref="RequeueAsync(DeadLetter{T}, CancellationToken)" path="/param|/returns|/exception"/>
    public ValueTask<bool> RemoveAsync(DeadLetter<T> deadLetter, CancellationToken cancellationToken = default) =>
        ExecuteOnDeadLetterAsync(Verb.Remove, deadLetter, cancellationToken);

    /// <summary>Deletes a consumer group with its backlog and its dead letters.</summary>
    /// <param name="consumerGroup">
    /// The name of the consumer group. The group is recreated if any node still lists it in <see cref="WorkQueueOptions.ConsumerGroups"/>.
    /// </param>
    /// <param name="cancellationToken">Cancels the wait. The call may still take effect.</param>
    /// <returns>False if the group does not exist.</returns>
    /// <exception cref="InvalidOperationException">The group still has workers.</exception>
    /// <exception cref="GroupOfflineException">The queue had no quorum within <see cref="WorkQueueOptions.WriteTimeout"/>.</exception>
    public async ValueTask<bool> RemoveConsumerGroupAsync(string consumerGroup, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(consumerGroup);
        OptionCheck.RequireValidName(consumerGroup, nameof(consumerGroup));
        var operation = new QueueOperation(Verb.RemoveGroup, consumerGroup, Number: 0, Definition: "");
        return await DriverOrThrow.ExecuteOperationAsync(operation, cancellationToken).ConfigureAwait(false) > 0;
    }

    /// <summary>
    /// Stops the workers started by this handle, and waits up to five seconds for them to finish or return their jobs. If this is the
    /// node's last handle, the node then leaves the queue's Raft group.
    /// </summary>
    /// <returns>A task that completes when the handle is closed.</returns>
    public ValueTask DisposeAsync()
    {
        if (Interlocked.Exchange(ref _isDisposed, 1) != 0)
            return default;
        _disposeSource.Cancel();
        return new(_releaseClient?.Invoke() ?? Task.WhenAll(Driver.WaitForWorkersAsync(this), _services.ReleaseAsync(Instance).AsTask()));
    }

    /// <summary>Blocks on <see cref="DisposeAsync"/>, for service providers that are disposed synchronously.</summary>
    void IDisposable.Dispose() => NodeWork.Block(() => DisposeAsync().AsTask());

    /// <summary>Serializes a job for a transactional outbox. Throws if it could never fit into the queue, and so would block the outbox.</summary>
    internal byte[] EncodeOutboxJob(T value, JobOptions? options)
    {
        var job = PrepareJob(value, AddAmbientHeaders(options), Activity.Current);

        // MaxBytes also has to cover the job's id, and the receipts with which the queue deduplicates outbox batches.
        var bytesWithoutId = Driver.Options.MaxBytes - JobIds.GetSize(options?.Id);
        var limit = Driver.Read(replica => replica.GetMaxJobBytes(job.Details.Type, bytesWithoutId - replica.Receipts.Bytes));
        if (job.Body.Length > limit)
            throw new DatumTooLargeException(job.Body.Length, (int)Math.Max(0, limit), nameof(WorkQueueOptions.MaxBytes));
        return job.Encode();
    }

    private JobOptions? AddAmbientHeaders(JobOptions? options)
    {
        if (HeaderSource is null)
            return options;
        Dictionary<string, string> headers = new(StringComparer.Ordinal);
        HeaderSource(headers);
        foreach (var (name, value) in options?.Headers?.AsEnumerable() ?? [])
            headers[name] = value;
        return headers.Count == 0 ? options : (options ?? new()) with { Headers = headers };
    }

    // All members must reach the same result, so neither the ambient headers nor this node's MaxBytes apply.
    private byte[] EncodeCommandJob(object? value, JobOptions? options, string? traceParent, string? traceState) => value is T payload
        ? PrepareJob(payload, options, traceParent, traceState).Encode()
        : throw new ArgumentException(
            $"A job for the work queue \"{Name}\" must be a {typeof(T).GetDisplayName()}, but is a {value?.GetType().GetDisplayName()}.", nameof(value));

    private PreparedJob PrepareJob(T value, JobOptions? options, Activity? span) => span is { IdFormat: ActivityIdFormat.W3C }
        ? PrepareJob(value, options, span.Id, TraceBaggage.CreateHeader(span))
        : PrepareJob(value, options, traceParent: null, traceState: null);

    private PreparedJob PrepareJob(T value, JobOptions? options, string? traceParent, string? traceState)
    {
        if (options is { Id: null, IfExists: not JobConflict.Ignore })
            throw new ArgumentException("IfExists has no effect without an Id. Set the Id of the job that should be replaced.", nameof(options));
        var type = options?.Type ?? JobOptions.ValidateText(JobTypeNames<T>.GetName(value?.GetType() ?? typeof(T)), nameof(JobOptions.Type));
        var payload = EncodePayload(value);
        var body = JobBody.Encode(payload, options?.Id, options?.Key, traceParent, traceState, options?.Headers);
        var delayMs = (long)Math.Ceiling(options?.Delay.TotalMilliseconds ?? 0);
        _instance?.Driver.UseType(type);
        return new PreparedJob(body, delayMs, new JobDetails(options?.IfExists ?? JobConflict.Ignore, type));
    }

    private async ValueTask<bool> ExecuteOnDeadLetterAsync(Verb verb, DeadLetter<T> deadLetter, CancellationToken cancellationToken)
    {
        ArgumentNullException.ThrowIfNull(deadLetter);
        if (deadLetter.PayloadCodec != _payloadCodec) // the codec instance identifies the queue
            throw new ArgumentException("The dead letter must have been read from this queue.", nameof(deadLetter));
        var operation = new QueueOperation(verb, deadLetter.ConsumerGroup, deadLetter.Number, Definition: "");
        return await DriverOrThrow.ExecuteOperationAsync(operation, cancellationToken).ConfigureAwait(false) > 0;
    }

    private byte[] EncodePayload(T value)
    {
        try
        {
            return _payloadCodec.Encode(value, JobLimits.MaxPayloadBytes);
        }
        catch (OutputLimitException error)
        {
            throw DatumTooLargeException.FromMinimumSize(error.MinimumBytes, JobLimits.MaxPayloadBytes, setting: null);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            throw new DatumEncodingException(value, error);
        }
    }
}
