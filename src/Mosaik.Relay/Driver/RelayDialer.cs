using System.Net;
using System.Net.WebSockets;

namespace Mosaik.Relay.Driver;

/// <summary>Opens a client's WebSocket connection to a relay.</summary>
internal static class RelayDialer
{
    /// <summary>
    /// The WebSocket subprotocol. Only version 1 is offered, because every relay supports it and some relays cannot parse a list of
    /// subprotocols.
    /// </summary>
    public const string Protocol = "iroh-relay-v1";

    /// <summary>Connects and negotiates the subprotocol.</summary>
    /// <exception cref="RelayRefusedException">The access token is missing or was rejected.</exception>
    /// <exception cref="WebSocketException">The connection failed, or the server is not a relay.</exception>
    public static async ValueTask<WebSocket> OpenAsync(RelayClientOptions options, CancellationToken cancellationToken)
    {
        var socket = new ClientWebSocket();
        try
        {
            socket.Options.AddSubProtocol(Protocol);
            socket.Options.KeepAliveInterval = TimeSpan.Zero; // the relay protocol has ping frames
            socket.Options.CollectHttpResponseDetails = true;
            if (options.AccessToken is { } token)
                socket.Options.SetRequestHeader("Authorization", "Bearer " + token.Trim());
            if (options.CertificateValidation is { } validation)
                socket.Options.RemoteCertificateValidationCallback = validation;
            if (options.Relay.IsLoopback)
                socket.Options.Proxy = null; // a proxy cannot reach this host's loopback address
            await socket.ConnectAsync(RelayUrl.GetWebSocketUrl(options.Relay), cancellationToken).ConfigureAwait(false);
            return socket.SubProtocol == Protocol
                ? socket
                : throw new WebSocketException(
                    "The server is not a relay: it does not support the protocol " + Protocol);
        }
        catch (WebSocketException) when (socket.HttpStatusCode is HttpStatusCode.Unauthorized or HttpStatusCode.Forbidden)
        {
            var status = (int)socket.HttpStatusCode;
            socket.Dispose();
            throw new RelayRefusedException(options.AccessToken is null
                ? $"it requires an access token (HTTP {status})"
                : $"it rejected the access token (HTTP {status})");
        }
        catch
        {
            socket.Dispose();
            throw;
        }
    }
}
