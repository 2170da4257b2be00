using System.Buffers;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Net.WebSockets;
using Mosaik.Relay.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Relay.Driver;

/// <summary>
/// The server side of one relay connection. Handles HTTP requests, authenticates the client, and then runs a read loop and a write loop for
/// relay frames. The loops hold no buffers while the connection is idle.
/// </summary>
internal sealed class RelayServerConnection(RelayServerDriver server, Socket socket, IPAddress address) : IRelayConnection, IAsyncDisposable
{
    /// <summary>The timeout for each setup step: the TLS handshake, the first request and authentication.</summary>
    private static readonly TimeSpan SetupStepTimeout = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The idle timeout between HTTP requests. It is longer than the timeouts of common reverse proxies, so that the proxy closes the
    /// connection first. Otherwise the relay could close a connection just as the proxy sends a request on it.
    /// </summary>
    private static readonly TimeSpan HttpIdleTimeout = TimeSpan.FromMinutes(3);

    private static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(1);

    private readonly Signal _wakeSignal = new(RelayServerDriver.Scheduler, server.TimeProvider);
    private Stream _stream = new NetworkStream(socket, ownsSocket: true);
    private string? _abortReason;

    public IPAddress Address => address;

    public void Wake() => _wakeSignal.Set();

    public void Abort(string reason)
    {
        Interlocked.CompareExchange(ref _abortReason, reason, null);
        socket.Dispose(); // stops both loops
    }

    /// <summary>Serves the connection until it closes.</summary>
    public async Task RunAsync(CancellationToken shutdown)
    {
        try
        {
            if (await OpenAsync(shutdown).ConfigureAwait(false) is not var (webSocket, id, supportsStatus))
                return;
            using (webSocket)
                await ExchangeFramesAsync(webSocket, id, supportsStatus).ConfigureAwait(false);
        }
        catch (Exception error) // no failure of one connection may affect the others
        {
            RelayServerLog.Failed(server.Logger, address, _abortReason ?? error.GetBaseException().Message);
        }
    }

    public ValueTask DisposeAsync() => _stream.DisposeAsync();

    /// <summary>Performs the TLS handshake, the WebSocket upgrade and authentication. Returns null if the connection is to be closed.</summary>
    /// <remarks><c>SupportsStatus</c> tells whether the client's protocol version has Status frames, such as "rate limited".</remarks>
    private async ValueTask<(WebSocket Socket, RelayId Id, bool SupportsStatus)?> OpenAsync(CancellationToken shutdown)
    {
        if (server.Certificate is { } certificate)
        {
            var sslStream = new SslStream(_stream);
            _stream = sslStream;
            var options = new SslServerAuthenticationOptions { ServerCertificateContext = certificate.Current };
            using var deadline = new LinkedTimeout(SetupStepTimeout, server.TimeProvider, shutdown);
            await sslStream.AuthenticateAsServerAsync(options, deadline.Token).ConfigureAwait(false);
        }

        if (await ServeHttpAsync(shutdown).ConfigureAwait(false) is not { } protocol)
            return null;
        var webSocket = WebSocket.CreateFromStream(
            _stream, new WebSocketCreationOptions { IsServer = true, SubProtocol = protocol, KeepAliveInterval = TimeSpan.Zero });
        using var handshake = new LinkedTimeout(SetupStepTimeout, server.TimeProvider, shutdown);
        if (await AuthenticateAsync(webSocket, handshake.Token).ConfigureAwait(false) is { } id)
            return (webSocket, id, RelayHttpService.SupportsStatus(protocol));
        webSocket.Dispose();
        return null;
    }

    /// <summary>Answers HTTP requests until one upgrades to a WebSocket.</summary>
    /// <returns>The negotiated subprotocol, or null if the connection is to be closed.</returns>
    private async ValueTask<string?> ServeHttpAsync(CancellationToken shutdown)
    {
        var buffer = ArrayPool<byte>.Shared.Rent(RelayHttpRequest.MaxLength);
        try
        {
            var length = 0;
            var requestTimeout = SetupStepTimeout;
            while (true)
            {
                using var deadline = new LinkedTimeout(requestTimeout, server.TimeProvider, shutdown);
                length = await ReadHeadAsync(buffer, length, deadline.Token).ConfigureAwait(false);
                var headEnd = RelayHttpRequest.FindHeadEnd(buffer.AsSpan(0, length));
                if (headEnd == 0)
                    return null;
                var request = RelayHttpRequest.Read(buffer.AsSpan(0, headEnd));
                buffer.AsSpan(headEnd, length - headEnd).CopyTo(buffer);
                length -= headEnd;
                var response = request is null ? new RelayHttpResponse("400 Bad Request", "") : server.Http.Handle(request);
                if (response.Protocol is not null && length > 0) // a client must not send data before the upgrade response
                    response = new RelayHttpResponse("400 Bad Request", "");
                if (response.IsWrongToken)
                    RelayServerLog.WrongToken(server.Logger, address);
                var isUpgrade = response.Protocol is not null;
                var closeAfterResponse = !isUpgrade && (request is null || request.ClosesConnection);
                var responseBytes = response.Serialize(closeAfterResponse, includeBody: request?.Method != "HEAD");
                await _stream.WriteAsync(responseBytes, deadline.Token).ConfigureAwait(false);
                if (closeAfterResponse || isUpgrade)
                    return response.Protocol;
                requestTimeout = HttpIdleTimeout;
            }
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(buffer);
        }
    }

    /// <summary>Reads until the request head is complete, the buffer is full, or the stream ends.</summary>
    /// <returns>The number of bytes in the buffer.</returns>
    private async ValueTask<int> ReadHeadAsync(byte[] buffer, int length, CancellationToken cancellationToken)
    {
        while (RelayHttpRequest.FindHeadEnd(buffer.AsSpan(0, length)) == 0 && length < buffer.Length)
        {
            var bytesRead = await _stream.ReadAsync(buffer.AsMemory(length), cancellationToken).ConfigureAwait(false);
            if (bytesRead == 0)
                break;
            length += bytesRead;
        }

        return length;
    }

    private async ValueTask<RelayId?> AuthenticateAsync(WebSocket webSocket, CancellationToken cancellationToken)
    {
        var handshake = new RelayServerHandshake(RelayServerDriver.Random, IsAllowed);
        await webSocket.SendFrameAsync(handshake.ChallengeFrame, cancellationToken).ConfigureAwait(false);
        if (await webSocket.ReceiveFrameAsync(cancellationToken).ConfigureAwait(false) is not { } message)
            return null;
        var rejectionFrame = handshake.Receive(message.Span);
        message.Release();
        if (rejectionFrame is not null)
        {
            await webSocket.SendFrameAsync(rejectionFrame, cancellationToken).ConfigureAwait(false);
            await webSocket.CloseOutputAsync(WebSocketCloseStatus.PolicyViolation, null, cancellationToken).ConfigureAwait(false);
        }

        return handshake.ClientId;
    }

    private bool IsAllowed(RelayId id)
    {
        if (server.IsAllowed(id))
            return true;
        RelayServerLog.NotAllowed(server.Logger, id, address);
        return false;
    }

    private async ValueTask ExchangeFramesAsync(WebSocket webSocket, RelayId id, bool supportsStatus)
    {
        var client = server.Add(id, supportsStatus, this);
        RelayServerLog.Connected(server.Logger, id, address);
        var writeTask = RelayServerDriver.Scheduler.Start(() => RunWriteLoopAsync(webSocket, client));
        var reason = "it closed the connection";
        try
        {
            await RunReadLoopAsync(webSocket, client).ConfigureAwait(false);
        }
        catch (Exception error) when (error is WebSocketException or IOException or ObjectDisposedException or OperationCanceledException)
        {
            reason = error.GetBaseException().Message;
        }
        finally
        {
            server.Remove(client);
            _wakeSignal.Set();
            await writeTask.ConfigureAwait(false);
        }

        RelayServerLog.Disconnected(server.Logger, id, _abortReason ?? reason, client.SendQueue.DroppedCount);
    }

    private async ValueTask RunReadLoopAsync(WebSocket webSocket, RelayServerClient client)
    {
        while (await webSocket.ReceiveFrameAsync(CancellationToken.None).ConfigureAwait(false) is { } message)
        {
            var rateLimitDelay = server.Receive(client, message);
            if (rateLimitDelay > TimeSpan.Zero)
                await Task.Delay(rateLimitDelay, server.TimeProvider).ConfigureAwait(false);
        }
    }

    /// <summary>Writes queued frames until the client is closing, then closes the WebSocket.</summary>
    private async Task RunWriteLoopAsync(WebSocket webSocket, RelayServerClient client)
    {
        try
        {
            while (true)
            {
                if (server.TryDequeue(client, out var message))
                    await WriteAsync(webSocket, message).ConfigureAwait(false);
                else if (client.IsClosing)
                    break;
                else
                    await _wakeSignal.WaitAsync().ConfigureAwait(false);
            }

            using var timeout = new CancellationTokenSource(CloseTimeout, server.TimeProvider);
            if (webSocket.State is WebSocketState.Open or WebSocketState.CloseReceived)
                await webSocket.CloseOutputAsync(WebSocketCloseStatus.NormalClosure, null, timeout.Token).ConfigureAwait(false);
        }
        catch (Exception error) when (error is WebSocketException or IOException or ObjectDisposedException or OperationCanceledException)
        {
            Abort(error.GetBaseException().Message);
        }
    }

    private static async ValueTask WriteAsync(WebSocket webSocket, RelayMessage message)
    {
        try
        {
            await webSocket.SendFrameAsync(message.Memory, CancellationToken.None).ConfigureAwait(false);
        }
        finally
        {
            message.Release();
        }
    }
}
