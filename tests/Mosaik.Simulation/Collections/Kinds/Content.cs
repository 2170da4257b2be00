namespace Mosaik.Simulation.Collections.Kinds;

/// <summary>The reference model of a collection: a plain list, sorted by key if the collection has keys.</summary>
internal sealed class Content(IEnumerable<Item> items)
{
    private static readonly Comparer<Item> ByKey = Comparer<Item>.Create(static (a, b) => a.Key.CompareTo(b.Key));

    /// <summary>Creates an empty model.</summary>
    public Content()
        : this([])
    {
    }

    public List<Item> Items { get; } = [.. items];

    public int Count => Items.Count;

    /// <summary>Creates the model of a keyed collection from its items in any order.</summary>
    public static Content OfKeyed(IEnumerable<Item> items) => new(items.OrderBy(static i => i.Key));

    public Item? Find(ulong key) => IndexOf(key) is var at and >= 0 ? Items[at] : null;

    /// <summary>Adds an item, or replaces the one that has its key.</summary>
    public void Put(Item item)
    {
        var at = IndexOf(item.Key);
        if (at >= 0)
            Items[at] = item;
        else
            Items.Insert(~at, item);
    }

    public void Remove(ulong key)
    {
        if (IndexOf(key) is var at and >= 0)
            Items.RemoveAt(at);
    }

    public bool IsEqual(Content other) => Items.SequenceEqual(other.Items);

    /// <inheritdoc/>
    public override string ToString() => $"{Count} items: " + string.Join(' ', Items.Take(30).Select(
        static i => $"{i.Key}={i.Value}{(i.Priority == 0 ? "" : "@" + i.Priority)}"));

    private int IndexOf(ulong key) => Items.BinarySearch(new Item(key), ByKey);
}
