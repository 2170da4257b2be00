using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Options;

namespace Mosaik.Hosting.Driver;

/// <summary>Finishes the running calls and jobs of all nodes before the host stops its services, because their handlers may need any service.</summary>
/// <remarks>
/// This service is registered before the application's services, so their <c>StoppingAsync</c> methods run before the drain. The services
/// share the shutdown timeout with the handlers, so a long drain continues beside them, unless its handlers can reach one of them. The
/// participants' own <c>StopAsync</c> methods then wait for it, which delays only the services that were registered earlier.
/// </remarks>
internal sealed class DrainPhase(IServiceProvider provider, IServiceCollection services) : IHostedLifecycleService
{
    /// <summary>The fraction of the host's shutdown timeout after which handlers are canceled, so that the services and the node have time to stop.</summary>
    private const double DrainFraction = 0.75;

    /// <summary>The fraction of the host's shutdown timeout for which all services wait for the drain.</summary>
    private const double WaitFraction = 1.0 / 6;

    /// <summary>From this strictness level, all services wait for the whole drain.</summary>
    private const int FullWaitLevel = 2;

    // A host can be stopped twice concurrently, and the first caller may already have disposed the provider.
    private readonly IHostApplicationLifetime? _lifetime = provider.GetService<IHostApplicationLifetime>();
    private readonly TimeProvider _clock = provider.Clock;

    private readonly ConcurrentQueue<Participant> _participants = [];
    private readonly TimeSpan _maxWait = GetShare(provider.ShutdownTimeout, WaitFraction);
    private IHostedService? _webServer;
    private Task _drain = Task.CompletedTask;
    private Task _webServerStop = Task.CompletedTask;

    /// <summary>The time after which running handlers are canceled. It may be infinite.</summary>
    public TimeSpan Limit { get; } = GetShare(provider.ShutdownTimeout, DrainFraction);

    /// <summary>Completes when the leader-only handlers of a stopping host have drained.</summary>
    public Task LeaderOnlyCalls => _participants.Any(static participant => participant.IsLast) ? _drain : Task.CompletedTask;

    /// <param name="node">The participant's node.</param>
    /// <param name="owner">The participant's hosted service.</param>
    /// <param name="handlers">The classes that run the participant's work.</param>
    /// <param name="drainAsync">Stops accepting work, and waits for the running work. Its token cancels that work. It may be called again.</param>
    /// <param name="isLast">Whether the participant has leader-only handlers, which accept calls until the others have drained.</param>
    public void Add(NodeRegistration node, IHostedService owner, IEnumerable<Type> handlers, Func<CancellationToken, Task> drainAsync, bool isLast = false)
    {
        var dependencies = new ServiceDependencies(services, handlers);
        var needsServices = node.ResolveNetwork(provider).Groups.Context.Policy.StrictnessLevel >= FullWaitLevel
            || dependencies.HasWebServer || dependencies.CanReach(FindServicesThatStopBefore(owner));
        if (_participants.IsEmpty)
            _webServer = WebServerService.FindIfFirstToStop(provider, services);
        _participants.Enqueue(new(drainAsync, isLast, needsServices, dependencies.HasWebServer));
    }

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public async Task StoppingAsync(CancellationToken cancellationToken)
    {
        if (_participants.IsEmpty)
            return;

        // A handler may wait for ApplicationStopping, which IHost.StopAsync would signal only after this method.
        _lifetime?.StopApplication();
        _drain = DrainAllAsync(cancellationToken);
        _webServerStop = StopWebServerAsync(cancellationToken);
        await Task.WhenAll(_drain.WaitAsync(_maxWait, _clock, CancellationToken.None), WaitForAsync(static participant => participant.NeedsServices))
            .ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // StopAsync reports a failure
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.WhenAll(_drain, _webServerStop);

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    private static TimeSpan GetShare(TimeSpan timeout, double fraction) => timeout == Timeout.InfiniteTimeSpan ? timeout : timeout * fraction;

    private List<Type> FindServicesThatStopBefore(IHostedService owner)
    {
        // Resolving a service that is not a singleton would create a second instance. Any registered hosted service may then stop first.
        if (services.Any(static service => service.ServiceType == typeof(IHostedService) && service.Lifetime != ServiceLifetime.Singleton))
            return [.. services.Select(ServiceDependencies.GetClass).Where(static type => type.IsAssignableTo(typeof(IHostedService)))];
        var isOrdered = provider.GetService<IOptions<HostOptions>>()?.Value.ServicesStopConcurrently != true;
        return [.. provider.GetServices<IHostedService>().SkipWhile(service => isOrdered && service != owner)
            .Select(static service => service is LeaderOnlyService adapter ? adapter.ServiceType : service.GetType())];
    }

    // An open port would admit requests that have no time to finish, and SignalR clients, which are disconnected only at ApplicationStopping.
    private async Task StopWebServerAsync(CancellationToken cancellationToken)
    {
        await WaitForAsync(static participant => participant.NeedsWebServer).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (_webServer is not null)
            await _webServer.StopAsync(cancellationToken).ConfigureAwait(false);
    }

    private Task WaitForAsync(Func<Participant, bool> isAwaited) => Task.WhenAll(_participants.Where(isAwaited).Select(participant => participant.Drain ?? _drain));

    private async Task DrainAllAsync(CancellationToken cancellationToken)
    {
        using var limit = new CancellationTokenSource(Limit, _clock);
        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, cancellationToken);
        await DrainAsync(isLast: false, cancellation.Token).ConfigureAwait(false);
        await DrainAsync(isLast: true, cancellation.Token).ConfigureAwait(false);
    }

    private Task DrainAsync(bool isLast, CancellationToken cancellationToken) =>
        Task.WhenAll(_participants.Where(participant => participant.IsLast == isLast)
            .Select(participant => participant.Drain = participant.DrainAsync(cancellationToken)));

    private sealed record Participant(Func<CancellationToken, Task> DrainAsync, bool IsLast, bool NeedsServices, bool NeedsWebServer)
    {
        /// <summary>The participant's drain, or null before its turn.</summary>
        public Task? Drain { get; set; }
    }
}
