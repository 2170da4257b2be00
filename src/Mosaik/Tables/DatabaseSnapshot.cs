using System.Diagnostics.CodeAnalysis;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Collections;

/// <summary>All tables and indexes of a database at one revision. A snapshot is immutable and thread-safe, and copies no rows.</summary>
public sealed class DatabaseSnapshot : IDatabaseReader
{
    private readonly Database _database;
    private readonly DatabaseState _state;

    internal DatabaseSnapshot(Database database, DatabaseState state) => (_database, _state) = (database, state);

    /// <summary>Gets the revision of the database.</summary>
    public Revision Revision => new(_state.Revision);

    /// <inheritdoc/>
    public TableSnapshot<TKey, TValue> Of<TKey, TValue>(Table<TKey, TValue> table)
        where TKey : notnull => CreateSnapshot(GetRows(table), table);

    /// <inheritdoc/>
    public IndexSnapshot<TIndexKey, TKey, TValue> Of<TIndexKey, TKey, TValue>(TableIndex<TIndexKey, TKey, TValue> index)
        where TKey : notnull => new(index, CreateSnapshot(_database.GetIndexState(index, _state).Entries, index.Table));

    /// <inheritdoc/>
    public TableRow<TKey, TValue>? Find<TKey, TValue>(Table<TKey, TValue> table, TKey key)
        where TKey : notnull =>
        FindItem(table, key) is { } item ? new(item, table.Codec.ValueCodec, bypassesDecodeCache: false) : null;

    /// <inheritdoc/>
    public TableRow<TKey, TValue>? Find<TIndexKey, TKey, TValue>(UniqueIndex<TIndexKey, TKey, TValue> index, TIndexKey key)
        where TKey : notnull
    {
        ArgumentNullException.ThrowIfNull(index);
        return index.Find(Of(index), key);
    }

    /// <inheritdoc/>
    public bool ContainsKey<TKey, TValue>(Table<TKey, TValue> table, TKey key)
        where TKey : notnull => FindItem(table, key) is not null;

    /// <inheritdoc/>
    public bool TryGetValue<TKey, TValue>(Table<TKey, TValue> table, TKey key, [MaybeNullWhen(false)] out TValue value)
        where TKey : notnull
    {
        var row = Find(table, key);
        value = row is null ? default : row.Value;
        return row is not null;
    }

    /// <inheritdoc/>
    public TValue GetRequired<TKey, TValue>(Table<TKey, TValue> table, TKey key)
        where TKey : notnull => TryGetValue(table, key, out var value) ? value : throw table.Codec.CreateMissingRowException(key);

    /// <inheritdoc/>
    public TableSnapshot<TKey, TValue> Range<TKey, TValue>(Table<TKey, TValue> table, TKey from, TKey to, int? limit = null, bool fromEnd = false)
        where TKey : notnull => Of(table).Range(from, to).Limit(limit, fromEnd);

    /// <inheritdoc/>
    public IndexSnapshot<TIndexKey, TKey, TValue> Range<TIndexKey, TKey, TValue>(
        TableIndex<TIndexKey, TKey, TValue> index, TIndexKey from, TIndexKey to, int? limit = null, bool fromEnd = false)
        where TKey : notnull => Of(index).Range(from, to).Limit(limit, fromEnd);

    /// <inheritdoc/>
    public TableSnapshot<TKey, TValue> StartingWith<TKey, TValue, TPrefix>(Table<TKey, TValue> table, TPrefix prefix, int? limit = null, bool fromEnd = false)
        where TKey : notnull => Of(table).StartingWith(prefix).Limit(limit, fromEnd);

    /// <inheritdoc/>
    public IndexSnapshot<TIndexKey, TKey, TValue> Matching<TIndexKey, TKey, TValue>(
        TableIndex<TIndexKey, TKey, TValue> index, TIndexKey key, int? limit = null, bool fromEnd = false)
        where TKey : notnull => Of(index).Matching(key).Limit(limit, fromEnd);

    private TableItem? FindItem<TKey, TValue>(Table<TKey, TValue> table, TKey key)
        where TKey : notnull
    {
        var rows = GetRows(table);
        RunningFunction.FindAttempt(table.Codec.Replica)?.OnOutsideRead(table.StoreId);
        return rows.Find(table.Codec.EncodeSortKey(key));
    }

    private Tree<StoredItem> GetRows<TKey, TValue>(Table<TKey, TValue> table)
        where TKey : notnull => _database.GetView(table).GetState(_state).Items;

    private TableSnapshot<TKey, TValue> CreateSnapshot<TKey, TValue>(Tree<StoredItem> items, Table<TKey, TValue> table)
        where TKey : notnull => TableSnapshot<TKey, TValue>.Create(items, RowSpan.Between(0, items.Count), table.Codec, _state.Checkpoint);
}
