using Microsoft.Extensions.Logging;
using Mosaik.Primitives;
using Mosaik.Protocols;
using Mosaik.Waiting;

namespace Mosaik.ServiceDiscovery.Driver;

/// <summary>
/// Checks whether one server is alive by sending it a heartbeat every second. Other signals are too slow: a crashed server stays in the
/// catalog for minutes, and its connection stays open for 30 s. Thread-safe.
/// </summary>
internal sealed partial class ServerProbe(Network network, PeerId peer, Action onAliveChanged, ILogger logger)
{
    /// <summary>The heartbeat protocol, in which the server echoes one byte.</summary>
    public static readonly ProtocolDefinition<byte, byte> HeartbeatProtocol = new("/mosaik.net/services/1") { MaxMessageBytes = 16 };

    /// <summary>A server that exceeds this timeout is excluded until it responds.</summary>
    public static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan HeartbeatInterval = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private bool? _isAlive;

    /// <summary>Whether the server responds, or null before the first response or failure.</summary>
    public bool? IsAlive
    {
        get
        {
            lock (_lock)
                return _isAlive;
        }
    }

    /// <summary>Probes the server until the token is cancelled or the node stops.</summary>
    public async Task RunAsync(CancellationToken stoppingToken)
    {
        var retryTimer = new Signal();
        try
        {
            while (!network.Local.Termination.IsCancellationRequested)
            {
                await SendHeartbeatsAsync(stoppingToken).ConfigureAwait(false);
                await retryTimer.WaitAsync(HeartbeatInterval, stoppingToken).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            // The server is no longer announced.
        }
    }

    /// <summary>Opens a link and sends heartbeats until the link fails.</summary>
    private async Task SendHeartbeatsAsync(CancellationToken stoppingToken)
    {
        try
        {
            var link = await AwaitResponseAsync(network.Protocols.DialAsync(HeartbeatProtocol, new EndpointAddress(peer), null, stoppingToken)).ConfigureAwait(false);
            await using var linkScope = link.ConfigureAwait(false);
            var closedTask = (Task)link.Closed;
            while (true)
            {
                await link.SendAsync(0, stoppingToken).ConfigureAwait(false);
                await AwaitResponseAsync(link.ReceiveAsync(stoppingToken)).ConfigureAwait(false);
                SetAlive(isAlive: true, "");
                await closedTask.WaitAsync(HeartbeatInterval, TimeProvider.System, stoppingToken).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
        catch (MosaikException error)
        {
            SetAlive(isAlive: false, error.Message);
        }
    }

    /// <summary>Marks the server as unresponsive after the timeout, but keeps waiting, so that it is included again promptly.</summary>
    private async Task<T> AwaitResponseAsync<T>(ValueTask<T> operation)
    {
        var task = operation.AsTask();
        await ((Task)task).WaitAsync(ResponseTimeout, TimeProvider.System).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!task.IsCompleted)
            SetAlive(isAlive: false, "It is not responding.");
        return await task.ConfigureAwait(false);
    }

    private void SetAlive(bool isAlive, string reason)
    {
        bool? wasAlive;
        lock (_lock)
            (wasAlive, _isAlive) = (_isAlive, isAlive);
        if (wasAlive == isAlive)
            return;
        if (!isAlive)
            LogExcluded(logger, peer, reason);
        else if (wasAlive is not null)
            LogIncluded(logger, peer);
        onAliveChanged();
    }

    [LoggerMessage(7601, LogLevel.Information, "Server {Peer:N} is excluded from service discovery: {Reason}", EventName = "LogLeftOut")]
    private static partial void LogExcluded(ILogger logger, PeerId peer, string reason);

    [LoggerMessage(7602, LogLevel.Information,
        "Server {Peer:N} is responding again and is included in service discovery", EventName = "LogBack")]
    private static partial void LogIncluded(ILogger logger, PeerId peer);
}
