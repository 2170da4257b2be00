namespace Mosaik.Quic.Endpoint;

/// <summary>How the endpoint handled a received datagram.</summary>
internal enum DatagramOutcome
{
    /// <summary>The datagram was discarded.</summary>
    Dropped,

    /// <summary>The datagram belongs to another protocol that shares the socket.</summary>
    NonQuic,

    /// <summary>The datagram was passed to an existing connection.</summary>
    Routed,

    /// <summary>The datagram started a new connection.</summary>
    Accepted,

    /// <summary>A stateless reply was queued: Version Negotiation, Retry, refusal or stateless reset.</summary>
    Replied,
}
