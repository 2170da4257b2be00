namespace Mosaik.Quic.Crypto;

/// <summary>An in-place AEAD cipher for one key (RFC 5116), with a 12-byte nonce and a 16-byte tag.</summary>
/// <remarks>
/// AES-GCM runs on processor instructions where they exist; the base class library has the rest (docs/aes-gcm.md).
/// </remarks>
internal abstract class Aead : IDisposable
{
    /// <summary>Length of a nonce.</summary>
    internal const int NonceLength = 12;

    /// <summary>Length of a tag.</summary>
    internal const int TagLength = 16;

    /// <summary>Whether new keys use <see cref="AesGcmInstructions"/>. An application can opt out with an AppContext switch.</summary>
    internal static bool UsesBuiltInAes =>
        AesGcmInstructions.IsSupported && !(AppContext.TryGetSwitch("Mosaik.Quic.UsePlatformAesGcm", out var isEnabled) && isEnabled);

    /// <summary>The implementation for the suite on this processor.</summary>
    internal static Aead Create(CipherSuite suite, ReadOnlySpan<byte> key) =>
        suite != CipherSuite.ChaCha20Poly1305Sha256 && UsesBuiltInAes
            ? new AesGcmInstructions(key)
            : new PlatformAead(suite, key);

    /// <summary>Encrypts <paramref name="text"/> in place and writes the tag of it and of <paramref name="associated"/>.</summary>
    internal abstract void Seal(ReadOnlySpan<byte> nonce, Span<byte> text, Span<byte> tag, ReadOnlySpan<byte> associated);

    /// <summary>Decrypts <paramref name="text"/> in place. False on a wrong tag; the text is then zeroed.</summary>
    internal abstract bool TryOpen(
        ReadOnlySpan<byte> nonce, Span<byte> text, ReadOnlySpan<byte> tag, ReadOnlySpan<byte> associated);

    /// <summary>Zeroes the key. Nothing can be sealed or opened after it.</summary>
    public abstract void Dispose();
}
