using System.Globalization;

namespace Mosaik.Networking;

/// <summary>
/// The application error code with which a connection is closed. Well-known codes have names, and all other codes are
/// transmitted unchanged.
/// </summary>
/// <remarks>
/// Peers compare only the numeric code. The reason string that accompanies it is the code's name and is informational.
/// Codes 0–199 are reserved for Mosaik. Applications may use 200 and above, except for the codes defined here.
/// </remarks>
/// <param name="Value">The numeric code.</param>
public readonly record struct CloseCode(ulong Value)
{
    /// <summary>0: the endpoint was shut down, or the connection was dropped without a code. The reason is empty.</summary>
    public static readonly CloseCode None = new(0);

    /// <summary>100: the connection used an unexpected protocol name (ALPN).</summary>
    public static readonly CloseCode InvalidAlpn = new(100);

    /// <summary>101: the peer belongs to another network.</summary>
    public static readonly CloseCode DifferentNetwork = new(101);

    /// <summary>102: an operation was cancelled or timed out.</summary>
    public static readonly CloseCode Cancelled = new(102);

    /// <summary>103: the peer finished its stream without closing the connection.</summary>
    public static readonly CloseCode UnexpectedClose = new(103);

    /// <summary>104: the network requires a network key, and the peer has no key or a different one.</summary>
    public static readonly CloseCode WrongKey = new(104);

    /// <summary>200: the exchange completed successfully.</summary>
    public static readonly CloseCode Success = new(200);

    /// <summary>204: a producer or listener is shutting down gracefully.</summary>
    public static readonly CloseCode GracefulShutdown = new(204);

    /// <summary>400: the peer sent an undecodable or oversized frame, or opened an unexpected stream.</summary>
    public static readonly CloseCode ProtocolViolation = new(400);

    /// <summary>401: the client is not in the server's catalog. The client should sync catalogs and retry.</summary>
    public static readonly CloseCode UnknownPeer = new(401);

    /// <summary>10403: an access rule, a ticket check or a round-trip time limit rejected the peer.</summary>
    public static readonly CloseCode NotAllowed = new(10403);

    /// <summary>10404: the node does not produce the stream.</summary>
    public static readonly CloseCode StreamNotFound = new(10404);

    /// <summary>10413: the consumer was disconnected because it lagged too far behind.</summary>
    public static readonly CloseCode TooSlow = new(10413);

    /// <summary>10509: the stream has reached its consumer limit, or the listener has reached its link limit.</summary>
    public static readonly CloseCode NoCapacity = new(10509);

    /// <summary>30400: the group handshake was malformed.</summary>
    public static readonly CloseCode InvalidHandshake = new(30400);

    /// <summary>30403: a group's ticket check or round-trip time limit rejected the peer.</summary>
    public static readonly CloseCode GroupNotAllowed = new(30403);

    /// <summary>30404: the node is not a member of the requested group.</summary>
    public static readonly CloseCode GroupNotFound = new(30404);

    /// <summary>30405: the peer failed to prove that it has the group key.</summary>
    public static readonly CloseCode InvalidProof = new(30405);

    /// <summary>30408: a step of the group handshake timed out.</summary>
    public static readonly CloseCode Timeout = new(30408);

    /// <summary>30429: the two members already have a bond (a connection for this group).</summary>
    public static readonly CloseCode AlreadyBonded = new(30429);

    /// <summary>
    /// The ASCII name that is sent as the close reason. It is empty for code 0 and for codes that have no name.
    /// </summary>
    public string Name => Value switch
    {
        100 => "InvalidAlpn",
        101 => "DifferentNetwork",
        102 => "Cancelled",
        103 => "UnexpectedClose",
        104 => "WrongKey",
        200 => "Success",
        204 => "GracefulShutdown",
        400 => "ProtocolViolation",
        401 => "UnknownPeer",
        10403 or 30403 => "NotAllowed",
        10404 => "StreamNotFound",
        10413 => "TooSlow",
        10509 => "NoCapacity",
        30400 => "InvalidHandshake",
        30404 => "GroupNotFound",
        30405 => "InvalidProof",
        30408 => "Timeout",
        30429 => "AlreadyBonded",
        _ => "",
    };

    /// <summary>Returns the numeric code, followed by its name if it has one.</summary>
    /// <returns>For example <c>400 (ProtocolViolation)</c>.</returns>
    public override string ToString() => Name.Length == 0
        ? Value.ToString(CultureInfo.InvariantCulture)
        : string.Create(CultureInfo.InvariantCulture, $"{Value} ({Name})");
}
