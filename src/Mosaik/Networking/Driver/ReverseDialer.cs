using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Networking.Driver;

/// <summary>
/// Performs NAT hole punching for a peer that has connected to this node through a relay. Only the peer, as the QUIC client, can migrate
/// the connection to a direct path, but this node's NAT may drop packets from hosts that the node has not contacted. This node therefore
/// connects back to the peer. That opens the NAT, and shows the peer which address to send to.
/// </summary>
internal sealed class ReverseDialer(ITransport transport, TimeProvider timeProvider, TaskScheduler scheduler)
{
    private static readonly TimeSpan InitialDelay = TimeSpan.FromSeconds(1);
    private static readonly TimeSpan MaxDelay = TimeSpan.FromMinutes(1);
    private static readonly TimeSpan ConnectTimeout = TimeSpan.FromSeconds(2);

    private readonly Lock _lock = new();
    private readonly HashSet<PeerId> _activePeers = [];

    /// <summary>Keeps connecting to a peer while it has any relayed inbound connection to this node. At most one loop runs per peer.</summary>
    public async Task RunAsync(
        PeerId peer, Func<bool> isRelayed, Func<IReadOnlyList<TransportAddress>> addresses, CancellationToken cancellationToken)
    {
        lock (_lock)
        {
            if (!_activePeers.Add(peer))
                return;
        }

        try
        {
            var delay = InitialDelay;
            var delaySignal = new Signal(scheduler, timeProvider);
            while (!TryFinish(peer, isRelayed))
            {
                TransportAddress[] directAddresses = [.. addresses().OfType<TransportAddress.Ip>()];
                if (directAddresses.Length > 0)
                    await ConnectOnceAsync(peer, directAddresses, cancellationToken).ConfigureAwait(false);
                await delaySignal.WaitAsync(delay, cancellationToken).ConfigureAwait(false);
                delay = 2 * delay < MaxDelay ? 2 * delay : MaxDelay;
            }
        }
        catch (OperationCanceledException)
        {
            // The node is stopping.
        }
    }

    /// <summary>Checks and unregisters atomically, so that a concurrently opened connection is either seen here or starts a new loop.</summary>
    private bool TryFinish(PeerId peer, Func<bool> isRelayed)
    {
        lock (_lock)
            return !isRelayed() && _activePeers.Remove(peer);
    }

    private async ValueTask ConnectOnceAsync(PeerId peer, TransportAddress[] addresses, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(ConnectTimeout, timeProvider);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            var connection = await transport.ConnectAsync(peer, addresses, WireProtocol.Ping.Alpn, linked.Token).ConfigureAwait(false);
            await connection.CloseAsync(CloseCode.None, "").ConfigureAwait(false); // the peer has now observed this node's address
        }
        catch (Exception e) when (e is TransportException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            // There is no direct path in this direction either, at least not yet.
        }
    }
}
