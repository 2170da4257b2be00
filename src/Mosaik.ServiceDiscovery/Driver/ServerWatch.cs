using Microsoft.Extensions.Logging;
using Mosaik.Primitives;
using Mosaik.Protocols;
using Mosaik.Waiting;

namespace Mosaik.ServiceDiscovery.Driver;

/// <summary>
/// Asks one server every second whether it is alive: the catalog keeps a killed one for minutes, and a connection for half a minute. Thread-safe.
/// </summary>
/// <param name="network">This node.</param>
/// <param name="peer">That of the server.</param>
/// <param name="changed">Told when <see cref="IsAlive"/> has changed.</param>
/// <param name="logger">Where it logs.</param>
internal sealed partial class ServerWatch(Network network, PeerId peer, Action changed, ILogger logger)
{
    /// <summary>A byte, which comes back.</summary>
    public static readonly ProtocolDefinition<byte, byte> Pulse = new("/mosaik.net/services/1") { MaxMessageBytes = 16 };

    /// <summary>A server that takes longer to answer is left out until it does.</summary>
    public static readonly TimeSpan Patience = TimeSpan.FromSeconds(2);

    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(1);

    private readonly Lock _lock = new();
    private bool? _isAlive;

    /// <summary>Null = it has not had its time yet.</summary>
    public bool? IsAlive
    {
        get
        {
            lock (_lock)
                return _isAlive;
        }
    }

    /// <summary>Asks until the token or the node ends.</summary>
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
            // It is not announced any more.
        }
    }

    /// <summary>For as long as one link lasts.</summary>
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

    /// <summary>Goes on waiting when the time is over: a server that only stalls is back with its answer.</summary>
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
