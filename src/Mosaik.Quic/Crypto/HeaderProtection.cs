namespace Mosaik.Quic.Crypto;

/// <summary>
/// Header protection of one level and direction (RFC 9001 §5.4): a mask computed from a sample of the ciphertext.
/// </summary>
/// <remarks>There are three implementations: AES with CPU instructions, AES with an ECB transform as the fallback, and ChaCha20.</remarks>
internal abstract class HeaderProtection : IDisposable
{
    /// <summary>Bytes of ciphertext that are sampled.</summary>
    internal const int SampleLength = 16;

    /// <summary>Bytes of mask: one for the first byte, up to four for the packet number.</summary>
    internal const int MaskLength = 5;

    /// <summary>Creates the best available implementation for the cipher suite.</summary>
    internal static HeaderProtection Create(CipherSuite suite, ReadOnlySpan<byte> key)
    {
        if (suite == CipherSuite.ChaCha20Poly1305Sha256)
            return new ChaCha20HeaderProtection(key);
        return Aead.UsesAesIntrinsics
            ? new AesIntrinsicsHeaderProtection(key)
            : new AesTransformHeaderProtection(key);
    }

    /// <summary>Computes the 5-byte mask from the 16-byte <paramref name="sample"/>.</summary>
    internal abstract void ComputeMask(ReadOnlySpan<byte> sample, Span<byte> mask);

    public abstract void Dispose();
}
