using System.Security.Cryptography;
using Org.BouncyCastle.Math.EC.Rfc8032;

namespace Mosaik.Quic.Crypto;

/// <summary>
/// An Ed25519 private key, expanded once, so that a signature costs one base-point multiplication (RFC 8032 §5.1.6).
/// </summary>
/// <remarks>
/// The public key is always derived from the private key, because signing with a mismatched public key would reveal the
/// private key. Signing is thread-safe. Disposing zeroes the key and must not run concurrently with signing.
/// </remarks>
internal sealed class Ed25519SigningKey : IDisposable
{
    private readonly byte[] _expandedKey = new byte[SHA512.HashSizeInBytes];
    private readonly byte[] _publicKey = new byte[Ed25519Strict.PublicKeyLength];
    private bool _disposed;

    private Ed25519SigningKey(ReadOnlySpan<byte> seed)
    {
        Ed25519.ExpandedKey.ExpandPrivateKey(seed, _expandedKey);
        Ed25519.ExpandedKey.GeneratePublicKey(_expandedKey, _publicKey);
    }

    /// <summary>Creates a signing key from a 32-byte seed (RFC 8032).</summary>
    /// <exception cref="ArgumentOutOfRangeException">The seed does not have 32 bytes.</exception>
    public static Ed25519SigningKey FromSeed(ReadOnlySpan<byte> seed)
    {
        ArgumentOutOfRangeException.ThrowIfNotEqual(seed.Length, Ed25519Strict.SeedLength, nameof(seed));
        return new Ed25519SigningKey(seed);
    }

    /// <summary>The 32-byte public key.</summary>
    public ReadOnlyMemory<byte> PublicKey => _publicKey;

    /// <summary>Signs a message and writes the 64-byte signature to <paramref name="signature"/>.</summary>
    public void Sign(ReadOnlySpan<byte> message, Span<byte> signature)
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        Ed25519.ExpandedKey.Sign(_expandedKey, _publicKey, message, signature[..Ed25519Strict.SignatureLength]);
    }

    /// <summary>Zeroes the private key.</summary>
    public void Dispose()
    {
        _disposed = true;
        CryptographicOperations.ZeroMemory(_expandedKey);
    }
}
