using System.Runtime.InteropServices;
using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>Tracks the version of each key that a log has changed since the fork point (docs/protocol/collections.md#versions).</summary>
internal sealed class KeyVersions
{
    /// <summary>The most terms in the version of a key. The oldest term is dropped first.</summary>
    public const int MaxTerms = 16;

    private readonly Dictionary<ulong, KeyState> _keys = [];

    // The keys of the last versions marker. The merge commands that follow it transfer these versions, and are not new writes.
    private readonly Dictionary<ulong, (EntryId[] Writes, bool IsStale)> _announced = [];

    /// <summary>The keys in the order in which they were added.</summary>
    public IEnumerable<KeyValuePair<ulong, KeyState>> All => _keys;

    public KeyState this[ulong key] => CollectionsMarshal.GetValueRefOrAddDefault(_keys, key, out _) ??= new KeyState();

    public KeyState? Find(ulong key) => _keys.GetValueOrDefault(key);

    /// <summary>The version that an entry transfers, and whether the log had superseded it; null if the entry is a new write.</summary>
    public (EntryId[] Writes, bool IsStale)? AnnouncedFor(AppliedEntry entry, ulong key) =>
        entry.IsTagged && _announced.TryGetValue(key, out var version) ? version : null;

    public void OnAnnounced(IEnumerable<KeyVersion> versions)
    {
        _announced.Clear();
        foreach (var (key, writes) in versions)
        {
            var state = this[key];
            _announced[key] = (writes, writes[^1].IsIn(state.Seen) && state.SeenSince(writes[^1]).Any(write => !write.IsIn(writes)));
            if (state.IsOlderThan(writes))
                state.StaleChange = null;
            state.See(writes);
        }
    }

    /// <summary>Records that an entry has written the current value of a key.</summary>
    public void OnWritten(AppliedEntry entry, ulong id, StoredItem key)
    {
        var state = this[id];
        (state.Key, state.StaleChange, state.IsFromApplication) = (key, null, !entry.IsTagged);
        state.SetOrigin(AnnouncedFor(entry, id)?.Writes[^1] ?? entry.Id);
    }
}

/// <summary>The dotted version vector of one key in one log: the write that produced its value, and all writes that the log has seen.</summary>
internal sealed class KeyState
{
    /// <summary>An item with the key; null if only markers have named it.</summary>
    public StoredItem? Key { get; set; }

    /// <summary>The write that produced the value. The default stands for a write before the fork point, which both logs have seen.</summary>
    public EntryId Origin { get; private set; }

    /// <summary>The last write of each term, in the order in which the log has seen them.</summary>
    public EntryId[] Seen { get; private set; } = [];

    /// <summary>Whether the application wrote the value into this log, rather than a merge.</summary>
    public bool IsFromApplication { get; set; }

    /// <summary>The change by which a delayed merge command has undone the value, until that is repaired.</summary>
    public TreeChange<StoredItem>? StaleChange { get; set; }

    /// <summary>The value that <see cref="Origin"/> produced, given the value in the state.</summary>
    public StoredItem? ValueOr(StoredItem? stored) => StaleChange is { } change ? change.Before : stored;

    /// <summary>The writes from the term of a given write on, or all writes if that term is not listed.</summary>
    public IEnumerable<EntryId> SeenSince(EntryId write) => Seen.Skip(Array.FindIndex(Seen, seen => seen.Term == write.Term));

    /// <summary>Whether an announced version has a new write, and its sender has seen and replaced the current value.</summary>
    public bool IsOlderThan(EntryId[] writes) => !writes.All(write => write.IsIn(Seen)) && writes[^1] != Origin
        && (new EntryId(Origin.Term, Origin.Index + 1).IsIn(writes) || SeenSince(Origin).All(write => write.IsIn(writes)));

    public void See(EntryId[] writes)
    {
        foreach (var write in writes.Where(write => !write.IsIn(Seen)))
            Seen = EndingWith(write);
    }

    public void Forget() => Seen = [];

    public void SetOrigin(EntryId origin) => (Origin, Seen) = (origin, EndingWith(origin));

    /// <summary>The seen writes and a further one, whose term comes last. A marker identifies the origin by that position.</summary>
    public EntryId[] EndingWith(EntryId write) => write == default ? Seen
        : Seen is [] ? [write]
        : [.. Seen.Where(seen => seen.Term != write.Term).TakeLast(KeyVersions.MaxTerms - 1), write.IsIn(Seen) ? SeenSince(write).First() : write];
}
