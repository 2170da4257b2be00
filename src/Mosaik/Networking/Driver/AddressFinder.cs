using System.Net;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Networking.Driver;

/// <summary>
/// Discovers this node's public address behind NAT by querying relays and directly connected peers. A peer answers by closing the
/// connection, with the address that it observed as the close reason. The periodic queries also keep the NAT mapping alive.
/// </summary>
internal sealed class AddressFinder(
    Func<ITransport> getTransport,
    Func<IReadOnlyList<(PeerId Peer, TransportAddress.Ip At)>> peers,
    Func<CancellationToken, Task<IReadOnlyList<IPEndPoint>>> queryRelays,
    TimeProvider timeProvider,
    TaskScheduler scheduler)
{
    /// <summary>The number of peers queried per round. Several are needed, because some may be behind the same NAT.</summary>
    internal const int MaxQueriedPeers = 4;

    private static readonly TimeSpan QueryTimeout = TimeSpan.FromSeconds(2);

    /// <summary>The query interval. It is below 30 s, because NATs drop a mapping that is unused for that long.</summary>
    private static readonly TimeSpan QueryInterval = TimeSpan.FromSeconds(25);

    private static readonly TimeSpan InitialDelay = TimeSpan.FromSeconds(1);

    private readonly Signal _wake = new(scheduler, timeProvider);
    private int _networkChanged;

    /// <summary>Invalidates earlier results, because the host may have joined another network. Thread-safe.</summary>
    public void OnNetworkChanged()
    {
        Volatile.Write(ref _networkChanged, 1);
        _wake.Set();
    }

    /// <summary>Starts the next round immediately. Thread-safe.</summary>
    public void QueryNow() => _wake.Set();

    /// <summary>Runs query rounds until cancelled.</summary>
    /// <param name="onResults">
    /// Receives each round's results, relays first. Each result has this node's observed address and the address of the peer that observed
    /// it (null for a relay).
    /// </param>
    /// <param name="cancellationToken">Stops the loop.</param>
    public async Task RunAsync(Action<IReadOnlyList<(IPEndPoint Observed, IPAddress? Observer)>> onResults, CancellationToken cancellationToken)
    {
        var delay = InitialDelay;
        try
        {
            while (true)
            {
                var networkChanged = Interlocked.Exchange(ref _networkChanged, 0) != 0;
                if (networkChanged)
                    delay = InitialDelay;
                var queriedPeers = SelectPeers(peers()); // from the peers that are directly connected now
                var relayResults = queryRelays(cancellationToken);
                var peerResults = await Task.WhenAll(queriedPeers.Select(p => QueryAsync(p.Peer, p.At, cancellationToken))).ConfigureAwait(false);
                var relayAddresses = await relayResults.ConfigureAwait(false);
                var results = relayAddresses.Select(static address => (address, (IPAddress?)null)).ToList();
                foreach (var (observed, peer) in peerResults.Zip(queriedPeers))
                {
                    if (observed is not null)
                        results.Add((observed, peer.At.Address));
                }

                if (results.Count > 0 || networkChanged)
                    onResults(results);

                // Until the first response, retry sooner: there may be no peers yet, or none that supports this protocol. Back off only if
                // there were peers to ask.
                if (results.Count > 0 || delay * 2 > QueryInterval)
                    delay = QueryInterval;
                else if (queriedPeers.Count > 0)
                    delay *= 2;
                await _wake.WaitAsync(delay, cancellationToken).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            // The node is stopping.
        }
    }

    /// <summary>Selects peers on distinct hosts. Public addresses come first, because those peers are outside the NAT.</summary>
    private static List<(PeerId Peer, TransportAddress.Ip At)> SelectPeers(IEnumerable<(PeerId Peer, TransportAddress.Ip At)> peers) =>
        [.. peers.DistinctBy(static p => p.At.Address).OrderBy(static p => EndpointAddress.IsPrivate(p.At.Address)).Take(MaxQueriedPeers)];

    private async Task<IPEndPoint?> QueryAsync(PeerId peer, TransportAddress.Ip address, CancellationToken cancellationToken)
    {
        using var timeout = new CancellationTokenSource(QueryTimeout, timeProvider);
        using var linked = CancellationTokenSource.CreateLinkedTokenSource(timeout.Token, cancellationToken);
        try
        {
            var connection = await getTransport().ConnectAsync(peer, [address], WireProtocol.Address.Alpn, linked.Token).ConfigureAwait(false);
            try
            {
                var closeInfo = await connection.WaitClosedAsync(linked.Token).ConfigureAwait(false);
                return closeInfo.IsRemote && IPEndPoint.TryParse(closeInfo.Reason, out var observed) && observed.Port != 0 ? observed : null;
            }
            finally
            {
                connection.Abort(CloseCode.None, "");
            }
        }
        catch (Exception e) when (e is TransportException || (e is OperationCanceledException && !cancellationToken.IsCancellationRequested))
        {
            return null; // the peer runs Rust mosaik, or is unreachable
        }
    }
}
