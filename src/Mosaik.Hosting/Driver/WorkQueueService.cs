using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Jobs;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Driver;

/// <summary>Runs the workers and recurring jobs of one queue.</summary>
internal sealed class WorkQueueService<T>(IServiceProvider provider, NodeComponent component, WorkQueueRegistration<T> registration) : EagerBackgroundService, IHostedLifecycleService
{
    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public override Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>
    /// Starts the workers after all hosted services have started, because job handlers may depend on those services, for example to create
    /// a database schema.
    /// </summary>
    public async Task StartedAsync(CancellationToken cancellationToken)
    {
        // Resolve each worker once, so that a missing dependency fails the startup. Otherwise every queued job would fail and become a dead
        // letter.
        var scope = provider.CreateAsyncScope();
        await using (scope.ConfigureAwait(false))
            registration.Workers.ForEach(worker => worker.Resolve(scope.ServiceProvider));
        await base.StartAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>
    /// Cancels the job handlers early, before the web server drains its requests. The host's later call to <c>StopAsync</c> waits for the
    /// handlers to finish.
    /// </summary>
    public Task StoppingAsync(CancellationToken cancellationToken) => StopAsync(new CancellationToken(canceled: true));

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    protected override Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var queue = (WorkQueue<T>)component.Open(provider);
        var workers = registration.Workers.Select(worker => queue.ProcessAsync((job, stop) => RunAsync(worker.Resolve, job, stop), worker.Options, stoppingToken));
        return Task.WhenAll(workers.Concat(registration.Schedules.Select(schedule => schedule.RunAsync(queue, stoppingToken))).Select(ObserveAsync));
    }

    private async Task RunAsync(Func<IServiceProvider, IWorker<T>> resolve, Job<T> job, CancellationToken stop)
    {
        var scope = provider.CreateAsyncScope();
        await using (scope.ConfigureAwait(false))
            await resolve(scope.ServiceProvider).RunAsync(job, stop).ConfigureAwait(false);
    }

    private async Task ObserveAsync(Task work)
    {
        try
        {
            await work.WaitAsync(CancellationToken.None).ConfigureAwait(false);
        }
        catch (Exception error) when (error is MosaikException or InvalidOperationException)
        {
            HostingLog.WorkerStopped(provider.Logger, error, component.Name);
        }
    }
}

/// <summary>The workers and recurring jobs that the application has registered for a queue.</summary>
internal sealed class WorkQueueRegistration<T>
{
    public List<(WorkerOptions Options, Func<IServiceProvider, IWorker<T>> Resolve)> Workers { get; } = [];

    public List<(string Name, Func<WorkQueue<T>, CancellationToken, Task> RunAsync)> Schedules { get; } = [];
}
