using System.Buffers.Binary;
using System.Runtime.CompilerServices;
using System.Security.Cryptography;

namespace Mosaik.Quic.Crypto;

/// <summary>
/// The packet-protection keys of one direction, one encryption level and one key generation (RFC 9001 §5).
/// </summary>
/// <remarks>
/// The AEAD is reused for every packet and works in place. Header protection keys do not change in a key update (RFC 9001 §6), so all
/// generations share one reference-counted <see cref="HeaderProtection"/>. Not thread-safe. The connection counts packets and enforces
/// <see cref="ConfidentialityLimit"/> and <see cref="IntegrityLimit"/>.
/// </remarks>
internal sealed class PacketKeys : IDisposable
{
    private readonly CipherSuite _suite;
    private readonly byte[] _secret;
    private readonly Aead _aead;
    private readonly SharedHeaderProtection _sharedProtection;
    private InlineArray12<byte> _iv;
    private bool _disposed;

    private PacketKeys(CipherSuite suite, ReadOnlySpan<byte> secret, SharedHeaderProtection? sharedProtection)
    {
        _suite = suite;
        _secret = secret.ToArray();
        var hash = suite.Hash;
        Span<byte> key = stackalloc byte[suite.KeyLength];
        HkdfLabel.Expand(hash, secret, "quic iv"u8, default, _iv);
        HkdfLabel.Expand(hash, secret, "quic key"u8, default, key);
        _aead = Aead.Create(suite, key);
        if (sharedProtection is null)
        {
            HkdfLabel.Expand(hash, secret, "quic hp"u8, default, key);
            _sharedProtection = new SharedHeaderProtection(HeaderProtection.Create(suite, key));
        }
        else
        {
            _sharedProtection = sharedProtection;
            _sharedProtection.ReferenceCount++;
        }
        CryptographicOperations.ZeroMemory(key);
    }

    /// <summary>
    /// Derives the packet key, IV and header protection key from a traffic secret. The secret must be as long as the cipher suite's hash.
    /// </summary>
    internal static PacketKeys FromSecret(CipherSuite suite, ReadOnlySpan<byte> secret)
    {
        ArgumentOutOfRangeException.ThrowIfNotEqual(secret.Length, suite.HashLength, nameof(secret));
        return new PacketKeys(suite, secret, sharedProtection: null);
    }

    /// <summary>Derives the next key generation ("quic ku", RFC 9001 §6.1), which reuses the header protection key.</summary>
    internal PacketKeys DeriveNextGeneration()
    {
        ObjectDisposedException.ThrowIf(_disposed, this);
        Span<byte> nextSecret = stackalloc byte[_secret.Length];
        HkdfLabel.Expand(_suite.Hash, _secret, "quic ku"u8, default, nextSecret);
        var keys = new PacketKeys(_suite, nextSecret, _sharedProtection);
        CryptographicOperations.ZeroMemory(nextSecret);
        return keys;
    }

    internal HeaderProtection HeaderProtection => _sharedProtection.Protection;

    /// <summary>How many packets may be sealed with this key (RFC 9001 §6.6).</summary>
    internal ulong ConfidentialityLimit => _suite.ConfidentialityLimit;

    /// <summary>How many packets may fail authentication, over all generations, before the connection must close.</summary>
    internal ulong IntegrityLimit => _suite.IntegrityLimit;

    /// <summary>
    /// Encrypts in place: all but the last 16 bytes of <paramref name="payloadAndTag"/> are plaintext on entry, and the
    /// last 16 bytes become the tag.
    /// </summary>
    internal void Seal(ulong packetNumber, ReadOnlySpan<byte> header, Span<byte> payloadAndTag, uint pathId = 0)
    {
        var payload = payloadAndTag[..^PacketProtection.TagLength];
        var tag = payloadAndTag[^PacketProtection.TagLength..];
        Span<byte> nonce = stackalloc byte[Aead.NonceLength];
        WriteNonce(pathId, packetNumber, nonce);
        _aead.Seal(nonce, payload, tag, header);
    }

    /// <summary>
    /// Decrypts in place; the plaintext is all but the last 16 bytes. Returns false if the tag is wrong or missing, which leaves the buffer
    /// unusable.
    /// </summary>
    internal bool TryOpen(ulong packetNumber, ReadOnlySpan<byte> header, Span<byte> ciphertextAndTag, uint pathId = 0)
    {
        if (ciphertextAndTag.Length < PacketProtection.TagLength)
            return false;
        var payload = ciphertextAndTag[..^PacketProtection.TagLength];
        var tag = ciphertextAndTag[^PacketProtection.TagLength..];
        Span<byte> nonce = stackalloc byte[Aead.NonceLength];
        WriteNonce(pathId, packetNumber, nonce);
        return _aead.TryOpen(nonce, payload, tag, header);
    }

    public void Dispose()
    {
        if (_disposed)
            return;
        _disposed = true;
        CryptographicOperations.ZeroMemory(_secret);
        CryptographicOperations.ZeroMemory(_iv);
        _aead.Dispose();
        if (--_sharedProtection.ReferenceCount == 0)
            _sharedProtection.Protection.Dispose();
    }

    // RFC 9001 §5.3: the nonce is the IV XOR the left-padded packet number. Each path numbers its packets from 0, so the path id goes into
    // the padding to keep nonces unique.
    private void WriteNonce(uint pathId, ulong packetNumber, Span<byte> nonce)
    {
        ReadOnlySpan<byte> iv = _iv;
        iv.CopyTo(nonce);
        if (pathId != 0)
            BinaryPrimitives.WriteUInt32BigEndian(nonce, BinaryPrimitives.ReadUInt32BigEndian(nonce) ^ pathId);
        var lowBytes = nonce[4..];
        BinaryPrimitives.WriteUInt64BigEndian(lowBytes, BinaryPrimitives.ReadUInt64BigEndian(lowBytes) ^ packetNumber);
    }

    private sealed class SharedHeaderProtection(HeaderProtection protection)
    {
        internal HeaderProtection Protection { get; } = protection;

        internal int ReferenceCount { get; set; } = 1;
    }
}
