using System.Runtime.InteropServices;
using Mosaik.Collections.Persistent;

namespace Mosaik.Collections.Protocol.Merging;

/// <summary>
/// A network partition can split a collection's log into two logs that must later be merged. For one such log, this class tracks the
/// <i>version</i> of each key that has changed since the split, so that a merge can tell which of two values is newer.
/// </summary>
/// <remarks>
/// <para>A write is identified by its log entry (term, index). A version lists the last write to the key in each term, for example
/// [(3, 10), (5, 14)]. Its final element is the <i>origin</i>, the write that produced the value. A version <i>covers</i> a write if it lists
/// that write or a later write of the same term: the example covers (3, 8), but neither (3, 11) nor (4, 12).</para>
/// <para>A merge copies values from another log in two steps. One log entry <i>announces</i> their versions (<see cref="OnAnnounced"/>). Then
/// <i>merge commands</i> write the values (<see cref="OnWritten"/>), which keep their announced origins instead of counting as new writes.
/// See docs/protocol/collections.md#versions.</para>
/// </remarks>
internal sealed class KeyVersions
{
    /// <summary>The maximum number of terms in a key's version. The oldest term is dropped first.</summary>
    public const int MaxTerms = 16;

    private readonly Dictionary<ulong, KeyState> _statesByKeyHash = [];

    // The latest announcement, by key hash.
    private readonly Dictionary<ulong, (EntryId[] Writes, bool IsStale)> _announcedVersions = [];

    /// <summary>The states by key hash, in the order in which they were added.</summary>
    public IEnumerable<KeyValuePair<ulong, KeyState>> All => _statesByKeyHash;

    /// <summary>Returns a key's state, and adds an empty state if there is none.</summary>
    public KeyState this[ulong keyHash] => CollectionsMarshal.GetValueRefOrAddDefault(_statesByKeyHash, keyHash, out _) ??= new KeyState();

    public KeyState? Find(ulong keyHash) => _statesByKeyHash.GetValueOrDefault(keyHash);

    /// <summary>
    /// Returns the version that was announced for a merge command's key, or null if the entry is a new write. <c>IsStale</c> means that
    /// this log already had a newer write.
    /// </summary>
    public (EntryId[] Writes, bool IsStale)? FindAnnouncedVersion(AppliedEntry entry, ulong keyHash) =>
        entry.IsMergeCommand && _announcedVersions.TryGetValue(keyHash, out var version) ? version : null;

    public void OnAnnounced(IEnumerable<KeyVersion> versions)
    {
        _announcedVersions.Clear();
        foreach (var (keyHash, version) in versions)
        {
            var state = this[keyHash];
            var origin = version[^1];

            // The announced value is stale if this log has already seen its origin, followed by a write that the version does not cover.
            // Its merge command may still overwrite the newer value, which StaleOverwrite then keeps so that the key can be repaired.
            var isStale = origin.IsCoveredBy(state.SeenWrites) && state.GetWritesSince(origin).Any(write => !write.IsCoveredBy(version));
            _announcedVersions[keyHash] = (version, isStale);
            if (state.IsOlderThan(version))
                state.StaleOverwrite = null; // a newer value follows, so the overwritten value needs no repair
            state.AddSeenWrites(version);
        }
    }

    /// <summary>Records that an entry has written the current value of a key.</summary>
    public void OnWritten(AppliedEntry entry, ulong keyHash, StoredItem itemWithKey)
    {
        var state = this[keyHash];
        state.ItemWithKey = itemWithKey;
        state.StaleOverwrite = null;
        state.IsFromApplication = !entry.IsMergeCommand;
        var origin = FindAnnouncedVersion(entry, keyHash) is { } announced ? announced.Writes[^1] : entry.Id;
        state.SetOrigin(origin);
    }
}

/// <summary>
/// The version of one key in one log, as a dotted version vector: all writes to the key that the log has seen (<see cref="SeenWrites"/>),
/// and the write that produced the current value (<see cref="Origin"/>).
/// </summary>
internal sealed class KeyState
{
    /// <summary>Supplies the key itself; the item's value is irrelevant. Null if only the key's hash is known, from an announcement.</summary>
    public StoredItem? ItemWithKey { get; set; }

    /// <summary>The write that produced the current value. It is <c>default</c> if that write happened before the logs diverged.</summary>
    public EntryId Origin { get; private set; }

    /// <summary>The last write of each term, in the order in which the log has seen them.</summary>
    public EntryId[] SeenWrites { get; private set; } = [];

    /// <summary>True if the application wrote the value directly to this log; false if a merge copied it from another log.</summary>
    public bool IsFromApplication { get; set; }

    /// <summary>
    /// The change made by a delayed merge command that overwrote a newer value. It is null if there was no such command, or once the value
    /// is repaired.
    /// </summary>
    public TreeChange<StoredItem>? StaleOverwrite { get; set; }

    /// <summary>
    /// Returns the value that <see cref="Origin"/> wrote. This is <paramref name="storedValue"/>, unless a delayed merge command has overwritten
    /// it.
    /// </summary>
    public StoredItem? GetOriginValue(StoredItem? storedValue) => StaleOverwrite is { } change ? change.Before : storedValue;

    /// <summary>
    /// Returns the part of <see cref="SeenWrites"/> that starts at the given write's term, or the whole list if that term is not listed.
    /// </summary>
    public IEnumerable<EntryId> GetWritesSince(EntryId write) => SeenWrites.Skip(Array.FindIndex(SeenWrites, seen => seen.Term == write.Term));

    /// <summary>Whether an announced version supersedes this log's value: it has a new value, written with knowledge of this log's value.</summary>
    public bool IsOlderThan(EntryId[] version)
    {
        var hasUnseenWrite = !version.All(write => write.IsCoveredBy(SeenWrites));
        if (!hasUnseenWrite || version[^1] == Origin)
            return false;

        // One leader orders all writes of a term, so a later write in the origin's term has replaced this log's value. Otherwise the
        // version must cover the origin and every write that this log has seen since.
        var coversLaterWriteInOriginTerm = new EntryId(Origin.Term, Origin.Index + 1).IsCoveredBy(version);
        return coversLaterWriteInOriginTerm || GetWritesSince(Origin).All(write => write.IsCoveredBy(version));
    }

    public void AddSeenWrites(EntryId[] writes)
    {
        foreach (var write in writes.Where(write => !write.IsCoveredBy(SeenWrites)))
            SeenWrites = GetWritesEndingWith(write);
    }

    public void ClearSeenWrites() => SeenWrites = [];

    public void SetOrigin(EntryId origin) => (Origin, SeenWrites) = (origin, GetWritesEndingWith(origin));

    /// <summary>
    /// Returns <see cref="SeenWrites"/> with <paramref name="write"/> appended, without changing this state. Each term is listed once: if
    /// the write's term is already listed, only the later of the two writes is kept, at the end. The oldest terms are dropped so that at
    /// most <see cref="KeyVersions.MaxTerms"/> remain. A <c>default</c> write appends nothing.
    /// </summary>
    public EntryId[] GetWritesEndingWith(EntryId write)
    {
        if (write == default)
            return SeenWrites;
        if (SeenWrites is [])
            return [write];
        var latestOfTerm = write.IsCoveredBy(SeenWrites) ? GetWritesSince(write).First() : write;
        return [.. SeenWrites.Where(seenWrite => seenWrite.Term != write.Term).TakeLast(KeyVersions.MaxTerms - 1), latestOfTerm];
    }
}
