using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Mosaik.Hosting.Settings;

namespace Mosaik.Hosting.Driver;

/// <summary>
/// Has a node leave its network when all services of the host have stopped, and within the host's time-out whatever they do: a supervisor
/// that allows as long kills the process then, and the others would miss the node only after their own time-outs.
/// </summary>
/// <remarks>It is the first of the host's services, which are stopped in the opposite order.</remarks>
internal sealed class NodeDeparture(IServiceProvider provider, NodeStarter starter) : IHostedLifecycleService, IDisposable
{
    /// <summary>What is kept of the time-out for the goodbye; of a short one a quarter.</summary>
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
