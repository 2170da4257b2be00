namespace Mosaik.Quic.Wire;

/// <summary>The QUIC version 1 packet types (RFC 9000 §17), which are identifiable before decryption.</summary>
internal enum PacketType : byte
{
    /// <summary>Long header, type 0.</summary>
    Initial = 0,

    /// <summary>Long header, type 1; recognised so that it can be skipped.</summary>
    ZeroRtt = 1,

    /// <summary>Long header, type 2.</summary>
    Handshake = 2,

    /// <summary>Long header, type 3. Unprotected; extends to the end of the datagram.</summary>
    Retry = 3,

    /// <summary>Short header.</summary>
    OneRtt = 4,

    /// <summary>Long header with version 0. Unprotected; extends to the end of the datagram.</summary>
    VersionNegotiation = 5,

    /// <summary>Long header with an unsupported version; only the invariants of RFC 8999 can be parsed.</summary>
    UnknownVersion = 6,
}
