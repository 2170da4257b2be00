using System.Security.Cryptography;

namespace Mosaik.Quic.Crypto;

/// <summary>HKDF-Expand-Label of TLS 1.3 (RFC 8446 §7.1) over spans, without allocation.</summary>
internal static class HkdfLabel
{
    /// <summary>The maximum label length, excluding the prefix. The one-byte length field covers both the prefix and the label.</summary>
    internal const int MaxLabelLength = byte.MaxValue - PrefixLength;

    private const int PrefixLength = 6;

    private static ReadOnlySpan<byte> Prefix => "tls13 "u8;

    /// <summary>
    /// Fills <paramref name="output"/> with HKDF-Expand-Label(secret, label, context, output length).
    /// </summary>
    internal static void Expand(
        HashAlgorithmName hash,
        ReadOnlySpan<byte> secret,
        ReadOnlySpan<byte> label,
        ReadOnlySpan<byte> context,
        Span<byte> output)
    {
        ArgumentOutOfRangeException.ThrowIfGreaterThan(label.Length, MaxLabelLength, nameof(label));
        ArgumentOutOfRangeException.ThrowIfGreaterThan(context.Length, byte.MaxValue, nameof(context));
        // Output length (2 bytes), label length (1), label, context length (1), context, and the block counter (1).
        Span<byte> info = stackalloc byte[2 + 1 + byte.MaxValue + 1 + byte.MaxValue + 1];
        info[0] = (byte)(output.Length >> 8);
        info[1] = (byte)output.Length;
        info[2] = (byte)(PrefixLength + label.Length);
        Prefix.CopyTo(info[3..]);
        var length = 3 + PrefixLength;
        label.CopyTo(info[length..]);
        length += label.Length;
        info[length++] = (byte)context.Length;
        context.CopyTo(info[length..]);
        length += context.Length;
        var isSha384 = hash == HashAlgorithmName.SHA384;
        if (output.Length > (isSha384 ? HMACSHA384.HashSizeInBytes : HMACSHA256.HashSizeInBytes))
        {
            HKDF.Expand(hash, secret, output, info[..length]);
            return;
        }
        // Single-block fast path (RFC 5869 §2.3): T(1) = HMAC(secret, info ‖ 1). This avoids the allocation in HKDF.Expand. Only the TLS
        // exporter ever requests more than one block.
        info[length++] = 1;
        Span<byte> block = stackalloc byte[HMACSHA384.HashSizeInBytes];
        CryptographicOperations.HmacData(hash, secret, info[..length], block);
        block[..output.Length].CopyTo(output);
        CryptographicOperations.ZeroMemory(block);
    }
}
