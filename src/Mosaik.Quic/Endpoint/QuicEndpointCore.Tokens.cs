using System.Buffers.Binary;
using Mosaik.Quic.Connection;
using Mosaik.Quic.Paths;

namespace Mosaik.Quic.Endpoint;

// Address validation tokens for future connections, both issued and received (RFC 9000 §8.1.3).
internal sealed partial class QuicEndpointCore
{
    /// <summary>The maximum number of stored tokens, one per server. The oldest entry is evicted first.</summary>
    private const int MaxStoredTokens = 256;

    /// <summary>The number of redeemed tokens remembered for replay protection. An evicted token could be replayed.</summary>
    private const int MaxUsedTokens = 4096;

    /// <summary>Longer tokens are not stored, because a token is sent in every Initial packet.</summary>
    private const int MaxTokenLength = 256;

    private readonly Dictionary<ulong, byte[]> _storedTokens = [];
    private readonly Queue<ulong> _storedTokenOrder = new();
    private readonly HashSet<ulong> _usedTokens = [];
    private readonly Queue<ulong> _usedTokenOrder = new();

    byte[] IConnectionOwner.CreateAddressToken(TimeSpan now, in PathAddress client) =>
        AddressToken.Create(_addressValidationKey, now, client.Remote.Address, _random.NextUInt64());

    void IConnectionOwner.StoreAddressToken(QuicConnectionCore connection, ReadOnlySpan<byte> token)
    {
        if (token.Length > MaxTokenLength || connection.PeerPublicKey.IsEmpty)
            return;
        var server = GetServerId(connection.PeerPublicKey.Span);
        var isKnown = !_storedTokens.TryAdd(server, []);
        _storedTokens[server] = token.ToArray();
        if (isKnown)
            return;
        _storedTokenOrder.Enqueue(server);
        if (_storedTokenOrder.Count > MaxStoredTokens)
            _storedTokens.Remove(_storedTokenOrder.Dequeue());
    }

    /// <summary>
    /// Removes and returns the token stored for a server, or an empty array if there is none. Reusing a token would let observers link the
    /// two connections.
    /// </summary>
    private byte[] TakeStoredToken(ReadOnlySpan<byte> server)
    {
        var key = GetServerId(server);
        if (!_storedTokens.TryGetValue(key, out var token))
            return [];
        _storedTokens[key] = [];      // keep the key, which is still in the eviction queue
        return token;
    }

    /// <summary>Public keys are effectively random, so their first 8 bytes identify a server.</summary>
    private static ulong GetServerId(ReadOnlySpan<byte> publicKey) => BinaryPrimitives.ReadUInt64BigEndian(publicKey);

    /// <summary>Returns whether an Initial's token validates the client's address. Each token is accepted once.</summary>
    private bool TryRedeemToken(TimeSpan now, in PathAddress client, ReadOnlySpan<byte> token)
    {
        if (token.IsEmpty || !AddressToken.IsValid(_addressValidationKey, now, client.Remote.Address, token, out var tokenId) || !_usedTokens.Add(tokenId))
            return false;
        _usedTokenOrder.Enqueue(tokenId);
        if (_usedTokenOrder.Count > MaxUsedTokens)
            _usedTokens.Remove(_usedTokenOrder.Dequeue());
        return true;
    }
}
