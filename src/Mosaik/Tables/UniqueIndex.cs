using Mosaik.Groups;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Collections;

/// <summary>
/// A secondary index with a unique constraint. A write that would give two rows the same index key throws <see cref="DuplicateKeyException"/>.
/// As in SQL, any number of rows may have a null member.
/// </summary>
/// <typeparam name="TIndexKey">The type of the indexed member, or a tuple of the indexed members.</typeparam>
/// <typeparam name="TKey">The type of the table's keys.</typeparam>
/// <typeparam name="TValue">The type of the table's values.</typeparam>
public sealed class UniqueIndex<TIndexKey, TKey, TValue> : TableIndex<TIndexKey, TKey, TValue>
    where TKey : notnull
{
    private int _localMembers, _unspecifiedMembers; // a bit for each member in which this node has written that kind of time

    internal UniqueIndex(DatabaseSchema schema, Table<TKey, TValue> table, IndexBinding binding)
        : base(schema, table, binding)
    {
        if (Array.Exists(binding.Members, static member => member.ComparesWallClock))
            binding.OnWriting = CheckTimes;
    }

    /// <summary>Finds the row with an index key in this node's replica, which may be stale.</summary>
    /// <param name="key">The index key. A key with a null member identifies no row; use <c>Matching</c> to list such rows.</param>
    /// <returns>The row, or null if there is none.</returns>
    /// <exception cref="CollectionOfflineException">The index is not available, or is not enforced yet and several rows have the key.</exception>
    public TableRow<TKey, TValue>? Find(TIndexKey key) => Find(Snapshot(), key);

    /// <summary>Reads a row linearizably: the result reflects every write that was acknowledged before the call, on any node.</summary>
    /// <param name="key">The index key. A key with a null member identifies no row.</param>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The row, or null if there is none.</returns>
    /// <exception cref="CollectionOfflineException">No leader confirmed the state in time, or the index is not available.</exception>
    public async ValueTask<TableRow<TKey, TValue>?> GetAsync(TIndexKey key, CancellationToken cancellationToken = default)
    {
        var snapshot = await Database.GetSnapshotAsync(cancellationToken).ConfigureAwait(false);
        if (Find(snapshot.Of(this), key) is not { Item: var item })
            return null;
        if (item.IsOverdue(Database.Instance.Group.Time.QuorumTimeMs)) // the leader's clock decides, which takes a transaction
            return await Database.TransactAsync(transaction => transaction.Find(this, key), cancellationToken).ConfigureAwait(false);
        return new TableRow<TKey, TValue>(item, Table.Codec.ValueCodec, bypassesDecodeCache: true);
    }

    internal TableRow<TKey, TValue>? Find(IndexSnapshot<TIndexKey, TKey, TValue> rows, TIndexKey key)
    {
        if (EncodeUniqueKey(key) is not { } encodedKey)
            return null;
        CheckQuery(rows.Rows.Items, key, Definition.Members.Length);
        return RequireUnique(rows.WithPrefix(encodedKey).Rows).FirstOrDefault();
    }

    /// <summary>Refuses to choose among duplicates, which could sign a user in to another user's account.</summary>
    internal TableSnapshot<TKey, TValue> RequireUnique(TableSnapshot<TKey, TValue> matches) => matches.Count <= 1
        ? matches
        : throw new CollectionOfflineException<Unit>(
            Table.StoreId, default, OfflineReason.NotYetOnline,
            $"the unique index {Definition.Name} is not enforced, and several rows have this key. List the rows with Matching, and remove all but one");

    /// <summary>Returns null if a member is null. Such a key must not find an arbitrary row, such as any user who has no reset token.</summary>
    internal byte[]? EncodeUniqueKey(TIndexKey key) =>
        Binding.EncodeKey(key, Definition.Members.Length, isBound: false, out var hasNull) is var encodedKey && !hasNull ? encodedKey : null;

    // The replica lacks the rows of running transactions, so the kinds that this node has written count too. A race only delays the warning.
    private void CheckTimes(RowWrite write)
    {
        if (Binding.ReadValues(IndexEntry.Create(Definition, TransactionAttempt.CreateWrittenRow(write.SortKey, write.Content))) is not { } values)
            return;
        for (var i = 0; i < values.Length; i++)
        {
            var kind = IndexTypes.GetKind(values[i].Value);
            _localMembers |= kind == DateTimeKind.Local ? 1 << i : 0;
            _unspecifiedMembers |= kind == DateTimeKind.Unspecified ? 1 << i : 0;
        }

        var hasWallClockTime = Array.Exists(values, static value => IndexTypes.GetKind(value.Value) is DateTimeKind.Local or DateTimeKind.Unspecified);
        if ((_localMembers & _unspecifiedMembers) != 0 || (hasWallClockTime
            && DatabaseState.From(Table.View.Instance.PublishedState).FindIndex(Id) is { } index && LocalTimeCheck.IsMixed(Binding, index.Entries, values, to: null)))
        {
            Warnings.OnMixedUniqueTimes(Definition.Name);
        }
    }
}
