using Mosaik.Collections;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Tables.Protocol.Databases;
using Mosaik.Waiting;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// The rows and tombstones of one table, with their indexes by expiration time and owner. The <see cref="TableCore"/> has the state of the
/// whole log, such as the revision, the time and the leases.
/// </summary>
internal sealed partial class TableRows(TableLimits limits)
{
    // Measured sizes in bytes. They are upper bounds, because small rows need fewer objects, and JSON is compressed. The quota must not count on
    // that: a snapshot needs the full size.
    public const int RowOverhead = 104; // a row's objects, plus its share of the tree nodes
    public const int RowsPerCode = 8; // a small table does not save enough to pay for a large dictionary
    private const int IndexOverhead = 54; // an entry in a secondary index
    private const int LookupOverhead = 96; // an entry in a dictionary
    private const int MaxReplacedBytes = 1 << 20; // the old rows that a RowFinder may keep alive while no state is published

    private readonly RowIndex _rows = RowIndex.CreateKeyIndex();
    // Each lambda returns the rank by which the index orders a row, or null to omit the row.
    private readonly RowIndex _byExpiry = new(static row => row.ExpiresAt == 0 ? null : (ulong)row.ExpiresAt);
    private readonly RowIndex _byOwner = new(GetOwner);
    private readonly Dictionary<byte[], TableItem> _tombstones = new(EncodedKeyComparer.Instance);
    private readonly RowIndex _tombstonesByAge = new(static row => row.Revision);
    private readonly RowIndex _suspendedRows = new(GetOwner);
    private long _tombstoneBytes, _replacedBytes;

    /// <summary>The table's id in a database, or 0 for a standalone table.</summary>
    public ulong Id { get; init; }

    public TableAccess Access { get; set; }

    public CompressionDictionary Dictionary => field ??= new();

    /// <summary>The size up to which the <see cref="Dictionary"/> may grow.</summary>
    public int MaxCodes => Count / RowsPerCode;

    public TableActivity Activity { get; } = new();

    public SecondaryIndex[] Indexes { get; set; } = [];

    /// <summary>The indexes of the rows by expiration time and by owner.</summary>
    public RowIndex[] RankedIndexes => [_byExpiry, _byOwner];

    /// <summary>The state that a database last published for this table. Every change resets it to null.</summary>
    public TableState? FrozenState { get; set; }

    /// <summary>Must be called for every change of the rows, the tombstones or the indexes. The <see cref="TableChangeTracker"/> sets it.</summary>
    public Action? OnChanged { get; set; }

    public int Count => _rows.Count;

    public int OwnedCount => _byOwner.Count;

    public int TombstoneCount => _tombstones.Count;

    public bool HasSuspendedRows => _suspendedRows.Count > 0;

    /// <summary>The revision of the newest removal that has no tombstone. Readers of the change feed that are behind it are reset.</summary>
    public ulong Horizon { get; set; }

    public long ExpiredRowCount { get; private set; }

    /// <summary>
    /// The revision of the newest write or removal of a row that is not ephemeral, or the <see cref="Horizon"/> if that is newer. A replica that
    /// has loaded a snapshot does not know the writes whose rows have expired, so no result of a command may depend on this revision.
    /// </summary>
    public ulong LastWriteRevision { get => Math.Max(field, Horizon); private set; }

    /// <summary>An upper bound on the revisions of the rows. It can differ between replicas, so it may only save work.</summary>
    public ulong MaxRowRevision { get; private set; }

    /// <summary>A time before which no row expires, or <see cref="long.MaxValue"/>. It is exact unless <see cref="IsReclaiming"/> is true.</summary>
    /// <remarks>A migration needs constant rows, so nothing expires in its source or in its incomplete target.</remarks>
    public long NextExpiry => _byExpiry.Count == 0 || Access != TableAccess.Open ? long.MaxValue : _byExpiry[0].ExpiresAt;

    /// <summary>The rows in key order. The view is valid until the next change.</summary>
    public Tree<StoredItem> Current => _rows.Tree.Current;

    // The tree's Weight is the total size of the rows' data, including that of detached rows.
    public long HeapBytes => _rows.Tree.Weight + ((Count + _detachedCount) * RowOverhead) + ((long)(_byExpiry.Count + _byOwner.Count) * IndexOverhead);

    private Dictionary<byte[], TableItem>.AlternateLookup<ReadOnlySpan<byte>> TombstonesBySpan =>
        _tombstones.GetAlternateLookup<ReadOnlySpan<byte>>();

    public TableTotals GetTotals()
    {
        var (heapBytes, incompleteIndexes) = (HeapBytes, 0);
        foreach (var index in Indexes)
        {
            heapBytes += index.HeapBytes;
            incompleteIndexes += index.Cursor is null ? 0 : 1;
        }

        var tombstoneHeapBytes = _tombstoneBytes + ((long)_tombstonesByAge.Count * (RowOverhead + LookupOverhead));
        return new(Count, OwnedCount, _suspendedRows.Count, ExpiredRowCount, _detachedCount, incompleteIndexes, heapBytes, tombstoneHeapBytes);
    }

    public Tree<StoredItem> Freeze() => _rows.Tree.Freeze();

    public Tree<StoredItem> FreezeTombstones() => _tombstonesByAge.Tree.Freeze();

    public TableItem? Find(ReadOnlySpan<byte> sortKey) => _rows.Find(sortKey);

    public TableItem? FindOwnedRow(ulong owner) => _byOwner.FindFirstByRank(owner);

    public TableItem? FindSuspendedRow(ulong owner) => _suspendedRows.FindFirstByRank(owner);

    public TableItem? FindSuspendedRow(ReadOnlySpan<byte> sortKey) =>
        TombstonesBySpan.TryGetValue(sortKey, out var tombstone) && tombstone.Owner != 0 ? tombstone : null;

    /// <summary>Returns the row that has been overdue the longest, or null.</summary>
    public TableItem? FindOverdueRow(long time)
    {
        while (NextExpiry <= time)
        {
            var row = _byExpiry[0];
            if (!IsReclaiming || Find(row.KeyBytes) == row)
                return row;
            _byExpiry.Remove(row); // the row is detached
            OnChanged?.Invoke();
        }

        return null;
    }

    public void Unload()
    {
        foreach (var index in (RowIndex[])[_rows, _byExpiry, _byOwner, _suspendedRows, _tombstonesByAge])
            index.Tree.Clear();
        Array.ForEach(Indexes, static index => index.Clear());
        FrozenState = null;
        _tombstones.Clear();
        _detachedRanges.Clear();
        _tombstoneBytes = _detachedCount = 0;
        OnChanged?.Invoke();
    }

    /// <summary>Returns a builder of the rows for <see cref="Load"/>, with full leaves.</summary>
    public TreeBuilder<StoredItem> CreateBuilder() => _rows.Tree.CreateBuilder(TreeNode.Capacity);

    /// <summary>Fills the empty table, without indexing the rows. The <see cref="TableLoader"/> then fills the indexes.</summary>
    public void Load(Tree<StoredItem> rows, long totalSize, ulong lastWriteRevision, ulong maxRowRevision)
    {
        _rows.Tree.Reset(rows);
        (_rows.Tree.Weight, LastWriteRevision, MaxRowRevision) = (totalSize, lastWriteRevision, maxRowRevision);
    }

    /// <summary>Replaces the row or the tombstone of a key in all indexes. Returns the previous row, if the key had one.</summary>
    public TableItem? Store(TableItem row)
    {
        var isLive = row.Kind == TableChangeKind.Set;
        if (row.Owner == 0 && row.Kind != TableChangeKind.Expired)
            LastWriteRevision = Math.Max(LastWriteRevision, row.Revision);
        var oldRow = isLive ? _rows.Put(row) : _rows.Remove(row);
        FrozenState = null;
        foreach (var index in Indexes)
            index.Update(oldRow, isLive ? row : null);
        if (oldRow is not null)
        {
            _byExpiry.Remove(oldRow);
            _byOwner.Remove(oldRow);
            ExpiredRowCount += row.Kind == TableChangeKind.Expired ? 1 : 0;
            if (Indexes.Length > 0 && (_replacedBytes += oldRow.Size + RowOverhead) > MaxReplacedBytes)
            {
                _replacedBytes = 0;
                Array.ForEach(Indexes, static index => index.FollowRows());
            }
        }
        else if (TombstonesBySpan.TryGetValue(row.KeyBytes, out var tombstone))
        {
            RemoveTombstone(tombstone);
        }

        if (isLive)
        {
            MaxRowRevision = Math.Max(MaxRowRevision, row.Revision);
            _byExpiry.Put(row);
            _byOwner.Put(row);
        }
        else
        {
            _tombstones[row.KeyBytes.ToArray()] = row;
            _tombstonesByAge.Put(row);
            _suspendedRows.Put(row); // the index omits tombstones without an owner
            _tombstoneBytes += row.Size;
        }

        OnChanged?.Invoke();
        return oldRow;
    }

    public void TrimTombstones()
    {
        while (_tombstones.Count > limits.MaxTombstones || _tombstoneBytes > TableLimits.MaxTombstoneBytes)
        {
            Horizon = Math.Max(Horizon, _tombstonesByAge[0].Revision);
            RemoveTombstone(_tombstonesByAge[0]);
        }

        Invariant.Holds(_tombstones.Count == _tombstonesByAge.Count && _byExpiry.Count + _byOwner.Count <= Count + _detachedCount);
    }

    private static ulong? GetOwner(TableItem row) => row.Owner == 0 ? null : row.Owner;

    private void RemoveTombstone(TableItem tombstone)
    {
        TombstonesBySpan.Remove(tombstone.KeyBytes);
        _tombstonesByAge.Remove(tombstone);
        _suspendedRows.Remove(tombstone);
        _tombstoneBytes -= tombstone.Size;
        OnChanged?.Invoke();
    }
}
