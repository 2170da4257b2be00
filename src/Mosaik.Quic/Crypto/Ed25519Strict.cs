using System.ComponentModel;
using System.Runtime.InteropServices;
using Org.BouncyCastle.Math.EC.Rfc8032;

namespace Mosaik.Quic.Crypto;

/// <summary>
/// Provides Ed25519 signing and strict verification. Mosaik uses this class for all its Ed25519 signatures.
/// </summary>
/// <remarks>
/// <para>
/// Verification rejects S ≥ L, keys that are not canonical, not on the curve or not of prime order, and any R that
/// differs from the canonical encoding of R' = S·B − k·A. This is the cofactorless equation of RFC 8032 §5.1.7. A and B
/// have prime order, so R' either has prime order or is the neutral element, which is rejected. An R with a small-order
/// component or a non-canonical encoding therefore never matches, and R does not need to be decompressed.
/// </para>
/// <para>
/// Validating A and precomputing the multiples of −A cost more than a verification, so the results are cached per key
/// in a fixed-size, direct-mapped table. Entries are immutable and published with a single reference write, so the
/// table needs no lock; a lost race only repeats the work. Invalid keys are not cached.
/// </para>
/// <para>
/// Verification takes variable time, because the key, message and signature are public. Signing takes constant time.
/// </para>
/// </remarks>
[EditorBrowsable(EditorBrowsableState.Never)]
public static class Ed25519Strict
{
    /// <summary>The length of a private seed, in bytes.</summary>
    public const int SeedLength = 32;

    /// <summary>The length of a public key, in bytes.</summary>
    public const int PublicKeyLength = 32;

    /// <summary>The length of a signature, in bytes.</summary>
    public const int SignatureLength = 64;

    // A two-way set-associative cache. 2048 entries of 3.5 KiB (under 8 MiB) cover every peer of a large network.
    private const int CacheSets = 1024;
    private const int CacheWays = 2;

    private static ReadOnlySpan<byte> NeutralElement =>
    [
        1, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0,
    ];

    private static readonly CheckedKey?[] Cache = new CheckedKey?[CacheSets * CacheWays];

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
    /// Returns whether a signature passes strict verification. Inputs of the wrong length return false, and the method
    /// never throws.
    /// </summary>
    public static bool Verify(ReadOnlySpan<byte> publicKey, ReadOnlySpan<byte> message, ReadOnlySpan<byte> signature)
    {
        if (publicKey.Length != PublicKeyLength || signature.Length != SignatureLength)
            return false;
        var r = signature[..PublicKeyLength];
        Span<ulong> s = stackalloc ulong[Ed25519Scalar.Words];
        if (!Ed25519Scalar.TryRead(signature[PublicKeyLength..], s) || GetCheckedKey(publicKey) is not { } key)
            return false;
        Span<ulong> k = stackalloc ulong[Ed25519Scalar.Words];
        Ed25519Scalar.Hash(r, publicKey, message, k);
        Span<byte> expected = stackalloc byte[PublicKeyLength];
        Ed25519Curve.MultiplyAdd(s, k, key.NegatedMultiples, expected);
        return r.SequenceEqual(expected) && !r.SequenceEqual(NeutralElement);
    }

    /// <summary>Returns whether the bytes decompress to a curve point. Peer ids are parsed with this check.</summary>
    /// <remarks>
    /// The check is as lenient as that of Rust peers (curve25519-dalek): y is reduced modulo p, and small-order points
    /// are accepted. No signature ever verifies with such a key.
    /// </remarks>
    public static bool IsValidPoint(ReadOnlySpan<byte> publicKey)
    {
        if (publicKey.Length != PublicKeyLength)
            return false;
        return Ed25519Curve.TryDecompress(publicKey, out _, out _);
    }

    private static CheckedKey? GetCheckedKey(ReadOnlySpan<byte> publicKey)
    {
        // The set index affects only eviction, never a result. A peer that chooses colliding keys can at worst cause cache misses.
        var set = (int)(MemoryMarshal.Read<ulong>(publicKey[8..]) % CacheSets) * CacheWays;
        for (var way = 0; way < CacheWays; way++)
        {
            var entry = Cache[set + way];
            if (entry is not null && entry.Matches(publicKey))
                return entry;
        }
        if (!Ed25519.ValidatePublicKeyFull(publicKey))
            return null;
        var made = new CheckedKey(publicKey);
        // Insert the new key first in its set and evict the older entry.
        Cache[set + 1] = Cache[set];
        Cache[set] = made;
        return made;
    }

    /// <summary>A key whose point was found to be canonical and of prime order.</summary>
    private sealed class CheckedKey(ReadOnlySpan<byte> key)
    {
        private readonly byte[] _key = key.ToArray();

        internal Ed25519Multiples NegatedMultiples { get; } = Ed25519Curve.NegatedMultiples(key);

        internal bool Matches(ReadOnlySpan<byte> key) => key.SequenceEqual(_key);
    }
}
