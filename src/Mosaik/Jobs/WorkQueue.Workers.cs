using System.Collections.Concurrent;
using Mosaik.Jobs.Driver;
using Mosaik.Jobs.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Jobs;

/// <content>Runs workers.</content>
public sealed partial class WorkQueue<T>
{
    /// <summary>Runs a worker on this node until it is canceled or this handle is disposed.</summary>
    /// <remarks>The worker takes jobs only while the other collections and groups that the node has opened are ready.</remarks>
    /// <param name="handler">Processes a job, as described for <see cref="IWorker{T}.RunAsync"/>.</param>
    /// <param name="options">The consumer group, concurrency and retry settings, or null for the defaults.</param>
    /// <param name="cancellationToken">Stops the worker. Jobs that outlast <see cref="WorkerOptions.DrainTimeout"/> go to other workers.</param>
    /// <returns>A task that completes when all handlers have returned. Cancellation completes it normally.</returns>
    /// <exception cref="InvalidOperationException">
    /// This node already has a worker in the consumer group, or the queue has too many groups.
    /// </exception>
    /// <exception cref="MosaikException">The queue has failed on this node, for example because of a disk error.</exception>
    public Task ProcessAsync(Func<Job<T>, CancellationToken, Task> handler, WorkerOptions? options = null, CancellationToken cancellationToken = default)
    {
        ArgumentNullException.ThrowIfNull(handler);
        options ??= new WorkerOptions();
        options.Validate();
        var route = new JobRoute<T>(options, handler);
        if (Driver.Context.Policy.UsesReadYourWrites)
            route = route.WithReadScopes(allowsStaleReads: false);
        return RunWorkerAsync(_ => route, options, cancellationToken);
    }

    /// <summary>Runs a worker. <paramref name="findRoute"/> returns the handler and retry policy for a payload, or null if there is none.</summary>
    internal async Task RunWorkerAsync(Func<T, JobRoute<T>?> findRoute, WorkerOptions options, CancellationToken cancellationToken)
    {
        // A job becomes a dead letter after MaxCrashes process crashes. On a single development node, a crash usually means that the
        // developer has stopped debugging, so lift the default limit.
        if (Driver.Context.Policy.IsDevelopment && options.MaxCrashes == new WorkerOptions().MaxCrashes)
            options = options with { MaxCrashes = int.MaxValue };
        ConcurrentDictionary<string, bool> skippedTypes = new(StringComparer.Ordinal);
        using var stopSource = CancellationTokenSource.CreateLinkedTokenSource(cancellationToken, _disposeSource.Token);
        var driver = DriverOrThrow;
        var worker = new JobWorker(options, Prepare, driver.Context.Scheduler) { Owner = this, Services = _services };
        await driver.ProcessAsync(worker, stopSource.Token).ConfigureAwait(false);

        PreparedHandler Prepare(JobExecution execution)
        {
            var job = new Job<T>(execution, _payloadCodec.Decode(new JobBody(execution.Job.Body).Payload, execution.Job.Number));
            if (findRoute(job.Value) is { } route)
                return new(route.Policy, token => route.RunAsync(job, token));

            // There is no handler. If any release of the application has subscribed to this payload type, fail the job so that it is not
            // lost. Otherwise the consumer group received the job before it subscribed to specific types, and skips it if another group runs it.
            var type = JobTypeNames<T>.GetName(job.Value?.GetType() ?? typeof(T));
            var wasEverSubscribed = Driver.Read(replica => replica.FindGroup(options.ConsumerGroup)?.Policy.IsOrWasSubscribedTo(type));
            if (wasEverSubscribed is true or null) // null: the consumer group is unknown
                throw new InvalidOperationException(
                    $"The consumer group \"{options.ConsumerGroup}\" has no handler for the type {type} in this release. Add it with AddHandler.");
            if (!Driver.Read(replica => replica.HasSubscriber(type)))
                return new(options, _ => job.FailAsync($"No consumer group subscribes to the type {type}. Add a handler, and requeue the job.").AsTask());
            if (skippedTypes.TryAdd(type, true))
                JobsLog.TypeSkipped(Driver.Logger, Name, options.ConsumerGroup, type);
            return new(options, static _ => Task.CompletedTask);
        }
    }
}
