using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol;

// What a merge needs of a kind. An item stands for its key; all items of a single value have the same one.
internal abstract partial class CollectionCore
{
    /// <summary>The items after everything that was applied.</summary>
    public Tree<StoredItem> FreezeItems() => Items.Freeze();

    /// <summary>Goes back to a state of this kind, which costs nothing.</summary>
    public virtual void Restore(CollectionState state) => Items.Reset(state.Items);

    /// <summary>The keys for which two states do not have the same bytes.</summary>
    public IEnumerable<TreeChange<StoredItem>> Changes(Tree<StoredItem> before, Tree<StoredItem> after) =>
        TreeDifference.Enumerate(before, after, IsKeyed ? StoredItem.CompareKeys : static (_, _) => 0)
            .Where(static change => !StoredItem.AreSame(change.Before, change.After));

    /// <summary>What a state has for a key.</summary>
    public StoredItem? Find(Tree<StoredItem> items, StoredItem key) => !IsKeyed ? items.Count > 0 ? items[0] : null
        : items.TryFind(new KeyProbe(key.KeyBytes), out var item) ? item : null;

    /// <summary>What there is for a key now.</summary>
    public StoredItem? Find(StoredItem key) => !IsKeyed ? Items.Count > 0 ? Items[0] : null
        : Items.TryFind(new KeyProbe(key.KeyBytes), out _, out var item) ? item : null;

    /// <summary>Gives a key an item of another state, or nothing, without a command.</summary>
    public virtual void Put(StoredItem key, StoredItem? item)
    {
        if (!IsKeyed)
        {
            Items.Clear();
            if (item is not null)
                Items.Add(0, item);
            return;
        }

        var probe = new KeyProbe(key.KeyBytes);
        var isThere = Items.TryFind(in probe, out var path, out _);
        if (item is not null && isThere)
            Items.Replace(path, probe.Rank, item);
        else if (item is not null)
            Items.Insert(path, probe.Rank, item);
        else if (isThere)
            Items.Remove(path);
    }

    /// <summary>Whether there is a command that replaces an item; null = nothing.</summary>
    public virtual bool CanReplace(StoredItem? item) => true;

    /// <summary>The command that replaces an item by another one of its key, if it is still there as far as the kind can ask that.</summary>
    /// <param name="expected">The item; null = nothing.</param>
    /// <param name="replacement">The same for what it leaves. One of the two is an item.</param>
    public virtual byte[] Exchange(StoredItem? expected, StoredItem? replacement) =>
        throw new NotSupportedException(
            "This collection has no keys, so it does not support a compare-and-swap by key.");

    /// <summary>Where a command of <see cref="Exchange"/> has what it expects; empty where it expects nothing.</summary>
    public virtual Range FindExpected(ReadOnlySpan<byte> exchange) => default;
}
