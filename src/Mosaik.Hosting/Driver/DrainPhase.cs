using System.Collections.Concurrent;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;

namespace Mosaik.Hosting.Driver;

/// <summary>Finishes the running calls and jobs of all nodes before the host stops any service, because their handlers may need any service.</summary>
/// <remarks>This service is registered before the application's services, so their <c>StoppingAsync</c> methods run before the drain.</remarks>
internal sealed class DrainPhase(IServiceProvider provider) : IHostedLifecycleService
{
    /// <summary>The fraction of the host's shutdown timeout after which handlers are canceled, so that the services and the node have time to stop.</summary>
    private const double DrainFraction = 0.75;

    // A host can be stopped twice concurrently, and the first caller may already have disposed the provider.
    private readonly IHostApplicationLifetime? _lifetime = provider.GetService<IHostApplicationLifetime>();
    private readonly TimeProvider _clock = provider.Clock;

    private readonly ConcurrentQueue<(Func<CancellationToken, Task> DrainAsync, bool IsLast)> _participants = [];

    /// <summary>The time after which running handlers are canceled. It may be infinite.</summary>
    public TimeSpan Limit { get; } = provider.ShutdownTimeout is var timeout && timeout == Timeout.InfiniteTimeSpan ? timeout : timeout * DrainFraction;

    /// <param name="drainAsync">Stops accepting work, and waits for the running work. Its token cancels that work. It may be called again.</param>
    /// <param name="isLast">Whether the participant accepts work until the others have drained.</param>
    public void Add(Func<CancellationToken, Task> drainAsync, bool isLast = false) => _participants.Enqueue((drainAsync, isLast));

    public Task StartingAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public async Task StoppingAsync(CancellationToken cancellationToken)
    {
        if (_participants.IsEmpty)
            return;

        // A handler may wait for ApplicationStopping, which IHost.StopAsync would signal only after this method.
        _lifetime?.StopApplication();
        using var limit = new CancellationTokenSource(Limit, _clock);
        using var cancellation = CancellationTokenSource.CreateLinkedTokenSource(limit.Token, cancellationToken);
        await DrainAsync(isLast: false, cancellation.Token).ConfigureAwait(false);
        await DrainAsync(isLast: true, cancellation.Token).ConfigureAwait(false);
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    private Task DrainAsync(bool isLast, CancellationToken cancellationToken) =>
        Task.WhenAll(_participants.Where(participant => participant.IsLast == isLast).Select(participant => participant.DrainAsync(cancellationToken)));
}
