using System.Net;
using System.Net.WebSockets;

namespace Mosaik.Relay.Driver;

/// <summary>Opens the WebSocket of a client.</summary>
internal static class RelayDialer
{
    /// <summary>
    /// The first version of the protocol. Every relay knows it, and some find none in a list of several.
    /// </summary>
    public const string Protocol = "iroh-relay-v1";

    /// <summary>Connects and asks for the protocol.</summary>
    /// <exception cref="RelayRefusedException">The relay wants another token, or none.</exception>
    /// <exception cref="WebSocketException">There is no relay.</exception>
    public static async ValueTask<WebSocket> OpenAsync(RelayClientOptions options, CancellationToken cancellationToken)
    {
        var socket = new ClientWebSocket();
        try
        {
            socket.Options.AddSubProtocol(Protocol);
            socket.Options.KeepAliveInterval = TimeSpan.Zero; // frames of the protocol do that
            socket.Options.CollectHttpResponseDetails = true;
            if (options.AccessToken is { } token)
                socket.Options.SetRequestHeader("Authorization", "Bearer " + token.Trim());
            if (options.CertificateValidation is { } validation)
                socket.Options.RemoteCertificateValidationCallback = validation;
            if (options.Relay.IsLoopback)
                socket.Options.Proxy = null; // no proxy knows the way to this machine
            await socket.ConnectAsync(RelayUrl.SocketOf(options.Relay), cancellationToken).ConfigureAwait(false);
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
