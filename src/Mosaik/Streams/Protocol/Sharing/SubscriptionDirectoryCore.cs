using System.Buffers.Binary;
using System.Text;
using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol.Sharing;

/// <summary>A shared subscription in a peer entry. The stream is a hash, which keeps the entry small enough for gossip.</summary>
internal readonly record struct ListedSubscription(ulong Stream, string Name)
{
    public static ulong Hash(StreamId stream) => BinaryPrimitives.ReadUInt64LittleEndian(UniqueId.Hash(stream.AsSpan()).AsSpan());
}

/// <summary>
/// Decides which shared subscriptions a node lists in its peer entry, so that a new producer learns of those whose members are down
/// (docs/protocol/streams.md#a-subscription-without-members). Only a member's own listing renews a subscription, so hearsay cannot keep it alive.
/// </summary>
internal sealed class SubscriptionDirectoryCore
{
    public const int MaxBytes = 512;

    private const int HeaderBytes = sizeof(ulong) + 2;
    private const int MaxCount = MaxBytes / (HeaderBytes + 1);

    private readonly List<(ListedSubscription Subscription, TimeSpan? ExpiresAt)> _items = []; // oldest first; null while a member lists it

    public bool IsEmpty => _items.Count == 0;

    public TimeSpan? NextExpiry => _items.Min(static item => item.ExpiresAt);

    /// <summary>Returns a list's subscriptions, each with whether the listing node is a member. A malformed list has none.</summary>
    public static List<(ListedSubscription Subscription, bool IsMember)> Decode(ReadOnlySpan<byte> list)
    {
        List<(ListedSubscription, bool)> items = [];
        while (list.Length is > HeaderBytes and <= MaxBytes && HeaderBytes + list[HeaderBytes - 1] is var length && length <= list.Length
            && Encoding.UTF8.GetString(list[HeaderBytes..length]) is var name && SharingRequest.IsValidName(name))
        {
            items.Add((new(BinaryPrimitives.ReadUInt64LittleEndian(list), name), list[sizeof(ulong)] == 1));
            list = list[length..];
        }

        return list.IsEmpty ? items : [];
    }

    /// <summary>Records the subscriptions that have members now, and returns this node's list.</summary>
    /// <param name="own">The subscriptions of this node's members, which come first if the list is full.</param>
    /// <param name="others">The subscriptions of the peers' members.</param>
    /// <param name="now">Monotonic time.</param>
    public byte[] Update(IReadOnlyList<ListedSubscription> own, IEnumerable<ListedSubscription> others, TimeSpan now)
    {
        var served = own.Concat(others).Distinct().ToList();
        var isServed = served.ToHashSet();
        for (var i = 0; i < _items.Count; i++)
            _items[i] = (_items[i].Subscription, isServed.Contains(_items[i].Subscription) ? null : _items[i].ExpiresAt ?? now + SharingCore.RetirementTime);
        _items.RemoveAll(item => item.ExpiresAt <= now);
        var added = served.Except(_items.Select(static item => item.Subscription)).Take(MaxCount - _items.Count).ToList();
        _items.AddRange(added.Select(static subscription => (subscription, default(TimeSpan?))));

        // Members list the subscriptions that have them, so the others need the space more.
        List<byte> list = [];
        var remembered = _items.Select(static item => item.Subscription).ToList();
        if (remembered.Sum(static item => HeaderBytes + Encoding.UTF8.GetByteCount(item.Name)) > MaxBytes)
            remembered = [.. remembered.OrderBy(isServed.Contains)];
        foreach (var subscription in own.Union(remembered))
        {
            var item = new byte[HeaderBytes + Encoding.UTF8.GetByteCount(subscription.Name)];
            BinaryPrimitives.WriteUInt64LittleEndian(item, subscription.Stream);
            item[sizeof(ulong)] = own.Contains(subscription) ? (byte)1 : (byte)0;
            item[HeaderBytes - 1] = (byte)Encoding.UTF8.GetBytes(subscription.Name, item.AsSpan(HeaderBytes));
            if (list.Count + item.Length <= MaxBytes)
                list.AddRange(item);
        }

        return [.. list];
    }
}
