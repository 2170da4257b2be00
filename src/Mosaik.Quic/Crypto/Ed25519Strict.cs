using System.Runtime.InteropServices;
using Org.BouncyCastle.Math.EC.Rfc7748;
using Org.BouncyCastle.Math.EC.Rfc8032;

namespace Mosaik.Quic.Crypto;

/// <summary>
/// Provides Ed25519 signing and strict verification. Mosaik uses this class for all its Ed25519 signatures.
/// </summary>
/// <remarks>
/// <para>In the notation of RFC 8032, A is the public key, (R, S) is the signature and L is the group order. Verification rejects S ≥ L,
/// and any A or R that is not the canonical encoding of a prime-order point. Without this check, BouncyCastle would accept an R with a
/// small-order component. For prime-order points, BouncyCastle's verification is equivalent to the cofactorless equation of RFC 8032
/// §5.1.7, which Rust peers use.</para>
/// <para>Validating A costs a scalar multiplication, so valid keys are cached in a fixed-size table. The table needs no lock, because entries
/// are immutable and are published with a single reference write. At worst, concurrent threads validate the same key twice.</para>
/// <para>Verification takes variable time, which is safe because all its inputs are public. Signing takes constant time.</para>
/// </remarks>
internal static class Ed25519Strict
{
    /// <summary>The length of a private seed, in bytes.</summary>
    public const int SeedLength = 32;

    /// <summary>The length of a public key, in bytes.</summary>
    public const int PublicKeyLength = 32;

    /// <summary>The length of a signature, in bytes.</summary>
    public const int SignatureLength = 64;

    // A two-way set-associative cache. 2048 entries cover every peer of a large network.
    private const int CacheSets = 1024;
    private const int CacheWays = 2;

    // d = −121665/121666, little-endian.
    private static readonly byte[] CurveD = Convert.FromHexString("a3785913ca4deb75abd841414d0a700098e879777940c78c73fe6f2bee6c0352");

    private static readonly ValidatedKey?[] Cache = new ValidatedKey?[CacheSets * CacheWays];

    /// <summary>Derives the public key from a seed.</summary>
    public static void GetPublicKey(ReadOnlySpan<byte> seed, Span<byte> publicKey)
    {
        ArgumentOutOfRangeException.ThrowIfNotEqual(seed.Length, SeedLength, nameof(seed));
        using var key = Ed25519SigningKey.FromSeed(seed);
        key.PublicKey.Span.CopyTo(publicKey);
    }

    /// <summary>
    /// Signs a message with a seed. To sign repeatedly, keep an <see cref="Ed25519SigningKey"/>, which is twice as
    /// fast.
    /// </summary>
    public static void Sign(ReadOnlySpan<byte> seed, ReadOnlySpan<byte> message, Span<byte> signature)
    {
        ArgumentOutOfRangeException.ThrowIfNotEqual(seed.Length, SeedLength, nameof(seed));
        using var key = Ed25519SigningKey.FromSeed(seed);
        key.Sign(message, signature);
    }

    /// <summary>
    /// Returns whether a signature passes strict verification. Inputs of the wrong length return false, and the method never throws.
    /// </summary>
    public static bool Verify(ReadOnlySpan<byte> publicKey, ReadOnlySpan<byte> message, ReadOnlySpan<byte> signature)
    {
        if (publicKey.Length != PublicKeyLength || signature.Length != SignatureLength)
            return false;
        return GetValidatedKey(publicKey) is { } key
            && Ed25519.Verify(signature, key.Point, message)
            && Ed25519.ValidatePublicKeyFull(signature[..PublicKeyLength]); // checks R, which is encoded like a public key
    }

    /// <summary>Returns whether the bytes decompress to a curve point. Peer ids are parsed with this check.</summary>
    /// <remarks>
    /// This check matches the lenient parsing of Rust peers (curve25519-dalek): y is reduced modulo p, and small-order points are accepted.
    /// <see cref="Verify"/> still rejects all signatures for non-canonical and small-order keys.
    /// </remarks>
    public static bool IsValidPoint(ReadOnlySpan<byte> publicKey)
    {
        if (publicKey.Length != PublicKeyLength)
            return false;
        // BouncyCastle's key validation rejects small-order and non-canonical points, so apply RFC 8032 §5.1.3 directly:
        // x² = u / v must have a root, where u = y² − 1 and v = d·y² + 1. Each operation writes to its last argument.
        var (u, v) = (X25519Field.Create(), X25519Field.Create());
        X25519Field.Decode255(publicKey, u);
        X25519Field.Decode255(CurveD, v);
        X25519Field.Sqr(u, u);
        X25519Field.Mul(u, v, v);
        X25519Field.SubOne(u);
        X25519Field.AddOne(v);
        X25519Field.Normalize(u);
        X25519Field.Normalize(v);
        return X25519Field.SqrtRatioVar(u, v, X25519Field.Create());
    }

    private static ValidatedKey? GetValidatedKey(ReadOnlySpan<byte> publicKey)
    {
        // The set index affects only eviction, never a result. A peer that chooses colliding keys can at worst cause cache misses.
        var set = (int)(MemoryMarshal.Read<ulong>(publicKey[8..]) % CacheSets) * CacheWays;
        for (var way = 0; way < CacheWays; way++)
        {
            var entry = Cache[set + way];
            if (entry is not null && entry.Matches(publicKey))
                return entry;
        }
        if (Ed25519.ValidatePublicKeyFullExport(publicKey) is not { } point)
            return null;
        var validatedKey = new ValidatedKey(publicKey, point);
        // Insert the new key first in its set and evict the older entry.
        Cache[set + 1] = Cache[set];
        Cache[set] = validatedKey;
        return validatedKey;
    }

    /// <summary>A key whose point was found to be canonical and of prime order.</summary>
    private sealed class ValidatedKey(ReadOnlySpan<byte> key, Ed25519.PublicPoint point)
    {
        private readonly byte[] _key = key.ToArray();

        internal Ed25519.PublicPoint Point => point;

        internal bool Matches(ReadOnlySpan<byte> key) => key.SequenceEqual(_key);
    }
}
