using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Jobs;
using Mosaik.Primitives;

namespace Mosaik.Hosting.Driver;

/// <summary>Runs the workers of one queue, and declares its recurring jobs.</summary>
internal sealed class WorkQueueService<T>(IServiceProvider provider, NodeRegistration node, NodeComponent component, WorkQueueRegistration<T> registration)
    : EagerBackgroundService, IHostedLifecycleService
{
    private readonly List<HostedWorker<T>> _workers = [];
    private WorkQueue<T>? _queue;

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public override Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>
    /// Starts the workers after all hosted services have started, because job handlers may depend on those services, for example to create
    /// a database schema.
    /// </summary>
    public async Task StartedAsync(CancellationToken cancellationToken)
    {
        if (provider.IsDesignTime) // a build tool runs the host
            return;
        if (component.Open(provider) is WorkQueue<T> { IsClient: true })
        {
            if (registration.Handlers.Count + registration.Schedules.Count == 0)
                return;
            throw new InvalidOperationException($"The {component} has workers or recurring jobs, but its Role is Client, so this node has no replica from "
                + "which to run them. Set the Role to Learner or Voter, or do not register them in this process.");
        }

        var groups = registration.Handlers.Select(static handler => handler.ConsumerGroup).Distinct(StringComparer.Ordinal).ToList();
        if (groups.Count > 0 && registration.WorkerConfigurations.Find(item => !groups.Contains(item.Group)).Group is { } unknownGroup)
            throw new InvalidOperationException($"ConfigureWorker names the consumer group \"{unknownGroup}\", which has no handler in the "
                + $"{component}. Pass the consumerGroup of the handlers.");
        _workers.AddRange(groups.Select(group => new HostedWorker<T>(provider, registration, group)));

        // Resolve each handler once, so that a missing dependency fails the startup. Otherwise every queued job would fail and become a
        // dead letter.
        var drain = provider.GetRequiredService<DrainPhase>();
        var scope = provider.CreateAsyncScope();
        await using (scope.ConfigureAwait(false))
        {
            foreach (var type in registration.Middleware.Concat(registration.Handlers.Select(static handler => handler.ServiceType)))
                drain.OnHandlerResolved(scope.ServiceProvider.GetRequiredService(type));
        }

        if (_workers.Count > 0)
            drain.Add(StopAsync);
        await base.StartAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Stops taking jobs early, because other services may delay the drain phase. The canceled token skips the wait for the jobs.</summary>
    public Task StoppingAsync(CancellationToken cancellationToken) => base.StopAsync(new CancellationToken(canceled: true));

    /// <summary>Waits for the running jobs. If the drain phase or the host stops waiting first, their handlers are canceled.</summary>
    public override async Task StopAsync(CancellationToken cancellationToken)
    {
        await base.StopAsync(cancellationToken).ConfigureAwait(false);
        _queue?.Driver.LimitDrainTime(_queue, TimeSpan.Zero);
    }

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var queue = _queue = (WorkQueue<T>)component.Open(provider);
        try
        {
            // Wait before registering, so that the subscriptions and schedules of a release that never becomes ready do not take effect.
            // The exception is a type that this host itself enqueues or forwards meanwhile, to which the queue's driver subscribes at once.
            while (await new DataReadiness(provider, node).WaitAsync(TimeSpan.FromMinutes(1), stoppingToken).ConfigureAwait(false) is { } reason)
            {
                if (_workers.Count + registration.Schedules.Count > 0)
                    HostingLog.WorkDelayed(provider.Logger, $"The workers and schedules of the {component}", reason);
            }
        }
        catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
        {
            return;
        }

        // Schedules are declared per role, such as "Shop/billing": the application name and its consumer groups. One program often runs in
        // several roles, and a declaration must not remove the schedules of another role.
        var application = provider.GetService<IHostEnvironment>()?.ApplicationName ?? "";
        var role = string.Join('/', _workers.Select(static worker => worker.Options.ConsumerGroup).Order(StringComparer.Ordinal).Prepend(application));
        queue.DeclareSchedules(role, registration.Schedules);
        if (_workers.Exists(static worker => worker.Options is { ConsumerGroup: WorkerOptions.DefaultGroup, IsSharedByApplications: false }))
            queue.Driver.AnnounceApplication(application); // lets different applications notice that they compete for the same jobs
        _ = stoppingToken.Register(() => queue.DeclareSchedules(application: null)); // withdraws the declarations
        await Task.WhenAll(_workers.Select(worker => RunAsync(queue, worker, stoppingToken))).ConfigureAwait(false);
    }

    private async Task RunAsync(WorkQueue<T> queue, HostedWorker<T> worker, CancellationToken stoppingToken)
    {
        try
        {
            await queue.RunWorkerAsync(worker.FindRoute, worker.Options, stoppingToken).ConfigureAwait(false);
        }
        catch (Exception error) when (error is MosaikException or InvalidOperationException)
        {
            HostingLog.WorkerStopped(provider.Logger, error, component.Name);
        }
    }
}
