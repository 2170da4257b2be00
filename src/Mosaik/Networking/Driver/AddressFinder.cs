using System.Net;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Networking.Driver;

/// <summary>
/// Discovers this node's public address behind NAT by querying relays and directly connected peers. The periodic queries also keep the NAT
/// mapping alive.
/// </summary>
/// <param name="transport">Returns the transport used for queries.</param>
/// <param name="peers">Returns the directly connected peers and their addresses.</param>
/// <param name="relays">Queries the relays for this node's observed addresses.</param>
/// <param name="timeProvider">The clock.</param>
/// <param name="scheduler">Runs continuations.</param>
internal sealed class AddressFinder(
    Func<ITransport> transport,
    Func<IReadOnlyList<(PeerId Peer, TransportAddress.Ip At)>> peers,
    Func<CancellationToken, Task<IReadOnlyList<IPEndPoint>>> relays,
    TimeProvider timeProvider,
    TaskScheduler scheduler)
{
    /// <summary>The number of peers queried per round. Several are needed, because some may be behind the same NAT.</summary>
    internal const int MaxAsked = 4;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(2);

    /// <summary>Below 30 s, after which NATs drop an unused mapping.</summary>
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(25);

    private static readonly TimeSpan FirstPause = TimeSpan.FromSeconds(1);

    private readonly Signal _wake = new(scheduler, timeProvider);
    private int _hasMoved;

    /// <summary>Invalidates earlier results, because the host may have joined another network. Thread-safe.</summary>
    public void OnMoved()
    {
        Volatile.Write(ref _hasMoved, 1);
        _wake.Set();
    }

    /// <summary>Starts the next round immediately. Thread-safe.</summary>
    public void AskSoon() => _wake.Set();

    /// <summary>Runs query rounds until cancelled.</summary>
    /// <param name="found">
    /// Receives each round's results, relays first: the observed address, and the address of the queried peer (null for a relay).
    /// </param>
    /// <param name="stop">Stops the loop.</param>
    public async Task RunAsync(Action<IReadOnlyList<(IPEndPoint Seen, IPAddress? Asked)>> found, CancellationToken stop)
    {
        var pause = FirstPause;
        try
        {
            while (true)
            {
                var hasMoved = Interlocked.Exchange(ref _hasMoved, 0) != 0;
                if (hasMoved)
                    pause = FirstPause;
                var asked = Choose(peers());
                var ofRelays = relays(stop);
                var ofPeers = await Task.WhenAll(asked.Select(p => AskAsync(p.Peer, p.At, stop))).ConfigureAwait(false);
                (IPEndPoint, IPAddress?)[] answers =
                [
                    .. (await ofRelays.ConfigureAwait(false)).Select(static seen => (seen, (IPAddress?)null)),
                    .. ofPeers.Zip(asked).Where(static a => a.First is not null).Select(static a => (a.First!, (IPAddress?)a.Second.At.Address)), // nulls were filtered out
                ];
                if (answers.Length > 0 || hasMoved)
                    found(answers);
                // Without an answer, retry sooner: there may be no peers yet, or none that supports this protocol.
                pause = answers.Length > 0 || pause * 2 > Interval ? Interval : asked.Count > 0 ? pause * 2 : pause;
                await _wake.WaitAsync(pause, stop).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            // The node is stopping.
        }
    }

    /// <summary>Selects peers on distinct hosts. Public addresses come first, because those peers are outside the NAT.</summary>
    private static List<(PeerId Peer, TransportAddress.Ip At)> Choose(IEnumerable<(PeerId Peer, TransportAddress.Ip At)> peers) =>
        [.. peers.DistinctBy(static p => p.At.Address).OrderBy(static p => DialOrder.IsPrivate(p.At.Address)).Take(MaxAsked)];

    private async Task<IPEndPoint?> AskAsync(PeerId peer, TransportAddress.Ip at, CancellationToken stop)
    {
        using var time = new CancellationTokenSource(Patience, timeProvider);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(time.Token, stop);
        try
        {
            var connection = await transport().ConnectAsync(peer, [at], WireProtocol.Address.Alpn, either.Token).ConfigureAwait(false);
            try
            {
                var end = await connection.WaitClosedAsync(either.Token).ConfigureAwait(false);
                return end.IsRemote && IPEndPoint.TryParse(end.Reason, out var seen) && seen.Port != 0 ? seen : null;
            }
            finally
            {
                connection.Abort(CloseCode.None, "");
            }
        }
        catch (Exception e) when (e is TransportException || (e is OperationCanceledException && !stop.IsCancellationRequested))
        {
            return null; // the peer is an older release, a Rust node, or gone
        }
    }
}
