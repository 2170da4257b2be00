using System.Globalization;
using System.Security.Cryptography;
using System.Text;

namespace Mosaik.Relay.Protocol;

/// <summary>Handles a relay's HTTP endpoints (docs/protocol/relay.md#connecting).</summary>
/// <param name="accessToken">The token that clients must present, or null if none is required.</param>
/// <param name="stunPort">The UDP port of the STUN service, if any.</param>
/// <param name="getHealthJson">Returns the body for <c>/healthz</c>.</param>
internal sealed class RelayHttpService(string? accessToken, int? stunPort, Func<string> getHealthJson)
{
    /// <summary>The response header that advertises the UDP port of the STUN service.</summary>
    public const string StunPortHeader = "Mosaik-Address-Port";

    private const string ProtocolV2 = "iroh-relay-v2", ProtocolV1 = "iroh-relay-v1";

    private const int MaxChallengeLength = 64;
    private const int WebSocketKeyBytes = 16;

    private static readonly string[] ProtocolsByPreference = [ProtocolV2, ProtocolV1];
    private static readonly (string, string) AllowAnyOrigin = ("Access-Control-Allow-Origin", "*");
    private static readonly (string, string) PlainText = ("Content-Type", "text/plain; charset=utf-8");

    public RelayHttpResponse Handle(RelayHttpRequest request)
    {
        if (request.Method is not ("GET" or "HEAD"))
            return new RelayHttpResponse("405 Method Not Allowed", "", ("Allow", "GET, HEAD"));
        return request.Path switch
        {
            "/relay" => HandleUpgrade(request),
            "/ping" => stunPort is { } port
                ? new RelayHttpResponse("200 OK", "", AllowAnyOrigin, (StunPortHeader, port.ToString(CultureInfo.InvariantCulture)))
                : new RelayHttpResponse("200 OK", "", AllowAnyOrigin),
            "/generate_204" => HandleCaptivePortalCheck(request["X-Iroh-Challenge"]),
            "/healthz" => new RelayHttpResponse("200 OK", getHealthJson(), ("Content-Type", "application/json"), ("Cache-Control", "no-store")),
            "/" or "/index.html" => new RelayHttpResponse("200 OK", "This is a relay for Mosaik and iroh nodes. Nodes connect to /relay.\n", PlainText),
            "/robots.txt" => new RelayHttpResponse("200 OK", "User-agent: *\nDisallow: /\n", PlainText),
            _ => new RelayHttpResponse("404 Not Found", "There is nothing here.\n", PlainText),
        };
    }

    private RelayHttpResponse HandleUpgrade(RelayHttpRequest request)
    {
        if (!request.HasToken("Upgrade", "websocket") || request["Sec-WebSocket-Version"] != "13")
        {
            return new RelayHttpResponse(
                "426 Upgrade Required", "Nodes connect here with a WebSocket.\n",
                PlainText, ("Upgrade", "websocket"), ("Sec-WebSocket-Version", "13"));
        }

        if (!IsAllowed(request))
        {
            return new RelayHttpResponse("401 Unauthorized", "This relay requires an access token.\n", PlainText, ("WWW-Authenticate", "Bearer"))
            {
                IsWrongToken = true,
            };
        }

        var offeredProtocols = request.GetTokens("Sec-WebSocket-Protocol");
        var protocol = ProtocolsByPreference.Intersect(offeredProtocols, StringComparer.Ordinal).FirstOrDefault();
        var key = request["Sec-WebSocket-Key"];
        if (protocol is null || !Convert.TryFromBase64String(key, new byte[WebSocketKeyBytes], out var length) || length != WebSocketKeyBytes)
            return new("400 Bad Request", $"A WebSocket key and the subprotocol {ProtocolV2} or {ProtocolV1} are required.\n", PlainText);
        return new RelayHttpResponse(
            "101 Switching Protocols", Body: null, ("Connection", "Upgrade"), ("Upgrade", "websocket"),
            ("Sec-WebSocket-Accept", ComputeWebSocketAccept(key)), ("Sec-WebSocket-Protocol", protocol))
        {
            Protocol = protocol,
        };
    }

    /// <summary>Whether a version of the protocol has <see cref="RelayFrameType.Status"/>.</summary>
    public static bool SupportsStatus(string protocol) => protocol == ProtocolV2;

    /// <summary>
    /// Checks the access token in the Authorization header. Browsers cannot set that header on a WebSocket, so the query string is also
    /// accepted.
    /// </summary>
    private bool IsAllowed(RelayHttpRequest request)
    {
        if (accessToken is null)
            return true;
        const string Bearer = "Bearer ";
        var header = request["Authorization"];
        var token = header.StartsWith(Bearer, StringComparison.OrdinalIgnoreCase)
            ? header[Bearer.Length..].Trim()
            : request.Query.Split('&').Where(static p => p.StartsWith("token=", StringComparison.Ordinal))
                .Select(static p => Uri.UnescapeDataString(p["token=".Length..])).FirstOrDefault("");
        return CryptographicOperations.FixedTimeEquals(Encoding.UTF8.GetBytes(token), Encoding.UTF8.GetBytes(accessToken.Trim()));
    }

    /// <summary>Echoes a challenge, so that a node can detect a captive portal.</summary>
    private static RelayHttpResponse HandleCaptivePortalCheck(string challenge)
    {
        var isValid = challenge.Length is > 0 and <= MaxChallengeLength
            && challenge.All(static c => char.IsAsciiLetterOrDigit(c) || c is '.' or '-' or '_');
        return isValid
            ? new RelayHttpResponse("204 No Content", null, AllowAnyOrigin, ("X-Iroh-Response", "response " + challenge))
            : new RelayHttpResponse("204 No Content", null, AllowAnyOrigin);
    }

    private static string ComputeWebSocketAccept(string key)
    {
        // RFC 6455 §4.2.2 prescribes SHA-1. Security does not depend on it.
#pragma warning disable CA5350
        return Convert.ToBase64String(SHA1.HashData(Encoding.ASCII.GetBytes(key + "258EAFA5-E914-47DA-95CA-C5AB0DC85B11")));
#pragma warning restore CA5350
    }
}
