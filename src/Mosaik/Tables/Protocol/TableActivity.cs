using Mosaik.Primitives;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Counts the writes and conflicts of one table, and finds its most contended keys, for the dashboard. It is not part of the replicated state.
/// </summary>
/// <remarks>
/// <para>Every replica applies the transactions of all nodes, so each replica knows the hot keys of the whole cluster, and no key is sent in a
/// status report. Times are those of the log, so entries that a restart replays do not count as recent.</para>
/// <para>The keys are found with the Space-Saving algorithm: a new key replaces the key with the lowest score, and inherits that score. A key's
/// counts start when the key gets its slot, so they are never too high.</para>
/// </remarks>
internal sealed class TableActivity
{
    private const int MaxKeys = 16;

    /// <summary>A conflict wastes a round trip, so conflicts must not be displaced by many rows that are merely written often.</summary>
    private const int ConflictWeight = 16;

    /// <summary>A write counts for its key only if the row has changed within this many revisions. Most writes of a large table thus skip the search.</summary>
    private const ulong MaxRevisionDistance = 1024;

    private readonly List<Slot> _slots = [];
    private RecentWindow _window;
    private RecentCount _recentWrites, _recentConflicts;
    private long _writes, _conflicts;
    private ulong _countedRevision;

    /// <summary>Counts a transaction that has changed the table, once for all its rows.</summary>
    public void OnWritten(ulong revision, TableItem? oldRow, long time)
    {
        if (revision != _countedRevision)
        {
            Advance(time);
            (_countedRevision, _writes) = (revision, _writes + 1);
            _recentWrites.Increment();
        }

        if (oldRow is null || revision - oldRow.Revision > MaxRevisionDistance)
            return;
        var slot = FindSlot(oldRow.KeyBytes, indexId: 0, isRange: false, weight: 1);
        slot.Writes.Increment();
        slot.Name(oldRow);
    }

    /// <summary>Counts a transaction that was rejected because a key or a range had changed.</summary>
    /// <param name="sortKey">The key, or the start of the range.</param>
    /// <param name="indexId">The index that was read, or 0.</param>
    /// <param name="isRange">Whether a range was read.</param>
    /// <param name="row">The row with that key, the first row of that range, or null if there is none.</param>
    /// <param name="time">The time of the log entry.</param>
    public void OnConflict(ReadOnlySpan<byte> sortKey, ulong indexId, bool isRange, TableItem? row, long time)
    {
        Advance(time);
        _conflicts++;
        _recentConflicts.Increment();
        var slot = FindSlot(sortKey, indexId, isRange, ConflictWeight);
        slot.Conflicts.Increment();
        if (row is not null)
            slot.Name(row);
    }

    /// <summary>Returns the counters, or null if the table has had no recent write or conflict.</summary>
    public TableCounters? ReadCounters(ulong tableId, long time)
    {
        var periods = _window.CountExpiredPeriods(time);
        var (writes, conflicts) = (_recentWrites.Read(periods), _recentConflicts.Read(periods));
        return writes + conflicts == 0 ? null : new(
            tableId, _writes, _conflicts, writes, conflicts,
            _slots.Max(slot => (long?)slot.Writes.Read(periods)) ?? 0, _slots.Max(slot => (long?)slot.Conflicts.Read(periods)) ?? 0);
    }

    /// <summary>Returns the keys with a recent conflict or several recent writes, the most contended key first.</summary>
    public ContendedKey[] ReadKeys(long time)
    {
        var periods = _window.CountExpiredPeriods(time);
        return
        [
            .. from slot in _slots
               let score = slot.GetOwnScore(periods)
               where score > 1
               orderby score descending
               select new ContendedKey(slot.CopyKey(), slot.Identity.IndexId, slot.Identity.IsRange, slot.Writes.Read(periods), slot.Conflicts.Read(periods)),
        ];
    }

    private void Advance(long time)
    {
        var periods = _window.Advance(time);
        if (periods == 0)
            return;
        _recentWrites.Expire(periods);
        _recentConflicts.Expire(periods);
        foreach (var slot in _slots)
        {
            slot.Writes.Expire(periods);
            slot.Conflicts.Expire(periods);
            slot.Score = slot.GetOwnScore(expiredPeriods: 0);
        }
    }

    // Keys are compared by their hash codes. A collision among so few keys is very unlikely, and would only merge two rows of the dashboard.
    private Slot FindSlot(ReadOnlySpan<byte> sortKey, ulong indexId, bool isRange, int weight)
    {
        var hash = default(HashCode);
        hash.AddBytes(sortKey);
        var identity = (hash.ToHashCode(), indexId, isRange);
        Slot? lowest = null;
        foreach (var slot in _slots)
        {
            if (slot.Identity == identity)
            {
                slot.Score += weight;
                return slot;
            }

            if (lowest is null || slot.Score < lowest.Score)
                lowest = slot;
        }

        if (lowest is null || _slots.Count < MaxKeys)
            _slots.Add(lowest = new Slot());
        lowest.Assign(identity);
        lowest.Score += weight;
        return lowest;
    }

    private sealed class Slot
    {
        private byte[] _key = []; // a reused copy, because a reference to the row would keep its value in memory
        private int? _keyLength;
        private RecentCount _writes, _conflicts;

        public (int Hash, ulong IndexId, bool IsRange) Identity { get; private set; }

        public long Score { get; set; }

        public ref RecentCount Writes => ref _writes;

        public ref RecentCount Conflicts => ref _conflicts;

        public long GetOwnScore(int expiredPeriods) => _writes.Read(expiredPeriods) + (ConflictWeight * _conflicts.Read(expiredPeriods));

        public void Assign((int, ulong, bool) identity) => (Identity, _keyLength, _writes, _conflicts) = (identity, null, default, default);

        public void Name(TableItem row)
        {
            var key = row.GetPart(0);
            if (key.Length > _key.Length)
                _key = new byte[Math.Max(key.Length, Math.Min(2 * key.Length, TableLimits.MaxKeyBytes))];
            key.CopyTo(_key);
            _keyLength = key.Length;
        }

        public byte[]? CopyKey() => _keyLength is { } length ? _key[..length] : null;
    }
}

/// <summary>The activity of a table, without any key (docs/protocol/figures.md#table-activity). Writes and conflicts are numbers of transactions.</summary>
/// <param name="TableId">The table's id in its database, or 0.</param>
/// <param name="Writes">All writes that this replica has applied, from which a watcher computes the rate.</param>
/// <param name="Conflicts">All conflicts that this replica has applied.</param>
/// <param name="RecentWrites">The writes in the <see cref="RecentWindow"/>.</param>
/// <param name="RecentConflicts">The conflicts in that window.</param>
/// <param name="MaxKeyWrites">The most writes of one key in that window.</param>
/// <param name="MaxKeyConflicts">The most conflicts of one key or range in that window.</param>
internal sealed record TableCounters(ulong TableId, long Writes, long Conflicts, long RecentWrites, long RecentConflicts, long MaxKeyWrites, long MaxKeyConflicts)
{
    private const int HotConflicts = 10, HotWrites = 600;

    /// <summary>
    /// Whether one key has many conflicts or most of many writes. The transactions of one node queue for a hot key instead of conflicting,
    /// so conflicts alone would miss such a key.
    /// </summary>
    public bool HasHotKey => MaxKeyConflicts >= Math.Max(HotConflicts, RecentWrites / 100) || MaxKeyWrites >= Math.Max(HotWrites, RecentWrites / 2);
}

/// <summary>A key or range with its recent writes and conflicts.</summary>
/// <param name="Key">The serialized key of the row, or of the first row of the range. Null if no such row was seen.</param>
/// <param name="IndexId">The index through which the row or range was read, or 0.</param>
/// <param name="IsRange">Whether the transactions have read a range.</param>
/// <param name="Writes">The number of writes that replaced or removed the row.</param>
/// <param name="Conflicts">The number of transactions that were rejected.</param>
internal sealed record ContendedKey(byte[]? Key, ulong IndexId, bool IsRange, long Writes, long Conflicts);
