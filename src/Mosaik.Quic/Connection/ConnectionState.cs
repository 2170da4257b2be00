namespace Mosaik.Quic.Connection;

/// <summary>The lifecycle states of a connection (RFC 9000 §10). A connection never returns to an earlier state.</summary>
internal enum ConnectionState
{
    /// <summary>The TLS handshake is in progress.</summary>
    Handshaking,

    /// <summary>The TLS handshake is complete; data flows.</summary>
    Open,

    /// <summary>Closed locally. For three probe timeouts, incoming packets are answered with CONNECTION_CLOSE.</summary>
    Closing,

    /// <summary>Closed by the peer. The connection sends nothing and remains in this state for three probe timeouts.</summary>
    Draining,

    /// <summary>All state may be dropped.</summary>
    Drained,
}
