using Mosaik.Networking.Transport;
using Mosaik.Primitives;

namespace Mosaik.Networking;

/// <summary>A link to a peer could not be established, was closed, or failed to send or receive a message.</summary>
public sealed class LinkException : MosaikException
{
    /// <summary>The QUIC error code for the TLS alert no_application_protocol (RFC 9001 §8.1).</summary>
    private const ulong NoApplicationProtocol = 0x178;

    internal LinkException(
        LinkPhase phase,
        LinkErrorKind kind,
        PeerId? peer,
        string message,
        CloseCode? remoteCode = null,
        Exception? innerException = null)
        : base(message, innerException)
    {
        Phase = phase;
        Kind = kind;
        Peer = peer;
        RemoteCode = remoteCode;
    }

    /// <summary>The operation during which the link failed.</summary>
    public LinkPhase Phase { get; }

    /// <summary>The cause of the failure.</summary>
    public LinkErrorKind Kind { get; }

    /// <summary>The id of the peer, or null if it is unknown.</summary>
    public PeerId? Peer { get; }

    /// <summary>
    /// The code with which the peer closed the connection, or null if the peer did not close it with an application
    /// code.
    /// </summary>
    public CloseCode? RemoteCode { get; }

    /// <summary>The expected protocol name for <see cref="LinkErrorKind.InvalidAlpn"/>; otherwise null.</summary>
    public string? ExpectedAlpn { get; init; }

    /// <summary>
    /// The connection's actual protocol name for <see cref="LinkErrorKind.InvalidAlpn"/>; otherwise null.
    /// </summary>
    public string? ReceivedAlpn { get; init; }

    /// <summary>
    /// True if the connection was lost and a retry may succeed. Rejections by the peer and encoding errors are
    /// permanent.
    /// </summary>
    public override bool IsTransient => Kind is LinkErrorKind.Io or LinkErrorKind.UnexpectedClose
        && (RemoteCode is not { } code || code == CloseCode.None || code == CloseCode.Cancelled);

    /// <summary>Whether the peer answered that it serves none of the offered protocols.</summary>
    internal bool IsProtocolRefused =>
        InnerException is TransportException { CloseInfo: { Kind: TransportCloseKind.Protocol, Code.Value: NoApplicationProtocol } };
}
