using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol;

// The operations that are used to merge changes after a network partition. A key is passed as any item that has that key, and a null item
// means that the key is absent. A single-value collection is treated as having one implicit key.
internal abstract partial class CollectionCore
{
    /// <summary>Returns an immutable snapshot of the items.</summary>
    public Tree<StoredItem> FreezeItems() => Items.Freeze();

    /// <summary>Resets the items to an earlier snapshot, in constant time.</summary>
    public virtual void Restore(CollectionState state) => Items.Reset(state.Items);

    /// <summary>Enumerates the items that were added, removed or changed between two states.</summary>
    public IEnumerable<TreeChange<StoredItem>> GetChanges(Tree<StoredItem> before, Tree<StoredItem> after) =>
        TreeDifference.EnumerateChanges(before, after, IsKeyed ? StoredItem.CompareKeys : static (_, _) => 0)
            .Where(static change => !StoredItem.AreEqual(change.Before, change.After));

    /// <summary>Returns a key's item in the given state, or null if the key is absent.</summary>
    public StoredItem? Find(Tree<StoredItem> items, StoredItem key)
    {
        if (!IsKeyed)
            return items.Count > 0 ? items[0] : null;
        return items.TryFind(new KeyProbe(key.KeyBytes), out var item) ? item : null;
    }

    public StoredItem? Find(StoredItem key) => Find(Items.Current, key);

    /// <summary>Sets a key's item directly, without applying a command. A null item removes the key.</summary>
    public virtual void Put(StoredItem key, StoredItem? item)
    {
        if (!IsKeyed)
        {
            Items.Clear();
            if (item is not null)
                Items.Add(0, item); // 0 takes the place of the key's hash
            return;
        }

        var probe = new KeyProbe(key.KeyBytes); // the key in the form that the tree searches for
        if (item is not null)
            Items.Upsert(in probe, item);
        else if (Items.TryFind(in probe, out var path, out _))
            Items.Remove(path);
    }

    public virtual bool CanReplace(StoredItem? item) => true; // false for a write-once value that is already set

    /// <summary>Whether a merge can keep a write beside the writes of the other side.</summary>
    public virtual bool IsMergeable(ReadOnlySpan<byte> command) => IsKeyed;

    /// <summary>
    /// Encodes a command that replaces one item with another. The command is a compare-and-swap if the collection supports that. At most
    /// one of the items may be null.
    /// </summary>
    public virtual byte[] EncodeReplacement(StoredItem? expected, StoredItem? replacement) =>
        throw new NotSupportedException("This collection has no keys, so it does not support a compare-and-swap by key.");

    /// <summary>
    /// Returns the commands that turn one state into another, up to a limit. Removals come first, because they free capacity in a bounded
    /// queue.
    /// </summary>
    public virtual IEnumerable<byte[]> EncodeDifference(Tree<StoredItem> source, Tree<StoredItem> target, int maxCount) =>
        GetChanges(source, target).Take(maxCount).OrderBy(static c => c.After is not null).Select(c => EncodeReplacement(c.Before, c.After));
}
