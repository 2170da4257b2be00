namespace Mosaik.Quic.Crypto;

/// <summary>An in-place AEAD cipher for one key (RFC 5116), with a 12-byte nonce and a 16-byte tag.</summary>
/// <remarks>AES-GCM uses CPU intrinsics if they are available. All other cases use the .NET cryptography classes (docs/internals/aes-gcm.md).</remarks>
internal abstract class Aead : IDisposable
{
    internal const int NonceLength = 12;

    internal const int TagLength = 16;

    /// <summary>Whether new keys use <see cref="AesGcmInstructions"/>. An application can opt out with an AppContext switch.</summary>
    internal static bool UsesBuiltInAes =>
        AesGcmInstructions.IsSupported && !(AppContext.TryGetSwitch("Mosaik.Quic.UsePlatformAesGcm", out var isEnabled) && isEnabled);

    /// <summary>Creates the best available implementation of the cipher suite.</summary>
    internal static Aead Create(CipherSuite suite, ReadOnlySpan<byte> key) =>
        suite != CipherSuite.ChaCha20Poly1305Sha256 && UsesBuiltInAes
            ? new AesGcmInstructions(key)
            : new PlatformAead(suite, key);

    /// <summary>Encrypts <paramref name="text"/> in place and writes the authentication tag, which also covers the associated data.</summary>
    internal abstract void Seal(ReadOnlySpan<byte> nonce, Span<byte> text, Span<byte> tag, ReadOnlySpan<byte> associated);

    /// <summary>Decrypts <paramref name="text"/> in place. If the tag is invalid, zeroes <paramref name="text"/> and returns false.</summary>
    internal abstract bool TryOpen(
        ReadOnlySpan<byte> nonce, Span<byte> text, ReadOnlySpan<byte> tag, ReadOnlySpan<byte> associated);

    /// <summary>Zeroes the key. The instance cannot be used afterwards.</summary>
    public abstract void Dispose();
}
