using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Postcard;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Protocol;

namespace Mosaik.Collections;

/// <summary>A secondary index, which finds and orders the rows of a table by members of their values or keys. The handle is thread-safe.</summary>
/// <remarks>
/// Synchronous reads use this node's replica, which may be stale. For a linearizable query, use <see cref="Database.GetSnapshotAsync"/>.
/// Reads throw <see cref="CollectionOfflineException"/> while the index is being built, and after it was dropped. A query throws
/// <see cref="InvalidOperationException"/> if the index's answer would differ from the members' own <c>Equals</c> and <c>CompareTo</c>, or if it
/// involves a row whose stored member differs from the deserialized one.
/// </remarks>
/// <typeparam name="TIndexKey">The type of the indexed member, or a tuple of the indexed members.</typeparam>
/// <typeparam name="TKey">The type of the table's keys.</typeparam>
/// <typeparam name="TValue">The type of the table's values.</typeparam>
public class TableIndex<TIndexKey, TKey, TValue>
    where TKey : notnull
{
    private readonly DatabaseSchema _schema;
    private readonly QueryWarnings _warnings;

    internal TableIndex(DatabaseSchema schema, Table<TKey, TValue> table, IndexBinding binding) =>
        (_schema, Table, Binding, _warnings) = (schema, table, binding, new(schema.Handle.View.Instance.Group.NodeContext, table.StoreId));

    internal Table<TKey, TValue> Table { get; }

    internal IndexBinding Binding { get; }

    internal IndexDefinition Definition => Binding.Definition;

    internal ulong Id => Definition.Id;

    private protected Database Database => _schema.Database;

    private protected QueryWarnings Warnings => _warnings;

    /// <summary>Returns all rows of this node's replica in index order. The call copies nothing.</summary>
    /// <returns>The snapshot.</returns>
    public IndexSnapshot<TIndexKey, TKey, TValue> Snapshot() => Database.Snapshot().Of(this);

    /// <inheritdoc cref="IndexSnapshot{TIndexKey, TKey, TValue}.Matching"/>
    public IndexSnapshot<TIndexKey, TKey, TValue> Matching(TIndexKey key) => Snapshot().Matching(key);

    /// <inheritdoc cref="IndexSnapshot{TIndexKey, TKey, TValue}.Range"/>
    public IndexSnapshot<TIndexKey, TKey, TValue> Range(TIndexKey from, TIndexKey to) => Snapshot().Range(from, to);

    /// <inheritdoc cref="IndexSnapshot{TIndexKey, TKey, TValue}.StartingWithText"/>
    public IndexSnapshot<TIndexKey, TKey, TValue> StartingWithText(string prefix) => Snapshot().StartingWithText(prefix);

    internal byte[] EncodeKey(TIndexKey key, bool isBound = false) => Binding.EncodeKey(key, Definition.Members.Length, isBound, out _);

    /// <summary>Throws if the index would select other rows than C#.</summary>
    /// <param name="entries">All entries of the index.</param>
    /// <param name="from">The leading members that a row must have, or the start of a range.</param>
    /// <param name="count">The number of members in <paramref name="from"/>.</param>
    /// <param name="to">The end of the range, if the query is a range.</param>
    internal void CheckQuery<T>(Tree<StoredItem> entries, T from, int count, Optional<T> to = default)
    {
        var hasWallClockTime = Binding.HasWallClockTime(from) || (to.HasValue && Binding.HasWallClockTime(to.Value));
        if ((Binding.Agreement is null && !hasWallClockTime) || Binding.GetValues(from, count) is not { } start)
            return;
        var end = to.HasValue ? Binding.GetValues(to.Value, count) : null;
        if (to.HasValue && end is null)
            return;
        if (hasWallClockTime && LocalTimeCheck.IsMixed(Binding, entries, start, end))
            throw _warnings.RefuseLocalTime($"the index {Definition.Name}");
        if (Binding.Agreement is not { } agreement)
            return;
        lock (agreement.SyncRoot)
        {
            agreement.Advance(entries);
            if ((end is not null && !agreement.IsOrdered) || !agreement.Agrees(start, end))
                throw _warnings.RefuseOrder(Definition.Name);
        }
    }

    /// <summary>Throws if a range of the entries' keys has a row that belongs elsewhere, or lacks a row that belongs there.</summary>
    internal void CheckPlaces(Tree<StoredItem> entries, byte[] from, byte[] to)
    {
        if (Binding.Misplaced?.Find(entries, from, to).FirstOrDefault() is { Item: not null } row)
            throw _warnings.RefuseMisplaced(Definition.Name, row);
    }

    /// <summary>Throws if the entries are not in the order of their members.</summary>
    internal void CheckOrder(Tree<StoredItem> entries)
    {
        if (Binding.Agreement is not { } agreement)
            return;
        lock (agreement.SyncRoot)
        {
            agreement.Advance(entries);
            if (!agreement.IsOrdered)
                throw _warnings.RefuseOrder(Definition.Name);
        }
    }

    /// <summary>Warns if no row has a prefix that ends with a whole string, although a longer string starts with that string.</summary>
    internal void CheckWholeString(Tree<StoredItem> entries, byte[] prefix, int count)
    {
        if (_warnings.HasWarnedOfPrefix || Definition.Members[count - 1].Type != IndexType.String)
            return;
        var position = entries.FindPosition(prefix);
        if (position < entries.Count && entries[position].KeyBytes is var next && !next.StartsWith(prefix) && next.StartsWith(prefix.AsSpan(..^1)))
            _warnings.OnPartialString(Definition.Name);
    }
}
