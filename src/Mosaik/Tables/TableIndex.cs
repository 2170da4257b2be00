using Mosaik.Tables.Protocol;

namespace Mosaik.Collections;

/// <summary>A secondary index, which finds and orders the rows of a table by members of their values. The handle is thread-safe.</summary>
/// <remarks>
/// Synchronous reads use this node's replica, which may be stale. For a linearizable query, use <see cref="Database.GetSnapshotAsync"/>.
/// Reads throw <see cref="CollectionOfflineException"/> while the index is being built, and after it was dropped.
/// </remarks>
/// <typeparam name="TIndexKey">The type of the indexed member, or a tuple of the indexed members.</typeparam>
/// <typeparam name="TKey">The type of the table's keys.</typeparam>
/// <typeparam name="TValue">The type of the table's values.</typeparam>
public class TableIndex<TIndexKey, TKey, TValue>
    where TKey : notnull
{
    private readonly DatabaseSchema _schema;

    internal TableIndex(DatabaseSchema schema, Table<TKey, TValue> table, IndexBinding binding) => (_schema, Table, Binding) = (schema, table, binding);

    internal Table<TKey, TValue> Table { get; }

    internal IndexBinding Binding { get; }

    internal IndexDefinition Definition => Binding.Definition;

    internal ulong Id => Definition.Id;

    private protected Database Database => _schema.Database;

    /// <summary>Returns all rows of this node's replica in index order. The call copies nothing.</summary>
    /// <returns>The snapshot.</returns>
    public IndexSnapshot<TIndexKey, TKey, TValue> Snapshot() => Database.Snapshot().Of(this);

    /// <inheritdoc cref="IndexSnapshot{TIndexKey, TKey, TValue}.Matching"/>
    public IndexSnapshot<TIndexKey, TKey, TValue> Matching(TIndexKey key) => Snapshot().Matching(key);

    /// <inheritdoc cref="IndexSnapshot{TIndexKey, TKey, TValue}.Range"/>
    public IndexSnapshot<TIndexKey, TKey, TValue> Range(TIndexKey from, TIndexKey to) => Snapshot().Range(from, to);

    internal IndexSnapshot<TIndexKey, TKey, TValue> Wrap(TableSnapshot<TKey, TValue> rows) => new(this, rows);

    internal byte[] EncodeKey(TIndexKey key, bool isBound = false) => Binding.EncodeKey(key, Definition.Members.Length, isBound, out _);
}
