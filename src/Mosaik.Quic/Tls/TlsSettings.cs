using System.Text;
using Mosaik.Quic.Crypto;

namespace Mosaik.Quic.Tls;

/// <summary>The TLS settings common to clients and servers.</summary>
internal abstract record TlsSettings
{
    /// <summary>The cipher suites available on this system, in order of preference.</summary>
    internal static readonly IReadOnlyList<CipherSuite> DefaultCipherSuites =
    [
        .. new[] { CipherSuite.Aes256GcmSha384, CipherSuite.Aes128GcmSha256, CipherSuite.ChaCha20Poly1305Sha256 }
            .Where(static suite => suite.IsAvailable),
    ];

    /// <summary>The supported key exchange groups, in order of preference.</summary>
    internal static readonly IReadOnlyList<NamedGroup> DefaultGroups = [NamedGroup.X25519, NamedGroup.P256];

    /// <summary>The local identity key. The endpoint owns it, so the handshake does not dispose it.</summary>
    internal required Ed25519SigningKey Identity { get; init; }

    /// <summary>The application protocols to offer or accept, in order of preference; 1 to 255 bytes of UTF-8 each.</summary>
    internal required IReadOnlyList<string> Alpn { get; init; }

    /// <summary>The encoded local transport parameters.</summary>
    internal required ReadOnlyMemory<byte> TransportParameters { get; init; }

    internal required RandomSource Random { get; init; }

    /// <summary>The cipher suites to offer or accept. A server selects by the client's order of preference.</summary>
    internal IReadOnlyList<CipherSuite> CipherSuites { get; init; } = DefaultCipherSuites;

    /// <summary>The key exchange groups to offer or accept. A client sends a key share for the first group.</summary>
    internal IReadOnlyList<NamedGroup> Groups { get; init; } = DefaultGroups;

    /// <summary>Receives NSS key log lines; null disables key logging.</summary>
    internal Action<string>? KeyLog { get; init; }

    /// <summary>
    /// A fixed X25519 private key instead of a random one, for recorded handshakes; empty in production.
    /// </summary>
    internal ReadOnlyMemory<byte> FixedX25519PrivateKey { get; init; }

    /// <summary>Throws if the caller's settings are invalid.</summary>
    /// <exception cref="ArgumentException">A list is empty or a value has a wrong length.</exception>
    internal static void Validate(TlsSettings settings)
    {
        if (settings.CipherSuites.Count == 0 || !settings.CipherSuites.All(suite => suite.IsKnown))
            throw new ArgumentException(
                "The cipher suites must be a subset of the three supported TLS 1.3 suites.", nameof(settings));
        if (settings.Groups.Count == 0
            || !settings.Groups.All(group => group is NamedGroup.X25519 or NamedGroup.P256))
        {
            throw new ArgumentException("The key exchange groups must be X25519, P-256 or both.", nameof(settings));
        }
        if (settings.Alpn.Count == 0)
            throw new ArgumentException("At least one application protocol (ALPN) is required.", nameof(settings));
        foreach (var name in settings.Alpn)
        {
            if (Encoding.UTF8.GetByteCount(name) is 0 or > byte.MaxValue)
                throw new ArgumentException(
                    "An application protocol name must be 1 to 255 bytes long.", nameof(settings));
        }
        if (settings is TlsClientSettings { ExpectedPeerKey.Length: not Ed25519Strict.PublicKeyLength, IsAnonymous: false, AcceptsAnyKey: false })
            throw new ArgumentException("The peer key must be 32 bytes long.", nameof(settings));
    }
}

/// <summary>The TLS settings of a client.</summary>
internal sealed record TlsClientSettings : TlsSettings
{
    /// <summary>
    /// A sentinel value for <see cref="ExpectedPeerKey"/> that accepts any server key. It is 33 bytes long, so it cannot be mistaken for a
    /// real key.
    /// </summary>
    internal static ReadOnlyMemory<byte> AnyKey { get; } = new byte[Ed25519Strict.PublicKeyLength + 1];

    /// <summary>The 32-byte public key that the server must authenticate with.</summary>
    internal required ReadOnlyMemory<byte> ExpectedPeerKey { get; init; }

    internal bool AcceptsAnyKey => ExpectedPeerKey.Equals(AnyKey);

    /// <summary>The name to send as SNI, or null for none.</summary>
    internal string? ServerName { get; init; }

    /// <summary>
    /// Whether the client is unauthenticated. The server then presents X.509 certificates, which the caller validates after the handshake.
    /// </summary>
    internal bool IsAnonymous { get; init; }
}

/// <summary>The TLS settings of a server.</summary>
internal sealed record TlsServerSettings : TlsSettings
{
    /// <summary>The certificate to present to anonymous clients. If null, both sides authenticate with raw public keys.</summary>
    internal CertifiedKey? Certificate { get; init; }
}
