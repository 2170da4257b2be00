using Mosaik.Networking;
using Mosaik.Waiting;

namespace Mosaik.Monitoring.Driver;

/// <summary>
/// Shares one <see cref="Watcher"/> (a network monitor) among an application's dashboards and health checks. The watcher starts on first
/// use and stops ten minutes after the last use, so that the collected history survives a page reload. Thread-safe.
/// </summary>
internal sealed class SharedWatcher(LocalNode node, Func<WatchSettings, Watcher> createWatcher)
{
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromMinutes(10);

    private readonly Lock _lock = new();
    private Watcher? _watcher;
    private TimeSpan _lastUsedAt;

    /// <summary>Returns the watcher. Callers must call this method repeatedly to keep the watcher running.</summary>
    /// <exception cref="NetworkClosedException">The node has stopped.</exception>
    public Watcher GetOrStart()
    {
        lock (_lock)
        {
            if (node.Termination.IsCancellationRequested)
                throw new NetworkClosedException();
            _lastUsedAt = node.Now;
            if (_watcher is not null)
                return _watcher;
            var watcher = _watcher = createWatcher(new WatchSettings { IncludesSelf = true });
            node.StartBackgroundTask(() => DisposeWhenIdleAsync(watcher));
            return watcher;
        }
    }

    private async Task DisposeWhenIdleAsync(Watcher watcher)
    {
        await using var disposal = watcher.ConfigureAwait(false);
        var delayTimer = new Signal(node.Links.Scheduler, node.Links.TimeProvider);
        try
        {
            while (GetRemainingTimeOrExpire() is { } remainingTime)
                await delayTimer.WaitAsync(remainingTime, node.Termination).ConfigureAwait(false);
        }
        catch (OperationCanceledException)
        {
            // The node is stopping.
        }
    }

    /// <summary>
    /// Returns the time until the watcher expires. If it has expired, returns null, and the next call to <see cref="GetOrStart"/> starts a new
    /// watcher.
    /// </summary>
    private TimeSpan? GetRemainingTimeOrExpire()
    {
        lock (_lock)
        {
            var remainingTime = _lastUsedAt + IdleTimeout - node.Now;
            if (remainingTime > TimeSpan.Zero)
                return remainingTime;
            _watcher = null;
            return null;
        }
    }
}
