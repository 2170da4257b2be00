namespace Mosaik.Relay.Protocol;

/// <summary>The frame types of the relay protocol (docs/protocol/relay.md#frames).</summary>
internal enum RelayFrameType : byte
{
    /// <summary>Random bytes that the client has to sign.</summary>
    ServerChallenge = 0,

    /// <summary>The client's key and its signature.</summary>
    ClientAuth = 1,

    /// <summary>Authentication succeeded, and the client may send datagrams.</summary>
    ServerConfirmsAuth = 2,

    /// <summary>The client is rejected. The frame contains the reason.</summary>
    ServerDeniesAuth = 3,

    /// <summary>One datagram and its destination.</summary>
    ClientToRelayDatagram = 4,

    /// <summary>Several datagrams for one destination. All except the last have the same length.</summary>
    ClientToRelayDatagramBatch = 5,

    /// <summary>One datagram and its source.</summary>
    RelayToClientDatagram = 6,

    /// <summary>Several datagrams from one source. All except the last have the same length.</summary>
    RelayToClientDatagramBatch = 7,

    /// <summary>A node has disconnected from the relay. This is only a hint, because some relays send it to the wrong clients.</summary>
    EndpointGone = 8,

    /// <summary>Asks for a <see cref="Pong"/> with the same bytes.</summary>
    Ping = 9,

    /// <summary>Answers a <see cref="Ping"/>.</summary>
    Pong = 10,

    /// <summary>The connection's status as text (protocol version 1).</summary>
    Health = 11,

    /// <summary>The relay is about to restart.</summary>
    Restarting = 12,

    /// <summary>The connection's status as a code (protocol version 2).</summary>
    Status = 13,

    /// <summary>A type that this version does not know. Never written.</summary>
    Unknown = 255,
}
