namespace Mosaik.Quic.Crypto;

/// <summary>An in-place AEAD cipher for one key (RFC 5116), with a 12-byte nonce and a 16-byte tag.</summary>
/// <remarks>AES-GCM uses CPU intrinsics if they are available. All other cases use the .NET cryptography classes (docs/internals/aes-gcm.md).</remarks>
internal abstract class Aead : IDisposable
{
    internal const int NonceLength = 12;

    internal const int TagLength = 16;

    /// <summary>Whether new keys use <see cref="AesGcmIntrinsics"/>. An application can opt out with an AppContext switch.</summary>
    internal static bool UsesAesIntrinsics =>
        AesGcmIntrinsics.IsSupported && !(AppContext.TryGetSwitch("Mosaik.Quic.UsePlatformAesGcm", out var isEnabled) && isEnabled);

    /// <summary>Creates the best available implementation of the cipher suite.</summary>
    internal static Aead Create(CipherSuite suite, ReadOnlySpan<byte> key) =>
        suite != CipherSuite.ChaCha20Poly1305Sha256 && UsesAesIntrinsics
            ? new AesGcmIntrinsics(key)
            : new PlatformAead(suite, key);

    /// <summary>Encrypts <paramref name="buffer"/> in place and writes the authentication tag, which also covers the associated data.</summary>
    internal abstract void Seal(ReadOnlySpan<byte> nonce, Span<byte> buffer, Span<byte> tag, ReadOnlySpan<byte> associatedData);

    /// <summary>Decrypts <paramref name="buffer"/> in place. If the tag is invalid, zeroes <paramref name="buffer"/> and returns false.</summary>
    internal abstract bool TryOpen(
        ReadOnlySpan<byte> nonce, Span<byte> buffer, ReadOnlySpan<byte> tag, ReadOnlySpan<byte> associatedData);

    /// <summary>Zeroes the key. The instance cannot be used afterwards.</summary>
    public abstract void Dispose();
}
