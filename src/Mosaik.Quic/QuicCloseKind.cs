namespace Mosaik.Quic;

/// <summary>Specifies how a connection was closed.</summary>
public enum QuicCloseKind
{
    /// <summary>Either side closed the connection with an application-defined code (CONNECTION_CLOSE 0x1d).</summary>
    Application,

    /// <summary>
    /// Either side closed the connection with a <see cref="QuicError"/> code (CONNECTION_CLOSE 0x1c).
    /// </summary>
    Transport,

    /// <summary>Nothing was received from the peer within the idle timeout.</summary>
    IdleTimeout,

    /// <summary>The handshake did not finish in time.</summary>
    HandshakeTimeout,

    /// <summary>The peer lost the connection's state and sent a stateless reset.</summary>
    StatelessReset,

    /// <summary>The server supports none of this endpoint's QUIC versions.</summary>
    VersionNegotiation,
}
