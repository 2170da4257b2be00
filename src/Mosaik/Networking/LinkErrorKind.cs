namespace Mosaik.Networking;

/// <summary>The cause of a <see cref="LinkException"/>.</summary>
public enum LinkErrorKind
{
    /// <summary>
    /// The connection could not be established, or it was closed or lost. <see cref="LinkException.RemoteCode"/> has
    /// the peer's close code, if any.
    /// </summary>
    Io,

    /// <summary>The connection uses a different protocol (ALPN) than expected.</summary>
    InvalidAlpn,

    /// <summary>A message could not be decoded, or the peer has incompatible message types. The link is closed.</summary>
    Decode,

    /// <summary>A message could not be encoded. The link stays open.</summary>
    Encode,

    /// <summary>
    /// A message exceeds the size limit. An oversized incoming message closes the link. An oversized outgoing message
    /// is rejected, and the link stays open.
    /// </summary>
    FrameTooLarge,

    /// <summary>The peer finished its stream without closing the connection.</summary>
    UnexpectedClose,

    /// <summary>The link was already closed.</summary>
    AlreadyClosed,

    /// <summary>The peer closed the link with an unexpected close code.</summary>
    UnexpectedReason,

    /// <summary>The link failed for another reason.</summary>
    Unknown,
}
