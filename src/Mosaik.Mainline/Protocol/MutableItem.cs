using System.Globalization;
using System.Security.Cryptography;
using System.Text;
using Mosaik.Quic.Crypto;

namespace Mosaik.Mainline.Protocol;

/// <summary>A signed byte string in the DHT that only the holder of the private key can update (BEP 44).</summary>
/// <param name="PublicKey">The Ed25519 key, 32 bytes.</param>
/// <param name="Salt">Distinguishes items that are published under the same public key. Usually empty.</param>
/// <param name="Sequence">The sequence number, which increases with every update.</param>
/// <param name="Value">The value.</param>
/// <param name="Signature">The signature, 64 bytes.</param>
internal sealed record MutableItem(
    ReadOnlyMemory<byte> PublicKey, ReadOnlyMemory<byte> Salt, long Sequence, ReadOnlyMemory<byte> Value, ReadOnlyMemory<byte> Signature)
{
    /// <summary>The maximum value size, in bytes, that every node accepts. Some nodes include the length prefix in their limit.</summary>
    public const int MaxPublishedLength = 996;

    /// <summary>The maximum value size, in bytes, accepted from other nodes.</summary>
    public const int MaxStoredLength = 1000;

    public const int MaxSaltLength = 64;

    /// <summary>The DHT key under which the item is stored.</summary>
    public NodeId Target => ComputeTarget(PublicKey.Span, Salt.Span);

    /// <summary>Computes the DHT key for a public key and salt.</summary>
    public static NodeId ComputeTarget(ReadOnlySpan<byte> publicKey, ReadOnlySpan<byte> salt = default)
    {
        // BitTorrent prescribes SHA-1. Security depends on the signature, not on this hash.
#pragma warning disable CA5350
        return NodeId.Read(SHA1.HashData([.. publicKey, .. salt]))!.Value; // 20 bytes
#pragma warning restore CA5350
    }

    /// <summary>
    /// Signs a value with the Ed25519 private key <paramref name="seed"/>. The sequence number must exceed that of the previous item.
    /// </summary>
    public static MutableItem Sign(ReadOnlySpan<byte> seed, ReadOnlyMemory<byte> value, long sequence, ReadOnlyMemory<byte> salt = default)
    {
        byte[] publicKey = new byte[32], signature = new byte[64];
        Ed25519Strict.GetPublicKey(seed, publicKey);
        Ed25519Strict.Sign(seed, GetSignedBytes(salt.Span, sequence, value.Span), signature);
        return new MutableItem(publicKey, salt, sequence, value, signature);
    }

    /// <summary>Returns the bytes that the signature covers: the bencoded fields <c>salt</c>, <c>seq</c> and <c>v</c>.</summary>
    public static byte[] GetSignedBytes(ReadOnlySpan<byte> salt, long sequence, ReadOnlySpan<byte> value)
    {
        byte[] saltField = salt.IsEmpty ? [] : [.. ToAscii($"4:salt{salt.Length}:"), .. salt];
        return [.. saltField, .. ToAscii($"3:seqi{sequence}e1:v{value.Length}:"), .. value];
    }

    /// <summary>Verifies the signature against the public key.</summary>
    public bool IsValid() =>
        PublicKey.Length == 32 && Signature.Length == 64
        && Ed25519Strict.Verify(PublicKey.Span, GetSignedBytes(Salt.Span, Sequence, Value.Span), Signature.Span);

    /// <summary>Whether this item supersedes <paramref name="other"/>. If the sequence numbers are equal, the larger value wins.</summary>
    public bool IsMoreRecentThan(MutableItem? other) =>
        other is null || Sequence > other.Sequence
        || (Sequence == other.Sequence && Value.Span.SequenceCompareTo(other.Value.Span) > 0);

    private static byte[] ToAscii(FormattableString text) => Encoding.ASCII.GetBytes(text.ToString(CultureInfo.InvariantCulture));
}
