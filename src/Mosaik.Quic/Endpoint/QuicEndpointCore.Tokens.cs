using System.Buffers.Binary;
using Mosaik.Quic.Connection;
using Mosaik.Quic.Paths;

namespace Mosaik.Quic.Endpoint;

// Address validation tokens for future connections, both issued and received (RFC 9000 §8.1.3).
internal sealed partial class QuicEndpointCore
{
    /// <summary>The number of servers whose token is stored. The oldest is evicted.</summary>
    private const int MaxKeptTokens = 256;

    /// <summary>The number of redeemed tokens remembered for replay protection. An evicted token could be replayed.</summary>
    private const int MaxUsedTokens = 4096;

    /// <summary>Longer tokens are not stored, because a token is sent in every Initial packet.</summary>
    private const int MaxTokenLength = 256;

    private readonly Dictionary<ulong, byte[]> _keptTokens = [];
    private readonly Queue<ulong> _keptTokenOrder = new();
    private readonly HashSet<ulong> _usedTokens = [];
    private readonly Queue<ulong> _usedTokenOrder = new();

    byte[] IConnectionOwner.CreateAddressToken(TimeSpan now, in PathAddress client) =>
        AddressToken.Create(_retryKey, now, client.Remote.Address, _random.NextUInt64());

    void IConnectionOwner.KeepAddressToken(QuicConnectionCore connection, ReadOnlySpan<byte> token)
    {
        if (token.Length > MaxTokenLength || connection.PeerPublicKey.IsEmpty)
            return;
        var server = ServerNumber(connection.PeerPublicKey.Span);
        var isKnown = !_keptTokens.TryAdd(server, []);
        _keptTokens[server] = token.ToArray();
        if (isKnown)
            return;
        _keptTokenOrder.Enqueue(server);
        if (_keptTokenOrder.Count > MaxKeptTokens)
            _keptTokens.Remove(_keptTokenOrder.Dequeue());
    }

    /// <summary>Each token is used only once, so that observers cannot link connections.</summary>
    private byte[] TakeKeptToken(ReadOnlySpan<byte> server)
    {
        var key = ServerNumber(server);
        if (!_keptTokens.TryGetValue(key, out var token))
            return [];
        _keptTokens[key] = [];      // keep the key, which is still in the eviction queue
        return token;
    }

    /// <summary>Public keys are effectively random, so their first 8 bytes identify a server.</summary>
    private static ulong ServerNumber(ReadOnlySpan<byte> publicKey) => BinaryPrimitives.ReadUInt64BigEndian(publicKey);

    /// <summary>Returns whether an Initial's token validates the client's address. Each token is accepted once.</summary>
    private bool TryRedeem(TimeSpan now, in PathAddress client, ReadOnlySpan<byte> token)
    {
        if (token.IsEmpty || !AddressToken.IsValid(_retryKey, now, client.Remote.Address, token, out var number) || !_usedTokens.Add(number))
            return false;
        _usedTokenOrder.Enqueue(number);
        if (_usedTokenOrder.Count > MaxUsedTokens)
            _usedTokens.Remove(_usedTokenOrder.Dequeue());
        return true;
    }
}
