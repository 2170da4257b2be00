using System.Security.Cryptography;
using Mosaik.Quic.Connection;
using Mosaik.Quic.Crypto;

namespace Mosaik.Quic.Endpoint;

/// <summary>
/// Limits and keys of an endpoint core; the values are those of docs/protocol/quic.md#limits.
/// </summary>
internal sealed record EndpointSettings
{
    private const int ResetKeyLength = 32;

    /// <summary>What its connections share.</summary>
    public required ConnectionSettings Connection { get; init; }

    /// <summary>The key of stateless reset tokens.</summary>
    public required ReadOnlyMemory<byte> StatelessResetKey { get; init; }

    /// <summary>Protocols accepted at first; see <see cref="QuicEndpointCore.AcceptedAlpn"/>.</summary>
    public IReadOnlyList<string> AcceptedAlpn { get; init; } = [];

    /// <summary>Unfinished incoming handshakes.</summary>
    public int MaxUnfinishedHandshakes { get; init; } = 1024;

    /// <summary>Above so many of them, clients have to prove their address, and sources are limited.</summary>
    public int HandshakePressureThreshold { get; init; } = 256;

    /// <summary>Unfinished handshakes of one proved source under pressure.</summary>
    public int MaxUnfinishedHandshakesPerSource { get; init; } = 64;

    /// <summary>Complete incoming connections that wait to be accepted.</summary>
    public int AcceptQueueCapacity { get; init; } = 1024;

    /// <summary>Connections of both directions.</summary>
    public int MaxConnections { get; init; } = 16_384;

    /// <summary>Received, unread bytes of all connections.</summary>
    public long ReceiveBudget { get; init; } = 256L * 1024 * 1024;

    /// <summary>The part of <paramref name="options"/> that the core needs.</summary>
    public static EndpointSettings From(
        QuicOptions options, Ed25519SigningKey identity, Action<string>? keyLog) => new()
        {
            Connection = ConnectionSettings.From(options, identity, keyLog),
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
    /// A key that a restarted process finds again (RFC 9000 §10.3.2), and that reveals nothing of the seed.
    /// </summary>
    private static byte[] DeriveResetKey(ReadOnlySpan<byte> identitySeed)
    {
        var key = new byte[ResetKeyLength];
        HKDF.DeriveKey(HashAlgorithmName.SHA256, identitySeed, key, salt: [], info: "mosaik quic stateless reset"u8);
        return key;
    }
}
