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
    private static readonly TimeSpan LeaveReserve = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _stopped = new();
    private CancellationTokenRegistration _onStopping;
    private Task? _deadlineTask;
    private long? _stoppingAt;

    /// <summary>How long after the start of the shutdown the node has to leave; null if the host has no timeout.</summary>
    private TimeSpan? LeaveDeadline => provider.ShutdownTimeout is var timeout && timeout != Timeout.InfiniteTimeSpan
        ? timeout - (timeout / 4 < LeaveReserve ? timeout / 4 : LeaveReserve)
        : null;

    /// <inheritdoc/>
    public Task StartingAsync(CancellationToken cancellationToken)
    {
        if (provider.GetService<IHostApplicationLifetime>() is not { } lifetime)
            return Task.CompletedTask;
        _onStopping = lifetime.ApplicationStopping.Register(() =>
        {
            if (!lifetime.ApplicationStarted.IsCancellationRequested)
                CanceledStartup.SuppressCrash(cancellationToken);
            StartDeadline();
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
        StartDeadline();
        return Task.CompletedTask;
    }

    /// <inheritdoc/>
    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    /// <inheritdoc/>
    public Task StoppedAsync(CancellationToken cancellationToken)
    {
        _stopped.Cancel();
        var elapsed = _stoppingAt is { } startedAt ? provider.Clock.GetElapsedTime(startedAt) : TimeSpan.Zero;
        return starter.LeaveAsync(cancellationToken, LeaveDeadline is { } deadline ? deadline - elapsed : null);
    }

    /// <inheritdoc/>
    public void Dispose()
    {
        _onStopping.Dispose();
        _stopped.Cancel();
    }

    private void StartDeadline()
    {
        lock (_lock)
            _deadlineTask ??= LeaveAtDeadlineAsync();
    }

    private async Task LeaveAtDeadlineAsync()
    {
        var (timeout, logger) = (provider.ShutdownTimeout, provider.Logger);
        if (LeaveDeadline is not { } deadline)
            return;
        _stoppingAt = provider.Clock.GetTimestamp();
        await Task.Delay(deadline, provider.Clock, _stopped.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (_stopped.IsCancellationRequested)
            return;
        HostingLog.LeavesEarly(logger, DurationText.Format(timeout));
        await starter.LeaveAsync(CancellationToken.None).ConfigureAwait(false);
    }
}
