using System.Net;
using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Networking.Driver;

/// <summary>
/// Finds out at which address others see this node, if a router changes it, by asking relays, and the peers to which it has direct
/// connections. Asking again and again also keeps the way in open.
/// </summary>
/// <param name="transport">Dials.</param>
/// <param name="peers">Peers with a direct connection, and where they are.</param>
/// <param name="relays">What relays answer.</param>
/// <param name="timeProvider">The clock.</param>
/// <param name="scheduler">Where it continues.</param>
internal sealed class AddressFinder(
    Func<ITransport> transport,
    Func<IReadOnlyList<(PeerId Peer, TransportAddress.Ip At)>> peers,
    Func<CancellationToken, Task<IReadOnlyList<IPEndPoint>>> relays,
    TimeProvider timeProvider,
    TaskScheduler scheduler)
{
    /// <summary>Peers that are asked at a time: some may be on this side of the router.</summary>
    internal const int MaxAsked = 4;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(2);

    /// <summary>Routers forget a way that was not used for 30 s.</summary>
    private static readonly TimeSpan Interval = TimeSpan.FromSeconds(25);

    private static readonly TimeSpan FirstPause = TimeSpan.FromSeconds(1);

    private readonly Signal _wake = new(scheduler, timeProvider);
    private int _hasMoved;

    /// <summary>This machine may be on another network: what was found there does not hold any more. On any thread.</summary>
    public void OnMoved()
    {
        Volatile.Write(ref _hasMoved, 1);
        _wake.Set();
    }

    /// <summary>The next round comes at once. On any thread.</summary>
    public void AskSoon() => _wake.Set();

    /// <summary>Asks until it is stopped.</summary>
    /// <param name="found">Gets the answers of each round, those of relays first: where the node is seen, and where a peer was asked.</param>
    /// <param name="stop">Ends it.</param>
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
                    .. ofPeers.Zip(asked).Where(static a => a.First is not null).Select(static a => (a.First!, (IPAddress?)a.Second.At.Address)), // looked at
                ];
                if (answers.Length > 0 || hasMoved)
                    found(answers);
                // Nobody may be there yet, or nobody who knows the question.
                pause = answers.Length > 0 || pause * 2 > Interval ? Interval : asked.Count > 0 ? pause * 2 : pause;
                await _wake.WaitAsync(pause, stop).ConfigureAwait(false);
            }
        }
        catch (OperationCanceledException)
        {
            // The node stops.
        }
    }

    /// <summary>Peers on different hosts, those that everybody can reach first: these are outside.</summary>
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
            return null; // an older node, one of Rust, or nobody there any more
        }
    }
}
