using System.Diagnostics.CodeAnalysis;
using Mosaik.Primitives;
using Mosaik.Quic.Crypto;

namespace Mosaik.Discovery.Signatures;

/// <summary>
/// Verifies Ed25519 signatures strictly, and caches the results. Caching matters because the same peer entry arrives from many neighbors,
/// and verification is a node's most expensive operation in steady state. Thread-safe.
/// </summary>
internal sealed class SignatureVerifier(SignatureCache cache)
{
    private long _requestCount;

    /// <summary>The verifier for code that is not associated with a node.</summary>
    public static SignatureVerifier Shared { get; } = new(SignatureCache.Shared);

    /// <summary>The number of verifications requested, including cache hits.</summary>
    public long RequestCount => Volatile.Read(ref _requestCount);

    /// <summary>Looks for an entry with identical bytes that this process has already verified and that is still in memory.</summary>
    public bool TryGetVerified(Signature signature, ReadOnlySpan<byte> bytes, [NotNullWhen(true)] out SignedPeerEntry? entry)
    {
        entry = cache.FindEntry(signature, bytes);
        if (entry is not null)
            Interlocked.Increment(ref _requestCount);
        return entry is not null;
    }

    /// <summary>Makes a verified entry available for reuse within the process.</summary>
    public void CacheVerifiedEntry(SignedPeerEntry entry) => cache.CacheVerifiedEntry(entry);

    public bool Verify(PeerId key, UniqueId digest, Signature signature)
    {
        Interlocked.Increment(ref _requestCount);
        if (cache.Contains(key, digest, signature))
            return true;
        Span<byte> raw = stackalloc byte[Signature.Length];
        signature.CopyTo(raw);
        if (!Ed25519Strict.Verify(key.AsSpan(), digest.AsSpan(), raw))
            return false;
        cache.Add(key, digest, signature);
        return true;
    }
}
