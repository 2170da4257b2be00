using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol.Sync;

/// <summary>Builds the tree of a snapshot from its chunks, in order.</summary>
internal abstract class FetchedItems
{
    public abstract int Count { get; }

    /// <summary>Appends items. Returns false if they are out of order.</summary>
    public abstract bool TryAdd(ReadOnlySpan<(ulong Rank, StoredItem Item)> items);

    /// <summary>Returns the tree, or null if the items do not form a valid snapshot.</summary>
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
