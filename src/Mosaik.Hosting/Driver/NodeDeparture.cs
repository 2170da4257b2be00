using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Hosting.Settings;

namespace Mosaik.Hosting.Driver;

/// <summary>
/// Makes a node leave its network after all other hosted services have stopped, or at the latest just before the shutdown timeout. A
/// process supervisor with the same timeout kills the process then, and peers would notice only after their own timeouts.
/// </summary>
/// <remarks>This service is registered first, so the host stops it last.</remarks>
internal sealed class NodeDeparture(IServiceProvider provider, NodeStarter starter) : IHostedLifecycleService, IDisposable
{
    /// <summary>The part of the shutdown timeout that is reserved for leaving. At most a quarter of the timeout is reserved.</summary>
    private static readonly TimeSpan Reserve = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _stopped = new();
    private CancellationTokenRegistration _onStopping;
    private Task? _lastCall;
    private long? _stoppingAt;

    /// <summary>How long after the start of the shutdown the node has to leave; null if the host has no timeout.</summary>
    private TimeSpan? Patience => provider.ShutdownTimeout is var timeout && timeout != Timeout.InfiniteTimeSpan
        ? timeout - (timeout / 4 < Reserve ? timeout / 4 : Reserve)
        : null;

    /// <inheritdoc/>
    public Task StartingAsync(CancellationToken cancellationToken)
    {
        if (provider.GetService<IHostApplicationLifetime>() is not { } lifetime)
            return Task.CompletedTask;
        _onStopping = lifetime.ApplicationStopping.Register(() =>
        {
            if (!lifetime.ApplicationStarted.IsCancellationRequested)
                AbandonedStart.Excuse(cancellationToken);
            WatchTime();
        });
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <inheritdoc/>
    public Task StartedAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <inheritdoc/>
    public Task StoppingAsync(CancellationToken cancellationToken)
    {
        WatchTime();
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <inheritdoc/>
    public Task StoppedAsync(CancellationToken cancellationToken)
    {
        _stopped.Cancel();
        var spent = _stoppingAt is { } began ? provider.Clock.GetElapsedTime(began) : TimeSpan.Zero;
        return starter.LeaveAsync(cancellationToken, Patience is { } patience ? patience - spent : null);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _onStopping.Dispose();
        _stopped.Cancel();
    }

    private void WatchTime()
    {
        lock (_lock)
            _lastCall ??= LeaveInTimeAsync();
    }

    private async Task LeaveInTimeAsync()
    {
        var (timeout, logger) = (provider.ShutdownTimeout, provider.Logger);
        if (Patience is not { } patience)
            return;
        _stoppingAt = provider.Clock.GetTimestamp();
        await Task.Delay(patience, provider.Clock, _stopped.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (_stopped.IsCancellationRequested)
            return;
        HostingLog.LeavesEarly(logger, DurationText.Of(timeout));
        await starter.LeaveAsync(CancellationToken.None).ConfigureAwait(false);
    }
}
