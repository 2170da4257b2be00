using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Mosaik.Hosting.Settings;

namespace Mosaik.Hosting.Driver;

/// <summary>
/// Makes a node leave its network after all other hosted services have stopped, but no later than shortly before the host's shutdown
/// timeout. A process supervisor may kill the process when that timeout expires. If the node had not left by then, its peers would have to
/// wait for failure detection. Only a <c>QuorumHoldTime</c> lets the departure outlast that timeout.
/// </summary>
/// <remarks>This service is registered first, so the host stops it last.</remarks>
internal sealed class NodeDeparture(IServiceProvider provider, NodeStarter starter) : IHostedLifecycleService, IDisposable
{
    /// <summary>The part of the shutdown timeout that is reserved for leaving. At most a quarter of the timeout is reserved.</summary>
    private static readonly TimeSpan ReservedLeaveTime = TimeSpan.FromSeconds(2);

    // A host can be stopped twice concurrently, and the first caller may already have disposed the provider.
    private readonly TimeSpan _shutdownTimeout = provider.ShutdownTimeout;
    private readonly TimeProvider _clock = provider.Clock;
    private readonly ILogger _logger = provider.Logger;

    private readonly Lock _lock = new();
    private readonly CancellationTokenSource _deadlineCancellation = new();
    private CancellationTokenRegistration _stoppingRegistration;
    private Task? _deadlineTask;
    private long? _stoppingAt;

    /// <summary>The time from the start of the shutdown until the node must start leaving, or null without a shutdown timeout.</summary>
    private TimeSpan? MaxLeaveDelay => _shutdownTimeout != Timeout.InfiniteTimeSpan
        ? _shutdownTimeout - GetLeaveTime(_shutdownTimeout)
        : null;

    public Task StartingAsync(CancellationToken cancellationToken)
    {
        starter.IsHostStarting = true;
        if (provider.GetService<IHostApplicationLifetime>() is not { } lifetime)
            return Task.CompletedTask;
        _stoppingRegistration = lifetime.ApplicationStopping.Register(() =>
        {
            // A shutdown during startup makes the web server throw, which would otherwise crash the process.
            if (!lifetime.ApplicationStarted.IsCancellationRequested)
                CanceledStartup.SuppressCrash(cancellationToken);
            StartDeadline();
        });
        return Task.CompletedTask;
    }

    public Task StartAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StartedAsync(CancellationToken cancellationToken)
    {
        starter.IsHostStarting = false;
        return Task.CompletedTask;
    }

    public Task StoppingAsync(CancellationToken cancellationToken)
    {
        StartDeadline();
        return Task.CompletedTask;
    }

    public Task StopAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public Task StoppedAsync(CancellationToken cancellationToken)
    {
        _deadlineCancellation.Cancel();
        var elapsed = _stoppingAt is { } startedAt ? _clock.GetElapsedTime(startedAt) : TimeSpan.Zero;
        return starter.LeaveAsync(cancellationToken, MaxLeaveDelay is { } maxDelay ? maxDelay - elapsed : null);
    }

    public void Dispose()
    {
        _stoppingRegistration.Dispose();
        _deadlineCancellation.Cancel();
    }

    private static TimeSpan GetLeaveTime(TimeSpan timeout) => timeout / 4 < ReservedLeaveTime ? timeout / 4 : ReservedLeaveTime;

    private void StartDeadline()
    {
        lock (_lock)
            _deadlineTask ??= LeaveAtDeadlineAsync();
    }

    private async Task LeaveAtDeadlineAsync()
    {
        if (MaxLeaveDelay is not { } maxDelay)
            return;
        _stoppingAt = _clock.GetTimestamp();
        await Task.Delay(maxDelay, _clock, _deadlineCancellation.Token).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (_deadlineCancellation.IsCancellationRequested)
            return;
        HostingLog.LeavingBeforeServicesStopped(_logger, DurationText.Format(_shutdownTimeout));
        await starter.LeaveAsync(CancellationToken.None, handoverTimeout: TimeSpan.Zero).ConfigureAwait(false);
    }
}
