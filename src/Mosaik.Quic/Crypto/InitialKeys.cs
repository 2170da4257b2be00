using System.Security.Cryptography;

namespace Mosaik.Quic.Crypto;

/// <summary>
/// Derives the keys for Initial packets (RFC 9001 §5.2). These keys are not secret: they depend only on the client's first destination
/// connection ID, or on the source connection ID of a Retry packet.
/// </summary>
internal static class InitialKeys
{
    private const int SecretLength = 32;

    // RFC 9001 §5.2, QUIC version 1.
    private static ReadOnlySpan<byte> Salt =>
    [
        0x38, 0x76, 0x2c, 0xf7, 0xf5, 0x59, 0x34, 0xb3, 0x4d, 0x17,
        0x9a, 0xe6, 0xa4, 0xc8, 0x0c, 0xad, 0xcc, 0xbb, 0x7f, 0x0a,
    ];

    /// <summary>Derives the write keys of the client and the server.</summary>
    internal static (PacketKeys Client, PacketKeys Server) Derive(ReadOnlySpan<byte> destinationConnectionId) =>
        (DeriveClient(destinationConnectionId), DeriveServer(destinationConnectionId));

    internal static PacketKeys DeriveClient(ReadOnlySpan<byte> destinationConnectionId) =>
        Derive(destinationConnectionId, "client in"u8);

    internal static PacketKeys DeriveServer(ReadOnlySpan<byte> destinationConnectionId) =>
        Derive(destinationConnectionId, "server in"u8);

    private static PacketKeys Derive(ReadOnlySpan<byte> destinationConnectionId, ReadOnlySpan<byte> label)
    {
        Span<byte> initialSecret = stackalloc byte[SecretLength];
        Span<byte> secret = stackalloc byte[SecretLength];
        HKDF.Extract(HashAlgorithmName.SHA256, destinationConnectionId, Salt, initialSecret);
        HkdfLabel.Expand(HashAlgorithmName.SHA256, initialSecret, label, default, secret);
        return PacketKeys.FromSecret(CipherSuite.Aes128GcmSha256, secret);
    }
}
