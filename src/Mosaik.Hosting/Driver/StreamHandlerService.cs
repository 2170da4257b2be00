using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.Hosting.Driver;

/// <summary>Runs this replica's member of one shared subscription.</summary>
internal sealed class StreamHandlerService<T, THandler>(IServiceProvider provider, NodeRegistration node, SharedSubscriptionOptions<T> options)
    : EagerBackgroundService, IHostedLifecycleService
    where THandler : class, IStreamHandler<T>
{
    private readonly HandlerReadScopes _reads = new(provider, typeof(THandler), getLeadershipToken: null);
    private readonly TimeSpan _drainTimeout = provider.GetDrainTimeout(options.DrainTimeout);
    private THandler? _singleton;

    /// <summary>Whether one instance handles all messages. Otherwise each message has its own scope.</summary>
    public required bool IsSingleton { get; init; }

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public override Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Starts after all hosted services, on which the handler may depend. A missing dependency fails the startup instead of every message.</summary>
    public async Task StartedAsync(CancellationToken cancellationToken)
    {
        if (provider.IsDesignTime)
            return;
        var drain = provider.GetRequiredService<DrainPhase>();
        var scope = provider.CreateAsyncScope();
        await using (scope.ConfigureAwait(false))
        {
            var handler = scope.ServiceProvider.GetRequiredService<THandler>();
            drain.OnHandlerResolved(handler);
            _singleton = IsSingleton ? handler : null;
        }

        drain.Add(StopAsync);
        await base.StartAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Returns the queued messages early, because other services may delay the drain phase. The canceled token skips the wait for the handlers.</summary>
    public Task StoppingAsync(CancellationToken cancellationToken) => StopAsync(new CancellationToken(canceled: true));

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var (logger, lifetime) = (provider.Logger, provider.GetService<IHostApplicationLifetime>());
        try
        {
            while (await new DataReadiness(provider, node).WaitAsync(TimeSpan.FromMinutes(1), stoppingToken).ConfigureAwait(false) is { } reason)
                HostingLog.WorkDelayed(logger, $"The handlers of the shared subscription {options.Name}", reason);
            await node.ResolveNetwork(provider).Streams.ProcessAsync(HandleAsync, options with { DrainTimeout = _drainTimeout }, stoppingToken).ConfigureAwait(false);
        }
        catch (OperationCanceledException) when (stoppingToken.IsCancellationRequested)
        {
            // The host has stopped before the data was ready.
        }
        catch (Exception error) when (!stoppingToken.IsCancellationRequested)
        {
            // The host observes only tasks that start in StartAsync. A replica without its handler must not look healthy.
            HostingLog.StreamHandlerStopped(logger, error, options.Name);
            lifetime?.StopApplication();
        }
    }

    private async Task HandleAsync(StreamMessage<T> message, CancellationToken cancellationToken)
    {
        using var readScope = _reads.Begin();
        if (readScope is not null)
            await readScope.PrepareAsync(_reads.Profile, cancellationToken).ConfigureAwait(false);
        if (_singleton is not null)
        {
            await _singleton.HandleAsync(message, cancellationToken).ConfigureAwait(false);
            return;
        }

        var scope = provider.CreateAsyncScope();
        await using (scope.ConfigureAwait(false))
            await scope.ServiceProvider.GetRequiredService<THandler>().HandleAsync(message, cancellationToken).ConfigureAwait(false);
    }
}

/// <summary>Identifies a shared subscription that has a handler in this application.</summary>
internal sealed record HostedStreamHandler(NodeRegistration Node, StreamId Stream, string Name);
