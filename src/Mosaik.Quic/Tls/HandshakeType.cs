namespace Mosaik.Quic.Tls;

/// <summary>The TLS handshake message types (RFC 8446 §4) that this implementation recognizes.</summary>
internal enum HandshakeType : byte
{
    ClientHello = 1,

    /// <summary>ServerHello and HelloRetryRequest.</summary>
    ServerHello = 2,

    /// <summary>NewSessionTicket; skipped by the client.</summary>
    NewSessionTicket = 4,

    EncryptedExtensions = 8,

    Certificate = 11,

    CertificateRequest = 13,

    CertificateVerify = 15,

    Finished = 20,

    /// <summary>KeyUpdate; forbidden in QUIC (RFC 9001 §6).</summary>
    KeyUpdate = 24,

    /// <summary>The synthetic message that replaces the first ClientHello in the transcript after a HelloRetryRequest.</summary>
    MessageHash = 254,
}

/// <summary>The TLS extension types that this implementation recognizes.</summary>
internal static class ExtensionType
{
    internal const ushort ServerName = 0;
    internal const ushort SupportedGroups = 10;
    internal const ushort SignatureAlgorithms = 13;
    internal const ushort Alpn = 16;
    internal const ushort ClientCertificateType = 19;
    internal const ushort ServerCertificateType = 20;
    internal const ushort PreSharedKey = 41;
    internal const ushort EarlyData = 42;
    internal const ushort SupportedVersions = 43;
    internal const ushort Cookie = 44;
    internal const ushort KeyShare = 51;
    internal const ushort QuicTransportParameters = 57;
}

internal static class TlsConstants
{
    /// <summary>The only supported version.</summary>
    internal const ushort Tls13 = 0x0304;

    /// <summary>The legacy_version field of ClientHello and ServerHello.</summary>
    internal const ushort LegacyVersion = 0x0303;

    /// <summary>Ed25519, the only signature scheme for raw public keys.</summary>
    internal const ushort Ed25519Scheme = 0x0807;

    /// <summary>Certificate type RawPublicKey (RFC 7250).</summary>
    internal const byte RawPublicKeyType = 2;

    internal const int RandomLength = 32;

    /// <summary>The size of a handshake message's type and length fields.</summary>
    internal const int HeaderLength = 4;

    /// <summary>Longest body of a handshake message that is accepted.</summary>
    internal const int MaxMessageLength = 16_384;

    /// <summary>The random value that marks a ServerHello as HelloRetryRequest (RFC 8446 §4.1.3).</summary>
    internal static ReadOnlySpan<byte> HelloRetryRandom =>
    [
        0xcf, 0x21, 0xad, 0x74, 0xe5, 0x9a, 0x61, 0x11, 0xbe, 0x1d, 0x8c, 0x02, 0x1e, 0x65, 0xb8, 0x91,
        0xc2, 0xa2, 0x11, 0x16, 0x7a, 0xbb, 0x8c, 0x5e, 0x07, 0x9e, 0x09, 0xe2, 0xc8, 0xa8, 0x33, 0x9c,
    ];
}
