using System.Buffers.Binary;
using System.Net;
using Mosaik.Quic;

namespace Mosaik.Mainline.Protocol;

/// <summary>Stores DHT items for other nodes, and issues the write tokens that those nodes must include in their put queries.</summary>
/// <remarks>A token proves that the publisher can receive datagrams at its source address. It is valid for 5 to 10 minutes.</remarks>
internal sealed class ItemStore(RandomSource random)
{
    /// <summary>The maximum number of items. The least recently used item is evicted.</summary>
    public const int Capacity = 1000;

    private static readonly TimeSpan SecretLifetime = TimeSpan.FromMinutes(5);

    private readonly Dictionary<NodeId, (MutableItem Item, long LastAccess)> _items = [];
    private byte[] _secret = CreateSecret(random);
    private byte[] _previousSecret = CreateSecret(random);
    private long _rotationPeriodIndex;
    private long _accessCounter;

    public int Count => _items.Count;

    /// <summary>Returns the item and marks it as recently used, or returns null if none is stored.</summary>
    public MutableItem? Find(NodeId target)
    {
        if (!_items.TryGetValue(target, out var entry))
            return null;
        _items[target] = (entry.Item, ++_accessCounter);
        return entry.Item;
    }

    /// <summary>Stores an item. Returns the error if the item is rejected, otherwise null.</summary>
    public KrpcError? Put(MutableItem item, long? cas)
    {
        if (item.Value.Length > MutableItem.MaxStoredLength)
            return KrpcError.TooLarge;
        if (item.Salt.Length > MutableItem.MaxSaltLength)
            return KrpcError.SaltTooLarge;
        var target = item.Target;
        if (Find(target) is { } storedItem)
        {
            if (cas is { } expected && expected != storedItem.Sequence)
                return KrpcError.CasMismatch;
            if (item.Sequence < storedItem.Sequence || (item.Sequence == storedItem.Sequence && !item.Value.Span.SequenceEqual(storedItem.Value.Span)))
                return KrpcError.NotMostRecent;
        }

        if (!item.IsValid())
            return KrpcError.BadSignature;
        if (!_items.ContainsKey(target) && _items.Count >= Capacity)
            _items.Remove(_items.MinBy(static i => i.Value.LastAccess).Key);
        _items[target] = (item, ++_accessCounter);
        return null;
    }

    /// <summary>Returns the write token for an address. First rotates the secret from which tokens are derived, if it has expired.</summary>
    public byte[] IssueToken(IPAddress address, TimeSpan now)
    {
        // The secret is rotated lazily, but the rotation periods have fixed boundaries. Tokens therefore expire on time even if the node is
        // idle.
        var period = now.Ticks / SecretLifetime.Ticks;
        if (period > _rotationPeriodIndex)
        {
            var newSecret = CreateSecret(random);
            _previousSecret = period == _rotationPeriodIndex + 1 ? _secret : newSecret; // after a skipped period, no old token is valid
            _secret = newSecret;
            _rotationPeriodIndex = period;
        }

        return ComputeToken(address, _secret);
    }

    /// <summary>Whether the token was issued to the address with the current or the previous secret.</summary>
    public bool IsValidToken(ReadOnlySpan<byte> token, IPAddress address, TimeSpan now) =>
        token.SequenceEqual(IssueToken(address, now)) || token.SequenceEqual(ComputeToken(address, _previousSecret));

    /// <summary>Computes the CRC32C of the address and a secret, as the Rust crate <c>mainline</c> does.</summary>
    internal static byte[] ComputeToken(IPAddress address, ReadOnlySpan<byte> secret)
    {
        var token = new byte[4];
        BinaryPrimitives.WriteUInt32BigEndian(token, NodeId.ComputeCrc32C([.. address.GetAddressBytes(), .. secret]));
        return token;
    }

    private static byte[] CreateSecret(RandomSource random)
    {
        var secret = new byte[20];
        random.Fill(secret);
        return secret;
    }
}
