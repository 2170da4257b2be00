using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;

namespace Mosaik.Networking.Driver;

/// <summary>
/// One connection that carries one bidirectional stream of framed messages, for one exchange or subscription with one
/// peer.
/// </summary>
/// <remarks>
/// <para>The client opens the stream and must send first, because the server sees the stream only when data arrives. Normally, the side
/// that receives the last message closes the link. A side that must close after sending calls <see cref="CloseAsync(CloseCode)"/>, which
/// first waits for the data to be acknowledged. It must not finish the stream, because the peer treats a FIN as an error.</para>
/// <para>The owner is the component that opened or accepted the link. The link closes itself with these codes:</para>
/// <list type="bullet">
/// <item>Cancelled: the owner's token or an operation was cancelled, or a deadline expired.</item>
/// <item>UnexpectedClose: the peer sent a FIN or reset the stream.</item>
/// <item>ProtocolViolation: the peer sent an oversized or undecodable message, or opened a second stream.</item>
/// </list>
/// <para>Raft groups use their own codes for an expired deadline (30408) and for an invalid handshake message (30400).</para>
/// </remarks>
internal sealed class Link : IAsyncDisposable
{
    private static readonly TimeSpan AcknowledgementTimeout = TimeSpan.FromSeconds(1);

    private readonly LinkState _state;
    private readonly Task _extraStreamMonitor;

    private Link(LinkState state, int maxInboundPayload)
    {
        _state = state;
        Sender = new LinkSender(state, int.MaxValue);
        Receiver = new LinkReceiver(state, maxInboundPayload);
        _extraStreamMonitor = Task.WhenAll(
            RejectExtraStreamsAsync(TransportStreamDirection.Bidirectional), RejectExtraStreamsAsync(TransportStreamDirection.Unidirectional));
    }

    public PeerId RemoteId => _state.RemoteId;

    /// <summary>The negotiated protocol name.</summary>
    public string Alpn => _state.Connection.Alpn;

    /// <summary>Whether the owner's token has cancelled the link.</summary>
    public bool IsCancelled => _state.IsCancelled;

    /// <summary>The smoothed round-trip time of the path in use; null if unknown.</summary>
    public TimeSpan? Rtt => _state.Connection.Rtt;

    public ITransportConnection Connection => _state.Connection;

    /// <summary>The sending half, which may be used concurrently with the receiving half.</summary>
    public LinkSender Sender { get; }

    public LinkReceiver Receiver { get; }

    /// <summary>Opens the link's stream on an outbound connection.</summary>
    public static async ValueTask<Link> OpenAsync(
        LinkContext context,
        WireProtocol protocol,
        ITransportConnection connection,
        CancellationToken ownerToken,
        CancellationToken cancellationToken)
    {
        try
        {
            var stream = await connection
                .OpenStreamAsync(TransportStreamDirection.Bidirectional, cancellationToken).ConfigureAwait(false);
            context.Metrics.OnOpened();
            return new Link(new LinkState(context, protocol, connection, stream, ownerToken), protocol.MaxInboundPayload);
        }
        catch (OperationCanceledException)
        {
            connection.Abort(CloseCode.Cancelled, CloseCode.Cancelled.Name);
            throw;
        }
        catch (TransportException e)
        {
            throw CreateIoException(LinkPhase.Open, connection, e);
        }
    }

    /// <summary>Accepts the link's stream on an inbound connection.</summary>
    public static async ValueTask<Link> AcceptAsync(
        LinkContext context,
        WireProtocol protocol,
        ITransportConnection connection,
        Deadline deadline,
        CancellationToken ownerToken)
    {
        if (!protocol.AcceptedAlpn.Contains(connection.Alpn, StringComparer.Ordinal))
        {
            connection.Abort(CloseCode.InvalidAlpn, CloseCode.InvalidAlpn.Name);
            context.OnRefused("unexpected protocol", connection.RemoteId, connection.Alpn);
            throw new LinkException(
                LinkPhase.Accept,
                LinkErrorKind.InvalidAlpn,
                connection.RemoteId,
                $"{connection.RemoteId:N} uses the protocol {connection.Alpn}, but {protocol.Alpn} was expected.")
            {
                ExpectedAlpn = protocol.Alpn,
                ReceivedAlpn = connection.Alpn,
            };
        }

        try
        {
            var stream = await connection
                .AcceptStreamAsync(TransportStreamDirection.Bidirectional, deadline.Token).ConfigureAwait(false);
            var state = new LinkState(context, protocol, connection, stream, ownerToken);
            context.Metrics.OnOpened();
            return new Link(state, protocol.MaxInboundPayload);
        }
        catch (OperationCanceledException e)
        {
            var code = deadline.IsExpired ? deadline.TimeoutCloseCode ?? protocol.TimeoutCode : CloseCode.Cancelled;
            connection.Abort(code, code.Name);
            if (deadline.IsExpired)
                throw deadline.ToException(e);
            throw;
        }
        catch (TransportException e)
        {
            throw CreateIoException(LinkPhase.Accept, connection, e);
        }
    }

    /// <inheritdoc cref="LinkSender.SendAsync{T}(T, IFrameCodec{T}, CancellationToken)"/>
    public ValueTask<int> SendAsync<T>(T value, IFrameCodec<T> codec, CancellationToken cancellationToken = default) =>
        Sender.SendAsync(value, codec, cancellationToken);

    /// <inheritdoc cref="LinkSender.SendAsync{T}(T, IFrameCodec{T}, Deadline)"/>
    public ValueTask<int> SendAsync<T>(T value, IFrameCodec<T> codec, Deadline deadline) =>
        Sender.SendAsync(value, codec, deadline);

    /// <inheritdoc cref="LinkSender.SendRawAsync(ReadOnlyMemory{byte}, CancellationToken)"/>
    public ValueTask<int> SendRawAsync(ReadOnlyMemory<byte> payload, CancellationToken cancellationToken = default) =>
        Sender.SendRawAsync(payload, cancellationToken);

    /// <inheritdoc cref="LinkSender.SendRawAsync(ReadOnlyMemory{byte}, Deadline)"/>
    public ValueTask<int> SendRawAsync(ReadOnlyMemory<byte> payload, Deadline deadline) =>
        Sender.SendRawAsync(payload, deadline);

    /// <inheritdoc cref="LinkReceiver.ReceiveAsync(CancellationToken)"/>
    public ValueTask<ReadOnlyMemory<byte>> ReceiveAsync(CancellationToken cancellationToken = default) =>
        Receiver.ReceiveAsync(cancellationToken);

    /// <inheritdoc cref="LinkReceiver.ReceiveAsync(Deadline)"/>
    public ValueTask<ReadOnlyMemory<byte>> ReceiveAsync(Deadline deadline) => Receiver.ReceiveAsync(deadline);

    /// <summary>
    /// Waits until the peer has acknowledged everything written (at most 1 s), then closes with a code.
    /// </summary>
    /// <exception cref="LinkException">The link was already closed (<see cref="LinkErrorKind.AlreadyClosed"/>).</exception>
    public ValueTask CloseAsync(CloseCode code) => CloseAsync(code, AcknowledgementTimeout);

    /// <summary>Closes gracefully, with a custom timeout for the acknowledgement.</summary>
    public async ValueTask CloseAsync(CloseCode code, TimeSpan acknowledgementTimeout)
    {
        if (Connection.CloseInfo is { } info)
            throw CreateAlreadyClosedException(info);
        using (var deadline = new Deadline(_state.Context.TimeProvider, acknowledgementTimeout, "Closing", RemoteId))
        {
            try
            {
                await _state.Stream.WaitAllAcknowledgedAsync(deadline.Token).ConfigureAwait(false);
            }
            catch (OperationCanceledException)
            {
                // The acknowledgement timed out. Close anyway.
            }
            catch (TransportException)
            {
                // The stream or the connection closed meanwhile. The next check distinguishes the two.
            }
        }

        if (Connection.CloseInfo is { } closeInfo)
            throw CreateAlreadyClosedException(closeInfo);
        if (!_state.TryStartClose(code))
            throw CreateAlreadyClosedException(await Connection.WaitClosedAsync().ConfigureAwait(false));
        await Connection.CloseAsync(code, code.Name).ConfigureAwait(false);
        await _extraStreamMonitor.ConfigureAwait(false);
    }

    /// <summary>Waits until the peer has acknowledged everything written so far.</summary>
    /// <exception cref="LinkException">The link closed first.</exception>
    public async ValueTask WaitAllAcknowledgedAsync(CancellationToken cancellationToken = default)
    {
        try
        {
            await _state.Stream.WaitAllAcknowledgedAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (TransportException e)
        {
            throw _state.TranslateException(LinkPhase.Send, e, null, cancellationToken);
        }
    }

    /// <summary>Closes immediately and discards queued data. Does nothing if the link is already closed.</summary>
    public void Abort(CloseCode code) => _state.Abort(code);

    /// <summary>Waits for the link to close. Succeeds if it was closed locally, by its owner's token, or by the peer with Success.</summary>
    /// <exception cref="LinkException">The link closed for another reason.</exception>
    public async ValueTask WaitClosedAsync(CancellationToken cancellationToken = default)
    {
        var info = await Connection.WaitClosedAsync(cancellationToken).ConfigureAwait(false);
        if (info.Kind == TransportCloseKind.Local)
            return;
        if (info.Kind == TransportCloseKind.Application && (!info.IsRemote || info.Code == CloseCode.Success))
            return;
        throw _state.CreateClosedException(LinkPhase.Close, info);
    }

    /// <summary>Derives a 32-byte shared secret with the TLS exporter, using the ALPN as context.</summary>
    /// <param name="label">1 to 249 bytes, which is the limit of TLS 1.3.</param>
    /// <param name="output">32 bytes.</param>
    public void ExportKeyingMaterial(ReadOnlySpan<byte> label, Span<byte> output)
    {
        if (label.Length is 0 or > 249)
            throw new ArgumentException("The label must be 1 to 249 bytes long.", nameof(label));
        if (output.Length != 32)
            throw new ArgumentException("The output buffer must be 32 bytes long.", nameof(output));
        Connection.ExportKeyingMaterial(label, System.Text.Encoding.ASCII.GetBytes(Alpn), output);
    }

    /// <summary>Closes the link with the code Cancelled if it is still open, and releases its buffers.</summary>
    public async ValueTask DisposeAsync()
    {
        _state.Abort(CloseCode.Cancelled);
        await _extraStreamMonitor.ConfigureAwait(false);
        Sender.Dispose();
        Receiver.Dispose();
    }

    private static LinkException CreateIoException(LinkPhase phase, ITransportConnection connection, TransportException e) =>
        new(
            phase,
            LinkErrorKind.Io,
            connection.RemoteId,
            $"The connection to {connection.RemoteId:N} failed: {e.Message}",
            (e.CloseInfo ?? connection.CloseInfo)?.RemoteCode,
            e);

    private LinkException CreateAlreadyClosedException(TransportCloseInfo info) => new(
        LinkPhase.Close,
        LinkErrorKind.AlreadyClosed,
        RemoteId,
        $"The link to {RemoteId:N} was already {info}.",
        info.RemoteCode);

    /// <summary>Treats any additional stream from the peer as a protocol violation. Completes when the connection closes.</summary>
    private async Task RejectExtraStreamsAsync(TransportStreamDirection direction)
    {
        try
        {
            await Connection.AcceptStreamAsync(direction).ConfigureAwait(false);
            _state.AbortForViolation("unexpected stream", CloseCode.ProtocolViolation);
            await Connection.WaitClosedAsync().ConfigureAwait(false);
        }
        catch (TransportException)
        {
            // Expected: the connection closed.
        }

        _state.UnregisterOwnerToken();
    }
}
