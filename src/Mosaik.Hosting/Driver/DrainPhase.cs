using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Mosaik.Hosting.Driver;

/// <summary>Finishes the running calls and jobs of all nodes before the host stops its services, because their handlers may need any service.</summary>
/// <remarks>This service is registered before the application's services, so their <c>StoppingAsync</c> methods run before the drain.</remarks>
internal sealed class DrainPhase(IServiceProvider provider, IServiceCollection services) : IHostedLifecycleService
{
    /// <summary>The fraction of the host's shutdown timeout after which handlers are canceled, so that the services and the node have time to stop.</summary>
    private const double DrainFraction = 0.75;

    // A host can be stopped twice concurrently, and the first caller may already have disposed the provider.
    private readonly IHostApplicationLifetime? _lifetime = provider.GetService<IHostApplicationLifetime>();
    private readonly TimeProvider _clock = provider.Clock;

    private readonly ConcurrentQueue<Participant> _participants = [];
    private IHostedService? _webServer;
    private bool _keepsPortOpen;
    private Task _drain = Task.CompletedTask;
    private Task _webServerStop = Task.CompletedTask;

    /// <summary>The time after which running handlers are canceled. It may be infinite.</summary>
    public TimeSpan Limit { get; } = provider.ShutdownTimeout == Timeout.InfiniteTimeSpan ? Timeout.InfiniteTimeSpan : provider.ShutdownTimeout * DrainFraction;

    /// <summary>Completes when the leader-only handlers of a stopping host have drained.</summary>
    public Task LeaderOnlyCalls => _participants.Any(static participant => participant.IsLast) ? _drain : Task.CompletedTask;

    /// <param name="drainAsync">Stops accepting work, and waits for the running work. Its token cancels that work. It may be called again.</param>
    /// <param name="isLast">Whether the participant has leader-only handlers, which accept calls until the others have drained.</param>
    public void Add(Func<CancellationToken, Task> drainAsync, bool isLast = false)
    {
        if (_participants.IsEmpty)
            _webServer = WebServerService.FindIfFirstToStop(provider, services);
        _participants.Enqueue(new(drainAsync, isLast));
    }

    /// <summary>Keeps the web server's port open during the drain if the handler receives the server, because it may send requests to its own host.</summary>
    public void OnHandlerResolved(object handler)
    {
        if (WebServerService.IsReceivedBy(handler.GetType()))
            _keepsPortOpen = true;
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
        await _drain.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing); // StopAsync reports a failure
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.WhenAll(_drain, _webServerStop);

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    // An open port would admit requests that have no time to finish, and SignalR clients, which are disconnected only at ApplicationStopping.
    private async Task StopWebServerAsync(CancellationToken cancellationToken)
    {
        if (_keepsPortOpen)
            await _drain.ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (_webServer is not null)
            await _webServer.StopAsync(cancellationToken).ConfigureAwait(false);
    }

    private async Task DrainAllAsync(CancellationToken cancellationToken)
    {
        using var limit = new CancellationTokenSource(Limit, _clock);
        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, cancellationToken);
        await DrainAsync(isLast: false, cancellation.Token).ConfigureAwait(false);
        await DrainAsync(isLast: true, cancellation.Token).ConfigureAwait(false);
    }

    private Task DrainAsync(bool isLast, CancellationToken cancellationToken) =>
        Task.WhenAll(_participants.Where(participant => participant.IsLast == isLast).Select(participant => participant.DrainAsync(cancellationToken)));

    private sealed record Participant(Func<CancellationToken, Task> DrainAsync, bool IsLast);
}
