namespace Mosaik.Quic.Crypto;

/// <summary>
/// One ephemeral Diffie-Hellman key of a handshake. Disposing zeroes the private part.
/// </summary>
internal abstract class KeyExchange : IDisposable
{
    /// <summary>Both supported groups produce a 32-byte secret.</summary>
    internal const int SharedSecretLength = 32;

    internal abstract NamedGroup Group { get; }

    /// <summary>The public key, encoded as a TLS key share.</summary>
    internal abstract ReadOnlySpan<byte> PublicShare { get; }

    /// <summary>
    /// Computes the shared secret. Returns false, leaving <paramref name="secret"/> unusable, if the peer's share is malformed, is not on
    /// the curve or forces a predictable secret.
    /// </summary>
    internal abstract bool TryDeriveSharedSecret(ReadOnlySpan<byte> peerShare, Span<byte> secret);

    internal static KeyExchange Create(NamedGroup group, RandomSource random) =>
        group == NamedGroup.X25519 ? X25519Exchange.Create(random) : P256Exchange.Create(random);

    public abstract void Dispose();
}
