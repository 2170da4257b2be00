using Microsoft.Extensions.Logging;
using Mosaik.Primitives;
using Mosaik.Protocols;
using Mosaik.Waiting;

namespace Mosaik.ServiceDiscovery.Driver;

/// <summary>
/// Checks whether one server is alive by sending it a heartbeat every second. Other signals are too slow: a crashed server stays in the
/// catalog for minutes, and its connection stays open for 30 s. Thread-safe.
/// </summary>
/// <param name="network">This node.</param>
/// <param name="peer">The server's node.</param>
/// <param name="changed">Called when <see cref="IsAlive"/> changes.</param>
/// <param name="logger">The logger.</param>
internal sealed partial class ServerProbe(Network network, PeerId peer, Action changed, ILogger logger)
{
    /// <summary>The heartbeat protocol, in which the server echoes one byte.</summary>
    public static readonly ProtocolDefinition<byte, byte> HeartbeatProtocol = new("/mosaik.net/services/1") { MaxMessageBytes = 16 };

    /// <summary>A server that exceeds this timeout is excluded until it responds.</summary>
    public static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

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
    public async Task RunAsync(CancellationToken stopping)
    {
        var pause = new Signal();
        try
        {
            while (!network.Local.Termination.IsCancellationRequested)
            {
                await SendHeartbeatsAsync(stopping).ConfigureAwait(false);
                await pause.WaitAsync(Interval, stopping).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            // The server is no longer announced.
        }
    }

    /// <summary>Opens a link and sends heartbeats until the link fails.</summary>
    private async Task SendHeartbeatsAsync(CancellationToken stopping)
    {
        try
        {
            var link = await AwaitResponseAsync(network.Protocols.DialAsync(HeartbeatProtocol, new EndpointAddress(peer), null, stopping)).ConfigureAwait(false);
            await using var closing = link.ConfigureAwait(false);
            var closed = (Task)link.Closed;
            while (true)
            {
                await link.SendAsync(0, stopping).ConfigureAwait(false);
                await AwaitResponseAsync(link.ReceiveAsync(stopping)).ConfigureAwait(false);
                SetAlive(isAlive: true, "");
                await closed.WaitAsync(Interval, TimeProvider.System, stopping).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
        catch (MosaikException error)
        {
            SetAlive(isAlive: false, error.Message);
        }
    }

    /// <summary>Marks the server as unresponsive after the timeout, but keeps waiting, so that it is included again promptly.</summary>
    private async Task<T> AwaitResponseAsync<T>(ValueTask<T> step)
    {
        var task = step.AsTask();
        await ((Task)task).WaitAsync(ResponseTimeout, TimeProvider.System).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!task.IsCompleted)
            SetAlive(isAlive: false, "It is not responding.");
        return await task.ConfigureAwait(false);
    }

    private void SetAlive(bool isAlive, string reason)
    {
        bool? before;
        lock (_lock)
            (before, _isAlive) = (_isAlive, isAlive);
        if (before == isAlive)
            return;
        if (!isAlive)
            LogExcluded(logger, peer, reason);
        else if (before is not null)
            LogIncluded(logger, peer);
        changed();
    }

    [LoggerMessage(7601, LogLevel.Information, "Server {Peer:N} is excluded from service discovery: {Reason}", EventName = "LogLeftOut")]
    private static partial void LogExcluded(ILogger logger, PeerId peer, string reason);

    [LoggerMessage(7602, LogLevel.Information,
        "Server {Peer:N} is responding again and is included in service discovery", EventName = "LogBack")]
    private static partial void LogIncluded(ILogger logger, PeerId peer);
}
