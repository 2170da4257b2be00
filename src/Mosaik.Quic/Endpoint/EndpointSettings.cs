using System.Security.Cryptography;
using Mosaik.Quic.Connection;
using Mosaik.Quic.Crypto;

namespace Mosaik.Quic.Endpoint;

/// <summary>The limits and keys of a <see cref="QuicEndpointCore"/>. The defaults are listed in docs/protocol/quic.md#limits.</summary>
internal sealed record EndpointSettings
{
    private const int ResetKeyLength = 32;

    /// <summary>The settings shared by all connections.</summary>
    public required ConnectionSettings Connection { get; init; }

    /// <summary>The secret key from which stateless reset tokens are derived.</summary>
    public required ReadOnlyMemory<byte> StatelessResetKey { get; init; }

    /// <summary>The initial value of <see cref="QuicEndpointCore.AcceptedAlpn"/>.</summary>
    public IReadOnlyList<string> AcceptedAlpn { get; init; } = [];

    /// <summary>The limit on incoming handshakes in progress.</summary>
    public int MaxUnfinishedHandshakes { get; init; } = 1024;

    /// <summary>The number of unfinished handshakes at which address validation and per-source limits are enforced.</summary>
    public int HandshakePressureThreshold { get; init; } = 256;

    /// <summary>The limit per validated source address, once <see cref="HandshakePressureThreshold"/> is reached.</summary>
    public int MaxUnfinishedHandshakesPerSource { get; init; } = 64;

    /// <summary>The limit on established connections that wait to be accepted.</summary>
    public int AcceptQueueCapacity { get; init; } = 1024;

    /// <summary>The limit on incoming and outgoing connections combined.</summary>
    public int MaxConnections { get; init; } = 16_384;

    /// <summary>The limit on received, unread bytes across all connections.</summary>
    public long ReceiveBudget { get; init; } = 256L * 1024 * 1024;

    public static EndpointSettings FromOptions(
        QuicOptions options, Ed25519SigningKey identity, Action<string>? keyLog) => new()
        {
            Connection = ConnectionSettings.FromOptions(options, identity, keyLog),
            StatelessResetKey = options.StatelessResetKey ?? DeriveResetKey(options.IdentitySeed.Span),
            AcceptedAlpn = options.AcceptedAlpn,
            MaxUnfinishedHandshakes = options.MaxUnfinishedHandshakes,
            HandshakePressureThreshold = options.HandshakePressureThreshold,
            MaxUnfinishedHandshakesPerSource = options.MaxUnfinishedHandshakesPerSource,
            AcceptQueueCapacity = options.AcceptQueueCapacity,
            MaxConnections = options.MaxConnections,
            ReceiveBudget = options.EndpointReceiveBudget,
        };

    /// <summary>
    /// Derives a reset key from the endpoint's private identity key. The result is stable across restarts (RFC 9000 §10.3.2) and does not
    /// reveal the identity key.
    /// </summary>
    private static byte[] DeriveResetKey(ReadOnlySpan<byte> identitySeed)
    {
        var key = new byte[ResetKeyLength];
        HKDF.DeriveKey(HashAlgorithmName.SHA256, identitySeed, key, salt: [], info: "mosaik quic stateless reset"u8);
        return key;
    }
}
