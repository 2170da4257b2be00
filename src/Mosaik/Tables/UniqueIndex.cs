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
    private readonly UniqueTimeCheck? _times;

    internal UniqueIndex(DatabaseSchema schema, Table<TKey, TValue> table, IndexBinding binding)
        : base(schema, table, binding)
    {
        _times = Array.Exists(binding.Members, static member => member.ComparesWallClock) ? new(binding) : null;
        if (_times is not null || binding.Misplaced is not null)
            binding.OnWriting = CheckWrite;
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

    // Refuses a duplicate that the replicas cannot recognize, because the two rows have different keys in the index.
    private void CheckWrite(RowWrite write)
    {
        var entry = IndexEntry.Create(Definition, TransactionAttempt.CreateWrittenRow(write.SortKey, write.Content));
        var entries = DatabaseState.From(Table.View.Instance.PublishedState).FindIndex(Id)?.Entries ?? default;

        // A row that keeps its key creates no duplicate, so the duplicates that a table already has stay writable.
        if (entry.KeyKind != IndexKeyKind.Value || entries.TryFind(RowProbe.FromSortKey(entry.KeyBytes), out _))
            return;
        foreach (var row in Binding.Misplaced?.Find(entries, [.. entry.IndexKey], [.. entry.IndexKey, byte.MaxValue]) ?? [])
        {
            if (!row.Item.KeyBytes.SequenceEqual(entry.RowKey))
                throw Warnings.RefuseMisplaced(Definition.Name, row);
        }

        if (_times?.TryAdmit(entries, entry) == false)
            throw Warnings.RefuseLocalTime($"the unique index {Definition.Name} would admit two times that are equal in C#: it");
    }
}
