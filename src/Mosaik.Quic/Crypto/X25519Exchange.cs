using System.Security.Cryptography;
using Org.BouncyCastle.Math.EC.Rfc7748;

namespace Mosaik.Quic.Crypto;

/// <summary>
/// The X25519 key exchange (RFC 7748 §5). Rejects an all-zero shared secret, which a peer can force by sending a small-order point.
/// </summary>
internal sealed class X25519Exchange : KeyExchange
{
    internal const int KeyLength = X25519.PointSize;

    private readonly byte[] _privateKey = new byte[KeyLength];
    private readonly byte[] _publicKey = new byte[KeyLength];

    private X25519Exchange()
    {
    }

    /// <summary>Generates a key from 32 random bytes.</summary>
    internal static X25519Exchange Create(RandomSource random)
    {
        var exchange = new X25519Exchange();
        random.Fill(exchange._privateKey);
        X25519.ScalarMultBase(exchange._privateKey, exchange._publicKey);
        return exchange;
    }

    /// <summary>Uses a fixed private key, for recorded handshakes and test vectors.</summary>
    internal static X25519Exchange FromPrivateKey(ReadOnlySpan<byte> privateKey)
    {
        ArgumentOutOfRangeException.ThrowIfNotEqual(privateKey.Length, KeyLength, nameof(privateKey));
        var exchange = new X25519Exchange();
        privateKey.CopyTo(exchange._privateKey);
        X25519.ScalarMultBase(exchange._privateKey, exchange._publicKey);
        return exchange;
    }

    internal override NamedGroup Group => NamedGroup.X25519;

    internal override ReadOnlySpan<byte> PublicShare => _publicKey;

    internal override bool TryDeriveSharedSecret(ReadOnlySpan<byte> peerShare, Span<byte> secret) =>
        peerShare.Length == KeyLength && X25519.CalculateAgreement(_privateKey, peerShare, secret[..KeyLength]);

    public override void Dispose() => CryptographicOperations.ZeroMemory(_privateKey);
}
