using Microsoft.Extensions.Logging;
using Mosaik.Primitives;
using Mosaik.Protocols;
using Mosaik.Waiting;

namespace Mosaik.ServiceDiscovery.Driver;

/// <summary>
/// Sends a heartbeat to one server every second. A crashed server stays in the catalog for minutes, and its connection stays open for 30 s.
/// Thread-safe.
/// </summary>
/// <param name="network">This node.</param>
/// <param name="peer">The server's node.</param>
/// <param name="changed">Called when <see cref="IsAlive"/> changes.</param>
/// <param name="logger">The logger.</param>
internal sealed partial class ServerWatch(Network network, PeerId peer, Action changed, ILogger logger)
{
    /// <summary>The heartbeat protocol, in which the server echoes one byte.</summary>
    public static readonly ProtocolDefinition<byte, byte> Pulse = new("/mosaik.net/services/1") { MaxMessageBytes = 16 };

    /// <summary>A server that exceeds this timeout is excluded until it responds.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(2);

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
    public async Task RunAsync(CancellationToken end)
    {
        var pause = new Signal();
        try
        {
            while (!network.Local.Termination.IsCancellationRequested)
            {
                await AskAsync(end).ConfigureAwait(false);
                await pause.WaitAsync(Interval, end).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            // The server is no longer announced.
        }
    }

    /// <summary>Opens a link and sends heartbeats until the link fails.</summary>
    private async Task AskAsync(CancellationToken end)
    {
        try
        {
            var link = await InTimeAsync(network.Protocols.DialAsync(Pulse, new EndpointAddress(peer), null, end)).ConfigureAwait(false);
            await using var closing = link.ConfigureAwait(false);
            var closed = (Task)link.Closed;
            while (true)
            {
                await link.SendAsync(0, end).ConfigureAwait(false);
                await InTimeAsync(link.ReceiveAsync(end)).ConfigureAwait(false);
                Note(isAlive: true, "");
                await closed.WaitAsync(Interval, TimeProvider.System, end).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
            }
        }
        catch (MosaikException error)
        {
            Note(isAlive: false, error.Message);
        }
    }

    /// <summary>
    /// Marks the server as unresponsive after the timeout but keeps waiting, so that a stalled server is included again as soon as it
    /// responds.
    /// </summary>
    private async Task<T> InTimeAsync<T>(ValueTask<T> step)
    {
        var task = step.AsTask();
        await ((Task)task).WaitAsync(Patience, TimeProvider.System).ConfigureAwait(ConfigureAwaitOptions.SuppressThrowing);
        if (!task.IsCompleted)
            Note(isAlive: false, "It is not responding.");
        return await task.ConfigureAwait(false);
    }

    private void Note(bool isAlive, string reason)
    {
        bool? before;
        lock (_lock)
            (before, _isAlive) = (_isAlive, isAlive);
        if (before == isAlive)
            return;
        if (!isAlive)
            LogLeftOut(logger, peer, reason);
        else if (before is not null)
            LogBack(logger, peer);
        changed();
    }

    [LoggerMessage(7601, LogLevel.Information, "Server {Peer:N} is excluded from service discovery: {Reason}")]
    private static partial void LogLeftOut(ILogger logger, PeerId peer, string reason);

    [LoggerMessage(7602, LogLevel.Information,
        "Server {Peer:N} is responding again and is included in service discovery")]
    private static partial void LogBack(ILogger logger, PeerId peer);
}
