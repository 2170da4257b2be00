using Mosaik.Quic.Crypto;

namespace Mosaik.Quic.Tls;

/// <summary>Encodes and decodes the SubjectPublicKeyInfo of an Ed25519 key: a fixed 12-byte prefix followed by the 32-byte key.</summary>
internal static class RawPublicKey
{
    internal const int Length = 44;

    // SEQUENCE { SEQUENCE { OID 1.3.101.112 }, BIT STRING of 32 bytes without unused bits }
    internal static ReadOnlySpan<byte> Prefix =>
    [
        0x30, 0x2a, 0x30, 0x05, 0x06, 0x03, 0x2b, 0x65, 0x70, 0x03, 0x21, 0x00,
    ];

    /// <summary>Extracts the public key. Returns false unless the encoding matches exactly.</summary>
    internal static bool TryParse(ReadOnlySpan<byte> keyInfo, out ReadOnlySpan<byte> publicKey)
    {
        if (keyInfo.Length != Length || !keyInfo.StartsWith(Prefix))
        {
            publicKey = default;
            return false;
        }
        publicKey = keyInfo[^Ed25519Strict.PublicKeyLength..];
        return true;
    }

    /// <summary>Writes the SubjectPublicKeyInfo of a key.</summary>
    internal static void Write(TlsWriter writer, ReadOnlySpan<byte> publicKey)
    {
        writer.WriteBytes(Prefix);
        writer.WriteBytes(publicKey);
    }
}
