using System.Buffers;
using System.Net;
using System.Net.Security;
using System.Net.Sockets;
using System.Net.WebSockets;
using Mosaik.Relay.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Relay.Driver;

/// <summary>
/// The server side of one relay connection: HTTP, authentication, and then a read loop and a write loop for frames. An idle connection
/// costs only the two waiting loops, which hold no buffer.
/// </summary>
internal sealed class RelayServerConnection(RelayServerDriver server, Socket socket, IPAddress address) : IRelayConnection, IAsyncDisposable
{
    /// <summary>The timeout for each setup step: the TLS handshake, the first request and authentication.</summary>
    private static readonly TimeSpan OpenTimeout = TimeSpan.FromSeconds(10);

    /// <summary>
    /// The idle timeout between HTTP requests. It exceeds that of common proxies, because a request fails if the connection closes just as
    /// the proxy reuses it.
    /// </summary>
    private static readonly TimeSpan KeepAlive = TimeSpan.FromMinutes(3);

    private static readonly TimeSpan CloseTimeout = TimeSpan.FromSeconds(1);

    private readonly Signal _wake = new(RelayServerDriver.Scheduler, server.TimeProvider);
    private Stream _stream = new NetworkStream(socket, ownsSocket: true);
    private string? _problem;

    /// <summary>The client's IP address.</summary>
    public IPAddress Address => address;

    /// <inheritdoc/>
    public void Wake() => _wake.Set();

    /// <inheritdoc/>
    public void Abort(string reason)
    {
        Interlocked.CompareExchange(ref _problem, reason, null);
        socket.Dispose(); // stops both loops
    }

    /// <summary>Serves the connection until it closes.</summary>
    public async Task RunAsync(CancellationToken end)
    {
        try
        {
            if (await OpenAsync(end).ConfigureAwait(false) is not var (webSocket, id, knowsStatus))
                return;
            using (webSocket)
                await TalkAsync(webSocket, id, knowsStatus).ConfigureAwait(false);
        }
        catch (Exception error) // no failure of one connection may affect the others
        {
            RelayServerLog.Failed(server.Logger, address, _problem ?? error.GetBaseException().Message);
        }
    }

    /// <inheritdoc/>
    public ValueTask DisposeAsync() => _stream.DisposeAsync();

    private async ValueTask<(WebSocket Socket, RelayId Id, bool KnowsStatus)?> OpenAsync(CancellationToken end)
    {
        if (server.Certificate is { } certificate)
        {
            var secure = new SslStream(_stream);
            _stream = secure;
            var options = new SslServerAuthenticationOptions { ServerCertificateContext = certificate.Current };
            using var patience = new Patience(OpenTimeout, server.TimeProvider, end);
            await secure.AuthenticateAsServerAsync(options, patience.Token).ConfigureAwait(false);
        }

        if (await ServeAsync(end).ConfigureAwait(false) is not { } protocol)
            return null;
        var webSocket = WebSocket.CreateFromStream(
            _stream, new WebSocketCreationOptions { IsServer = true, SubProtocol = protocol, KeepAliveInterval = TimeSpan.Zero });
        using var handshake = new Patience(OpenTimeout, server.TimeProvider, end);
        if (await AuthenticateAsync(webSocket, handshake.Token).ConfigureAwait(false) is { } id)
            return (webSocket, id, RelayHttpService.KnowsStatus(protocol));
        webSocket.Dispose();
        return null;
    }

    /// <summary>Answers HTTP requests until one upgrades to a WebSocket.</summary>
    /// <returns>The negotiated subprotocol, or null if the connection is to be closed.</returns>
    private async ValueTask<string?> ServeAsync(CancellationToken end)
    {
        var buffer = ArrayPool<byte>.Shared.Rent(RelayHttpRequest.MaxLength);
        try
        {
            var (length, wait) = (0, OpenTimeout);
            while (true)
            {
                using var patience = new Patience(wait, server.TimeProvider, end);
                length = await ReadHeadAsync(buffer, length, patience.Token).ConfigureAwait(false);
                var headEnd = RelayHttpRequest.FindEnd(buffer.AsSpan(0, length));
                if (headEnd == 0)
                    return null;
                var request = RelayHttpRequest.Read(buffer.AsSpan(0, headEnd));
                buffer.AsSpan(headEnd, length - headEnd).CopyTo(buffer);
                length -= headEnd;
                var answer = request is null ? new RelayHttpAnswer("400 Bad Request", "") : server.Http.Answer(request);
                if (answer.Protocol is not null && length > 0) // a client must not send data before the upgrade response
                    answer = new RelayHttpAnswer("400 Bad Request", "");
                if (answer.IsWrongToken)
                    RelayServerLog.WrongToken(server.Logger, address);
                var isLast = request?.IsLast != false && answer.Protocol is null;
                await _stream.WriteAsync(answer.Write(isLast, request?.Method != "HEAD"), patience.Token).ConfigureAwait(false);
                if (isLast || answer.Protocol is not null)
                    return answer.Protocol;
                wait = KeepAlive;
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
        while (RelayHttpRequest.FindEnd(buffer.AsSpan(0, length)) == 0 && length < buffer.Length)
        {
            var read = await _stream.ReadAsync(buffer.AsMemory(length), cancellationToken).ConfigureAwait(false);
            if (read == 0)
                break;
            length += read;
        }

        return length;
    }

    private async ValueTask<RelayId?> AuthenticateAsync(WebSocket webSocket, CancellationToken cancellationToken)
    {
        var handshake = new RelayServerHandshake(RelayServerDriver.Random, IsAllowed);
        await webSocket.SendFrameAsync(handshake.Challenge, cancellationToken).ConfigureAwait(false);
        if (await webSocket.ReceiveFrameAsync(cancellationToken).ConfigureAwait(false) is not { } message)
            return null;
        var refusal = handshake.Receive(message.Span);
        message.Release();
        if (refusal is not null)
        {
            await webSocket.SendFrameAsync(refusal, cancellationToken).ConfigureAwait(false);
            await webSocket.CloseOutputAsync(WebSocketCloseStatus.PolicyViolation, null, cancellationToken).ConfigureAwait(false);
        }

        return handshake.Client;
    }

    private bool IsAllowed(RelayId id)
    {
        if (server.IsAllowed(id))
            return true;
        RelayServerLog.NotAllowed(server.Logger, id, address);
        return false;
    }

    private async ValueTask TalkAsync(WebSocket webSocket, RelayId id, bool knowsStatus)
    {
        var client = server.Add(id, knowsStatus, this);
        RelayServerLog.Connected(server.Logger, id, address);
        var writing = RelayServerDriver.Scheduler.Start(() => WriteAsync(webSocket, client));
        var reason = "it closed the connection";
        try
        {
            await ReadAsync(webSocket, client).ConfigureAwait(false);
        }
        catch (Exception error) when (error is WebSocketException or IOException or ObjectDisposedException or OperationCanceledException)
        {
            reason = error.GetBaseException().Message;
        }
        finally
        {
            server.Remove(client);
            _wake.Set();
            await writing.ConfigureAwait(false);
        }

        RelayServerLog.Left(server.Logger, id, _problem ?? reason, client.Datagrams.Dropped);
    }

    private async ValueTask ReadAsync(WebSocket webSocket, RelayServerClient client)
    {
        while (await webSocket.ReceiveFrameAsync(CancellationToken.None).ConfigureAwait(false) is { } message)
        {
            var pause = server.Receive(client, message);
            if (pause > TimeSpan.Zero)
                await Task.Delay(pause, server.TimeProvider).ConfigureAwait(false);
        }
    }

    /// <summary>Writes queued frames until the client is closing, then closes the WebSocket.</summary>
    private async Task WriteAsync(WebSocket webSocket, RelayServerClient client)
    {
        try
        {
            while (true)
            {
                if (server.TryTake(client, out var message))
                    await WriteAsync(webSocket, message).ConfigureAwait(false);
                else if (client.IsLeaving)
                    break;
                else
                    await _wake.WaitAsync().ConfigureAwait(false);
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
