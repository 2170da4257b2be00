using System.Runtime.InteropServices;
using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// Finds the stored forms of a key in one version of a collection's items. The number of possible forms grows exponentially with the key's
/// members, so they cannot be tried. The index is immutable, and is no part of the replicated state.
/// </summary>
/// <param name="forms">The forms of the keys.</param>
/// <param name="items">The items.</param>
/// <param name="otherForms">The items whose keys are not in their normal form, ranked by the hash of that form.</param>
internal sealed class KeyFormIndex(IKeyForms forms, Tree<StoredItem> items, Tree<StoredItem> otherForms)
{
    /// <summary>The size in bytes of an item's share of the tree nodes.</summary>
    private const int ItemOverhead = 32;

    public IKeyForms Forms => forms;

    public long HeapBytes => (long)otherForms.Count * ItemOverhead;

    /// <summary>Returns the items whose keys are forms of a key.</summary>
    public List<StoredItem> Find(ReadOnlySpan<byte> key)
    {
        var normalized = forms.Normalize(key);
        var rank = KeyProbe.ComputeRank(normalized);
        List<StoredItem> found = items.TryFind(new KeyProbe(normalized), out var normalItem) ? [normalItem] : [];
        var (start, end) = (otherForms.FindPosition(new Boundary(rank, Side: -1), out _), otherForms.FindPosition(new Boundary(rank, Side: 1), out _));
        foreach (var item in otherForms.GetRange(start, end - start))
        {
            if (forms.Normalize(item.KeyBytes).AsSpan().SequenceEqual(normalized)) // other keys can have the same hash
                found.Add(item);
        }

        return found;
    }

    /// <summary>Returns the index of an earlier or later version, in time proportional to the difference.</summary>
    public KeyFormIndex MoveTo(Tree<StoredItem> version)
    {
        if (version.Root == items.Root)
            return this;
        var startsOver = version.Count < items.Count / 2; // so that clearing a collection does not visit its items
        var editor = new TreeEditor<StoredItem>();
        editor.Reset(startsOver ? default : otherForms);
        foreach (var change in TreeDifference.EnumerateChanges(startsOver ? default : items, version, StoredItem.CompareKeys))
        {
            var normalized = forms.Normalize(change.LatestItem.KeyBytes);
            if (!change.LatestItem.KeyBytes.SequenceEqual(normalized))
                Update(editor, new KeyProbe(change.LatestItem.KeyBytes) { Rank = KeyProbe.ComputeRank(normalized) }, change.After);
        }

        return new(forms, version, editor.Freeze());
    }

    private static void Update(TreeEditor<StoredItem> editor, KeyProbe probe, StoredItem? item)
    {
        if (item is not null)
            editor.Upsert(probe, item);
        else if (editor.TryFind(probe, out var path, out _))
            editor.Remove(path);
    }

    /// <summary>The position before (-1) or after (1) all items of a rank.</summary>
    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Boundary(ulong Rank, int Side) : ITreeProbe<StoredItem>
    {
        public int CompareTo(StoredItem item) => Side;
    }
}

/// <summary>
/// Keeps a <see cref="KeyFormIndex"/> of a replica's latest items, from which the index of any other version is derived. The first lookup that
/// needs the index builds it, so that neither the group's loop nor a replica without such lookups has to read all keys. Thread-safe.
/// </summary>
internal sealed class KeyFormIndexer
{
    private readonly SharedComputation<KeyFormIndex> _build = new();
    private volatile KeyFormIndex? _latest;

    public long HeapBytes => _latest?.HeapBytes ?? 0;

    public KeyFormIndex GetIndex(IKeyForms forms, Tree<StoredItem> items)
    {
        var latest = _latest;
        while (latest is null || latest.Forms != forms)
            latest = Build(forms, items);
        return latest.MoveTo(items);
    }

    /// <summary>Follows the replica's commands, so that the index keeps no removed item alive. Returns null if no lookup has built the index.</summary>
    public KeyFormIndex? Follow(Tree<StoredItem> items) => _latest is { } latest ? _latest = latest.MoveTo(items) : null;

    /// <summary>Discards the index, because the replica replaces all its items.</summary>
    public void Reset() => _latest = null;

    private KeyFormIndex Build(IKeyForms forms, Tree<StoredItem> items) =>
        _build.StartOrJoin(() => _latest = new KeyFormIndex(forms, items: default, otherForms: default).MoveTo(items));
}
