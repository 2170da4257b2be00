using System.Security.Cryptography;

namespace Mosaik.Quic.Crypto;

/// <summary>
/// Wraps the .NET AEAD ciphers. Used for ChaCha20-Poly1305, and for AES-GCM when <see cref="AesGcmIntrinsics"/> is unsupported or
/// disabled.
/// </summary>
internal sealed class PlatformAead : Aead
{
    private readonly AesGcm? _aes;
    private readonly ChaCha20Poly1305? _chaCha;

    internal PlatformAead(CipherSuite suite, ReadOnlySpan<byte> key)
    {
        if (suite == CipherSuite.ChaCha20Poly1305Sha256)
            _chaCha = new ChaCha20Poly1305(key);
        else
            _aes = new AesGcm(key, TagLength);
    }

    // Used only when _aes is null, in which case the constructor has set _chaCha.
    private ChaCha20Poly1305 ChaCha => _chaCha!;

    internal override void Seal(ReadOnlySpan<byte> nonce, Span<byte> buffer, Span<byte> tag, ReadOnlySpan<byte> associatedData)
    {
        if (_aes is not null)
            _aes.Encrypt(nonce, buffer, buffer, tag, associatedData);
        else
            ChaCha.Encrypt(nonce, buffer, buffer, tag, associatedData);
    }

    internal override bool TryOpen(
        ReadOnlySpan<byte> nonce, Span<byte> buffer, ReadOnlySpan<byte> tag, ReadOnlySpan<byte> associatedData)
    {
        try
        {
            if (_aes is not null)
                _aes.Decrypt(nonce, buffer, tag, buffer, associatedData);
            else
                ChaCha.Decrypt(nonce, buffer, tag, buffer, associatedData);
            return true;
        }
        catch (AuthenticationTagMismatchException)
        {
            // The base class library throws for a forged packet; callers expect a return value.
            return false;
        }
    }

    public override void Dispose()
    {
        _aes?.Dispose();
        _chaCha?.Dispose();
    }
}
