namespace Mosaik.Quic.Crypto;

/// <summary>The supported key exchange groups. The values are the TLS code points.</summary>
internal enum NamedGroup : ushort
{
    /// <summary>NIST P-256 with uncompressed points.</summary>
    P256 = 0x0017,

    /// <summary>X25519 (RFC 7748).</summary>
    X25519 = 0x001d,
}
