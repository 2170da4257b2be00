using System.Diagnostics.CodeAnalysis;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Streams.Driver.Sharing;

namespace Mosaik.Hosting.Driver;

/// <summary>Runs this replica's member of one shared subscription.</summary>
internal sealed class StreamHandlerService<T, [DynamicallyAccessedMembers(DynamicallyAccessedMemberTypes.PublicConstructors)] THandler>(
    IServiceProvider provider, IServiceCollection services, HostedStreamHandler identity, SharedSubscriptionOptions<T> options)
    : EagerBackgroundService, IHostedLifecycleService
    where THandler : class, IStreamHandler<T>
{
    /// <summary>The factory of a handler that the application has not registered itself.</summary>
    public static readonly Func<IServiceProvider, THandler> Create = static provider => ActivatorUtilities.CreateInstance<THandler>(provider);

    private readonly HandlerReadScopes _reads = new(provider, typeof(THandler), getLeadershipToken: null);
    private readonly TimeSpan _drainTimeout = provider.GetDrainTimeout(options.DrainTimeout);
    private THandler? _singleton;
    private bool _isRegistered;
    private bool? _stays; // decided when the host begins to stop
    private volatile NetworkStreams? _streams; // set when the member starts

    /// <summary>Returns the streams if the member works until its node leaves, because the node's own producer may have nobody else for its last messages.</summary>
    private NetworkStreams? OwnProducers => (_stays ??= _streams?.Produces(identity.Stream) == true) ? _streams : null;

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public override Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <summary>Starts after all hosted services, on which the handler may depend. A missing dependency fails the startup instead of every message.</summary>
    public async Task StartedAsync(CancellationToken cancellationToken)
    {
        if (provider.IsDesignTime)
            return;
        var drain = provider.GetRequiredService<DrainPhase>();
        var isSingleton = ChooseLifetime();
        var scope = provider.CreateAsyncScope();
        await using (scope.ConfigureAwait(false))
        {
            var handler = isSingleton ? _singleton = provider.GetRequiredService<THandler>() : Resolve(scope);
            drain.OnHandlerResolved(handler);
        }

        drain.Add(DrainAsync);
        await base.StartAsync(cancellationToken).ConfigureAwait(false);
    }

    /// <summary>Returns the queued messages early, because other services may delay the drain phase. The canceled token skips the wait for the handlers.</summary>
    public Task StoppingAsync(CancellationToken cancellationToken) => StopAsync(new CancellationToken(canceled: true));

    public override Task StopAsync(CancellationToken cancellationToken) => OwnProducers is null ? base.StopAsync(cancellationToken) : Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    protected override async Task ExecuteAsync(CancellationToken stoppingToken)
    {
        var (logger, lifetime) = (provider.Logger, provider.GetService<IHostApplicationLifetime>());
        try
        {
            while (await new DataReadiness(provider, identity.Node).WaitAsync(TimeSpan.FromMinutes(1), stoppingToken).ConfigureAwait(false) is { } reason)
                HostingLog.WorkDelayed(logger, $"The handlers of the shared subscription {options.Name}", reason);
            var streams = _streams = identity.Node.ResolveNetwork(provider).Streams;
            await streams.ProcessAsync(HandleAsync, options with { DrainTimeout = _drainTimeout }, stoppingToken).ConfigureAwait(false);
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

    /// <summary>Returns whether one instance handles all messages. Otherwise each message has its own scope.</summary>
    private bool ChooseLifetime()
    {
        var own = services.Last(static service => !service.IsKeyedService && service.ServiceType == typeof(THandler));
        _isRegistered = !ReferenceEquals(own.ImplementationFactory, Create);
        var byInterface = services.LastOrDefault(
            static service => !service.IsKeyedService && service.ServiceType == typeof(IStreamHandler<T>) && service.ImplementationType == typeof(THandler));
        if ((_isRegistered ? own : byInterface) is { Lifetime: not ServiceLifetime.Singleton })
            return false;
        if ((_isRegistered && own.ImplementationType is null) || new ScopedDependencies(services, provider).Find(own.ImplementationType ?? typeof(THandler)) is not { } scoped)
            return true;
        if (!_isRegistered)
            return false;
        throw new InvalidOperationException($"The handler {typeof(THandler).Name} is registered as a singleton, so all messages would share one instance of the "
            + $"scoped service {scoped.Name}. Remove that registration, and keep the handler's state in another singleton.");
    }

    private THandler Resolve(AsyncServiceScope scope) =>
        _isRegistered ? scope.ServiceProvider.GetRequiredService<THandler>() : scope.ServiceProvider.GetRequiredKeyedService<THandler>(identity);

    /// <summary>Finishes the backlog while all services still run. A write ends that wait, because its writer stops only afterwards.</summary>
    private Task DrainAsync(CancellationToken cancellationToken) =>
        OwnProducers?.FinishSharedAsync(FinishingWait.UntilWrite, cancellationToken) ?? base.StopAsync(cancellationToken);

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
            await Resolve(scope).HandleAsync(message, cancellationToken).ConfigureAwait(false);
    }
}

/// <summary>Identifies a shared subscription that has a handler in this application.</summary>
internal sealed record HostedStreamHandler(NodeRegistration Node, StreamId Stream, string Name);
