using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol.Sync;

/// <summary>The items of a snapshot as they come together, the next ones behind those that are there.</summary>
internal abstract class FetchedItems
{
    /// <summary>How many there are.</summary>
    public abstract int Count { get; }

    /// <summary>Takes items over; false when they do not follow those before them.</summary>
    public abstract bool TryAdd(ReadOnlySpan<(ulong Rank, StoredItem Item)> items);

    /// <summary>The state; null when the items are not those of one.</summary>
    public abstract Tree<StoredItem>? Build();

    /// <summary>The order of keys.</summary>
    protected static int Compare((ulong Rank, StoredItem Item) one, (ulong Rank, StoredItem Item) other) =>
        one.Rank != other.Rank ? one.Rank.CompareTo(other.Rank) : StoredItem.CompareKeys(one.Item, other.Item);
}

/// <summary>Items in the order of the tree.</summary>
/// <param name="isKeyed">Whether that is the order of their keys, which is checked.</param>
internal sealed class OrderedItems(bool isKeyed) : FetchedItems
{
    private readonly TreeBuilder<StoredItem> _items = new();
    private (ulong Rank, StoredItem? Item) _last;

    /// <inheritdoc/>
    public override int Count => _items.Count;

    /// <inheritdoc/>
    [MethodImpl(MethodImplOptions.AggressiveOptimization)]
    public override bool TryAdd(ReadOnlySpan<(ulong Rank, StoredItem Item)> items)
    {
        foreach (var item in items)
        {
            if (isKeyed && item.Rank <= _last.Rank && _last.Item is { } last && Compare((_last.Rank, last), item) >= 0)
                return false;
            _items.Add(item.Rank, item.Item);
            _last = item;
        }

        return true;
    }

    /// <inheritdoc/>
    public override Tree<StoredItem>? Build() => _items.Build();
}

/// <summary>Items with keys, in the order that a Rust member has them in.</summary>
internal sealed class RustItems : FetchedItems
{
    private readonly List<(ulong Rank, StoredItem Item)> _items = [];

    /// <inheritdoc/>
    public override int Count => _items.Count;

    /// <inheritdoc/>
    public override bool TryAdd(ReadOnlySpan<(ulong Rank, StoredItem Item)> items)
    {
        _items.AddRange(items);
        return true;
    }

    /// <inheritdoc/>
    public override Tree<StoredItem>? Build()
    {
        _items.Sort(Compare);
        var ordered = new OrderedItems(isKeyed: true);
        return ordered.TryAdd(CollectionsMarshal.AsSpan(_items)) ? ordered.Build() : null;
    }
}
