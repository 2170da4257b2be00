using System.Net;
using Microsoft.Extensions.Logging;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol.Routers;
using Mosaik.Networking.Transport.Relay;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Networking.Transport.Routers;

/// <summary>
/// Negotiates port guessing attempts with peers whose connections remain relayed (docs/protocol/routers.md#port-guessing). A path that is
/// found serves all connections to that peer.
/// </summary>
/// <remarks>Thread-safe.</remarks>
/// <param name="endpoint">The QUIC endpoint that connects and sends guesses.</param>
/// <param name="local">The local address on which ports are opened.</param>
/// <param name="options">The node's transport options.</param>
/// <param name="tasks">Runs the attempts.</param>
/// <param name="found">Called when <see cref="WayTo"/> has a new path for a peer. Must not block or throw.</param>
/// <param name="logger">Logs the outcome of each attempt.</param>
/// <param name="stop">Cancels all attempts.</param>
internal sealed class PortGuesser(
    QuicEndpoint endpoint, IPAddress local, TransportOptions options, TaskSet tasks, Action<PeerId> found, ILogger logger, CancellationToken stop)
{
    /// <summary>The protocol name. Rust nodes do not support it.</summary>
    public const string Alpn = "/mosaik/ports/1";

    /// <summary>Application close codes.</summary>
    private const ulong Done = 0, Busy = 1;

    private static readonly TimeSpan Patience = TimeSpan.FromSeconds(6);

    private readonly Lock _lock = new();
    private readonly GuessPlan _plan = new(options.SecretKey.PeerId);
    private readonly List<GuessAttempt> _attempts = [];
    private readonly long _epoch = options.TimeProvider.GetTimestamp();
    private OutsideView? _view;
    private IPAddress? _seenAt;

    private TimeSpan Now => options.TimeProvider.GetElapsedTime(_epoch);

    /// <summary>Returns the direct path last found to a peer, or null.</summary>
    public IPEndPoint? WayTo(PeerId peer)
    {
        lock (_lock)
            return _plan.WayTo(peer);
    }

    /// <summary>Sets this node's observed NAT behavior. Null means that it is unknown or that guessing is unnecessary.</summary>
    public void SetView(OutsideView? view)
    {
        bool hasMoved;
        lock (_lock)
        {
            hasMoved = view is not null && !view.Address.Address.Equals(_seenAt);
            (_view, _seenAt) = (view, view?.Address.Address ?? _seenAt);
            if (hasMoved)
                _plan.Forget();
        }

        if (hasMoved)
            endpoint.CloseSideSockets();
    }

    /// <summary>Handles a non-QUIC datagram on the node's main port. Does not block.</summary>
    public void OnReceived(IPEndPoint from, ReadOnlySpan<byte> datagram)
    {
        GuessAttempt[] attempts;
        lock (_lock)
            attempts = [.. _attempts];
        foreach (var attempt in attempts)
            attempt.OnReceived(from, datagram);
    }

    /// <summary>Starts an attempt, if one is due, for an outbound connection that has found no direct path. Does not block.</summary>
    public void OnStillRelayed(RelayEndPoint at)
    {
        lock (_lock)
        {
            if (_view is not { } view || _plan.TryDial(Now, at.Peer) is not { } round)
                return;
            var own = new GuessOffer(view, round);
            tasks.Start(() => RunAsync(at.Peer, own, token => endpoint.ConnectAsync(at, at.Peer.ToByteArray(), [Alpn], token), isDialler: true));
        }
    }

    /// <summary>
    /// Takes ownership of an inbound <see cref="Alpn"/> connection, and closes it unless the peer is admitted. Does not block.
    /// </summary>
    public void Serve(QuicConnection connection, Func<PeerId, bool> isAdmitted)
    {
        var peer = PeerId.FromRawUnchecked(connection.PeerKey.Span); // authenticated by the handshake
        var isKnown = isAdmitted(peer);
        OutsideView? view;
        lock (_lock)
        {
            view = isKnown ? _view : null;
            if (view is not null && _plan.TryAccept(Now, peer))
            {
                tasks.Start(() => RunAsync(peer, new GuessOffer(view, 0), _ => new(connection), isDialler: false));
                return;
            }
        }

        connection.Abort(view is null ? Done : Busy);
    }

    private static async Task<GuessOffer?> ReadOfferAsync(QuicStream stream, CancellationToken token)
    {
        var bytes = new byte[GuessOffer.Length];
        var length = 0;
        while (length < bytes.Length && await stream.ReadAsync(bytes.AsMemory(length), token).ConfigureAwait(false) is > 0 and var read)
            length += read;
        return GuessOffer.Read(bytes.AsSpan(0, length));
    }

    private async Task RunAsync(PeerId peer, GuessOffer own, Func<CancellationToken, ValueTask<QuicConnection>> connect, bool isDialler)
    {
        using var time = new CancellationTokenSource(Patience, options.TimeProvider);
        using var either = CancellationTokenSource.CreateLinkedTokenSource(time.Token, stop);
        var attempt = new GuessAttempt(endpoint, local, options);
        var isFound = false;
        QuicConnection? connection = null;
        lock (_lock)
            _attempts.Add(attempt);
        try
        {
            connection = await connect(either.Token).ConfigureAwait(false);
            await TakePartAsync(connection, own, attempt, OnFound, either.Token).ConfigureAwait(false);
        }
        catch (Exception e) when (e is QuicException or OperationCanceledException or ObjectDisposedException)
        {
            // The peer does not support the protocol, closed the connection or timed out. The outcome depends on the progress made.
        }
        finally
        {
            var outcome = isFound ? GuessOutcome.Found
                : attempt.Sent > 0 ? GuessOutcome.Missed
                : connection?.CloseInfo is { Kind: QuicCloseKind.Application, IsRemote: true, Code: Busy } ? GuessOutcome.Busy : GuessOutcome.Declined;
            connection?.Abort(Done);
            lock (_lock)
            {
                _attempts.Remove(attempt);
                _plan.End(Now, peer, isDialler, outcome, attempt.Sent);
            }

            RouterLog.Guessed(logger, peer, outcome, attempt.Sent);
        }

        void OnFound(IPEndPoint way)
        {
            isFound = true;
            lock (_lock)
                _plan.OnFound(peer, way);
            found(peer);
        }
    }

    private static async Task TakePartAsync(QuicConnection connection, GuessOffer own, GuessAttempt attempt, Action<IPEndPoint> onFound, CancellationToken token)
    {
        var stream = await (connection.IsClient
            ? connection.OpenStreamAsync(QuicStreamDirection.Bidirectional, token)
            : connection.AcceptStreamAsync(QuicStreamDirection.Bidirectional, token)).ConfigureAwait(false);
        await stream.WriteAsync(own.Write(), token).ConfigureAwait(false);
        // An external peer must not be able to direct probes at this node's private network.
        if (await ReadOfferAsync(stream, token).ConfigureAwait(false) is not { } other
            || (DialOrder.IsPrivate(other.View.Address.Address) && !DialOrder.IsPrivate(own.View.Address.Address))
            || (connection.IsClient ? GuessOffer.DiallerOpens(own, other) : GuessOffer.DiallerOpens(other, own)) is not { } diallerOpens)
        {
            return;
        }

        await (diallerOpens == connection.IsClient
            ? attempt.OpenAsync(connection, stream, other.View.Address, onFound, token)
            : attempt.GuessAsync(connection, stream, other, onFound, token)).ConfigureAwait(false);
    }
}
