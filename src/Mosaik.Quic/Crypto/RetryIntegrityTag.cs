using System.Security.Cryptography;

namespace Mosaik.Quic.Crypto;

/// <summary>The integrity tag at the end of a Retry packet (RFC 9001 §5.8).</summary>
internal static class RetryIntegrityTag
{
    internal const int Length = 16;

    private const int MaxConnectionIdLength = 20;

    private static ReadOnlySpan<byte> Key =>
    [
        0xbe, 0x0c, 0x69, 0x0b, 0x9f, 0x66, 0x57, 0x5a, 0x1d, 0x76, 0x6b, 0x54, 0xe3, 0x68, 0xc8, 0x4e,
    ];

    private static ReadOnlySpan<byte> Nonce =>
    [
        0x46, 0x15, 0x99, 0xd3, 0x5d, 0x63, 0x2b, 0xf2, 0x23, 0x98, 0x25, 0xbb,
    ];

    /// <summary>
    /// Computes the integrity tag of a Retry packet. <paramref name="originalDestination"/> is the destination connection id of the Initial
    /// packet that triggered the Retry.
    /// </summary>
    internal static void Compute(
        ReadOnlySpan<byte> originalDestination,
        ReadOnlySpan<byte> retryWithoutTag,
        Span<byte> tag)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(
            originalDestination.Length, MaxConnectionIdLength, nameof(originalDestination));
        byte[] pseudoPacket = [(byte)originalDestination.Length, .. originalDestination, .. retryWithoutTag];
        // Retry packets are rare, so creating a cipher object per packet is acceptable.
        using var aes = new AesGcm(Key, Length);
        aes.Encrypt(Nonce, default, default, tag[..Length], pseudoPacket);
    }

    /// <summary>Returns whether the integrity tag at the end of a Retry packet is valid.</summary>
    internal static bool Verify(ReadOnlySpan<byte> originalDestination, ReadOnlySpan<byte> retry)
    {
        if (retry.Length < Length || originalDestination.Length > MaxConnectionIdLength)
            return false;
        Span<byte> tag = stackalloc byte[Length];
        Compute(originalDestination, retry[..^Length], tag);
        return CryptographicOperations.FixedTimeEquals(tag, retry[^Length..]);
    }
}
