using System.IO.Hashing;
using System.Runtime.InteropServices;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// For keys that a history has changed, the writes that their values have come from: the last one of each term, in whatever history it was
/// made (docs/protocol/collections.md#versions).
/// </summary>
/// <remarks>
/// Values do not tell which of two is the later one, nor that a key was changed and changed back. That matters once writes of one history
/// have reached two others, up to different points.
/// </remarks>
/// <param name="history">The entries whose changes the history has, for all keys.</param>
internal sealed class KeyVersions(VersionVector history)
{
    /// <summary>How many terms are kept of a key; the earliest are forgotten.</summary>
    public const int MaxTerms = 16;

    private readonly Dictionary<ulong, (StoredItem? Key, EntryName[] Writes)> _keys = [];

    // The keys that the last marker of versions has named: the commands behind it bring these versions, and are no new writes.
    private readonly HashSet<ulong> _announced = [];

    // Those of them whose versions the keys had had before.
    private readonly Dictionary<ulong, EntryName[]> _repeated = [];

    /// <summary>The names of the keys, in the order in which they came.</summary>
    public IEnumerable<ulong> Names => _keys.Keys;

    /// <summary>The writes of a key; none when it was not changed, as far as is known.</summary>
    public EntryName[] this[ulong name] => _keys.TryGetValue(name, out var known) ? known.Writes : [];

    /// <summary>What a key goes by.</summary>
    public static ulong NameOf(CollectionCore rules, StoredItem key) => rules.IsKeyed ? XxHash3.HashToUInt64(key.KeyBytes) : 0;

    /// <summary>An item with the key of a name, if one has been seen.</summary>
    public StoredItem? KeyOf(ulong name) => _keys.GetValueOrDefault(name).Key;

    /// <summary>Whether the value of a key has come from all of these writes, or has taken their place.</summary>
    public bool HasSeen(ulong name, EntryName[] writes)
    {
        var own = this[name];
        return Array.TrueForAll(writes, write => history.Has(write) || write.IsIn(own));
    }

    /// <summary>Whether a command of a merge that changes a key now brings versions that were announced.</summary>
    public bool IsAnnounced(ulong name) => _announced.Contains(name);

    /// <summary>A marker of versions is in the log.</summary>
    public void OnAnnounced(IEnumerable<KeyVersion> versions)
    {
        _announced.Clear();
        _repeated.Clear();
        foreach (var (name, writes) in versions)
        {
            _announced.Add(name);
            if (writes.Length > 0 && Array.TrueForAll(writes, write => write.IsIn(this[name])))
                _repeated[name] = writes;
            Add(name, null, writes);
        }
    }

    /// <summary>An entry of the log has changed a key.</summary>
    public void OnChanged(ulong name, StoredItem key, EntryName entry, bool isOfMerge) =>
        Add(name, key, isOfMerge && IsAnnounced(name) ? [] : [entry]);

    /// <summary>
    /// A command of a merge has changed a key. If it brings a version for the second time it has undone a later write, which its sender makes
    /// once more; until then the value must not pass for that write's.
    /// </summary>
    public void OnMergedAgain(ulong name)
    {
        if (_repeated.Remove(name, out var writes))
            _keys[name] = (KeyOf(name), writes);
    }

    /// <summary>A key has come from some writes, too.</summary>
    public void Add(ulong name, StoredItem? key, ReadOnlySpan<EntryName> writes)
    {
        ref var known = ref CollectionsMarshal.GetValueRefOrAddDefault(_keys, name, out _);
        known = (key ?? known.Key, known.Writes ?? []);
        foreach (var write in writes)
        {
            if (known.Writes is [] || (known.Writes is [var only] && only.IsIn([write])))
                known.Writes = [write];
            else if (!write.IsIn(known.Writes))
                known.Writes = [.. known.Writes.Where(w => w.Term != write.Term).TakeLast(MaxTerms - 1), write];
        }
    }

    /// <summary>Forgets all: entries follow that are not known, and may have changed any key once more.</summary>
    public void Clear()
    {
        _keys.Clear();
        _announced.Clear();
        _repeated.Clear();
    }
}

/// <summary>A key, by <see cref="KeyVersions.NameOf"/>, and the writes that its value has come from.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct KeyVersion(ulong Name, EntryName[] Writes);

/// <summary>Names an entry in all histories.</summary>
/// <param name="Term">Its term, by <see cref="Ancestry.NameOf"/>.</param>
/// <param name="Index">Its index.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct EntryName(ulong Term, ulong Index)
{
    /// <summary>Whether it is one of some entries, or before one of them in its term.</summary>
    public bool IsIn(ReadOnlySpan<EntryName> entries)
    {
        foreach (var entry in entries)
        {
            if (entry.Term == Term)
                return entry.Index >= Index;
        }

        return false;
    }
}
