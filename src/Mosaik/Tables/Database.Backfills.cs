using System.Runtime.CompilerServices;
using Mosaik.Codecs.Protocol;
using Mosaik.Primitives;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Driver.Databases;

namespace Mosaik.Collections;

// Updates all rows of a table in batches. Each batch commits together with the backfill's position, which is a row of the table $backfills.
public abstract partial class Database
{
    private const int MaxBackfillRows = 256, MaxBackfillBytes = TableWriter.MaxBatchBytes / 2, MaxBackfillNameLength = 64;
    private const string BackfillComplete = "complete"; // every other position is a key in hexadecimal

    private BookkeepingTable BackfillPositions => field ??= new(this, BookkeepingTable.Backfills);

    /// <summary>
    /// Updates every row of a table exactly once, in key order and in small transactions, while the table stays in use. Rows keep their time to live.
    /// The database stores the progress, so a later call resumes an interrupted backfill, and returns immediately after a complete one.
    /// </summary>
    /// <remarks>
    /// Several replicas can make the same call concurrently. A row that is written after the backfill has passed its key is not visited again,
    /// so start the backfill when every running release writes complete rows.
    /// </remarks>
    /// <typeparam name="TKey">The type of the keys.</typeparam>
    /// <typeparam name="TValue">The type of the values.</typeparam>
    /// <param name="name">Identifies the backfill among those of the table, with 1 to 64 characters. A new name starts from the first row.</param>
    /// <param name="table">A table of this database.</param>
    /// <param name="update">
    /// Returns the new value of a row. It can read and write other rows through the transaction, or remove its row. Like the function of any
    /// transaction, it can run several times. If it throws, its batch is not written, and the exception propagates to the caller.
    /// </param>
    /// <param name="cancellationToken">Stops the backfill. The committed batches remain.</param>
    /// <returns>The number of rows that this call has visited.</returns>
    /// <inheritdoc cref="TransactAsync(Action{DatabaseTransaction}, CancellationToken)" path="/exception"/>
    public async ValueTask<long> BackfillAsync<TKey, TValue>(
        string name, Table<TKey, TValue> table, Func<DatabaseTransaction, TableRow<TKey, TValue>, TValue> update, CancellationToken cancellationToken = default)
        where TKey : notnull
    {
        ArgumentException.ThrowIfNullOrEmpty(name);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(name.Length, MaxBackfillNameLength, nameof(name));
        ArgumentNullException.ThrowIfNull(update);
        PatientCaller.Mark();
        var (id, maxRows, visitedRows) = ($"{GetView(table).Name}/{name}", MaxBackfillRows, 0L);
        while (true)
        {
            await table.WaitUntilCurrentAsync(cancellationToken).ConfigureAwait(false);
            var positions = await BackfillPositions.OpenAsync(cancellationToken).ConfigureAwait(false);

            // The keys come from a snapshot, so that the transaction depends only on its own rows, and not on inserts between them.
            var (position, keys, nextPosition) = PlanBatch(table, positions, id, maxRows);
            if (position == BackfillComplete)
                return visitedRows;
            try
            {
                visitedRows += await TransactAsync(transaction =>
                {
                    if (transaction.Find(positions, id)?.Value != position)
                        return 0; // another replica has committed this batch
                    transaction.Set(positions, id, nextPosition);
                    return keys.Count(key => TryUpdateRow(transaction, table, key, update));
                }, cancellationToken).ConfigureAwait(false);
            }
            catch (Exception error) when (error is TableLimitException or TableConflictException && keys.Count > 1)
            {
                maxRows = keys.Count / 2;
            }
        }
    }

    /// <summary>Removes the positions of a dropped table, so that a later table of the same name does not count as backfilled.</summary>
    internal async Task ForgetBackfillsAsync(string table, CancellationToken cancellationToken)
    {
        if (ReadState().Catalog.FindTable(BookkeepingTable.Backfills) is null)
            return;
        var positions = await BackfillPositions.OpenAsync(cancellationToken).ConfigureAwait(false);
        await TransactAsync(transaction =>
        {
            foreach (var row in transaction.Range(positions, $"{table}/", $"{table}0")) // the digit 0 follows the slash
                transaction.Remove(positions, row.Key);
        }, cancellationToken).ConfigureAwait(false);
    }

    private static bool TryUpdateRow<TKey, TValue>(
        DatabaseTransaction transaction, Table<TKey, TValue> table, TKey key, Func<DatabaseTransaction, TableRow<TKey, TValue>, TValue> update)
        where TKey : notnull
    {
        if (transaction.Find(table, key) is not { } row)
            return false;
        var value = update(transaction, row);
        var encodedValue = value is null ? null : table.Codec.ValueCodec.Encode(value);
        var isUnchanged = encodedValue is not null && row.Item.GetPart(1).SequenceEqual(encodedValue); // part 1 of a row is its value
        if (!isUnchanged && transaction.ContainsKey(table, key))
            transaction.SetEncoded(table, key, value, encodedValue);
        return true;
    }

    [MethodImpl(MethodImplOptions.NoInlining)] // for the reason given at CollectionReader.ReadCurrent
    private (string? Position, List<TKey> Keys, string NextPosition) PlanBatch<TKey, TValue>(Table<TKey, TValue> table, Table<string, string> positions, string id, int maxRows)
        where TKey : notnull
    {
        var snapshot = Snapshot();
        var position = snapshot.Find(positions, id)?.Value;
        List<TKey> keys = [];
        if (position == BackfillComplete)
            return (position, keys, position);
        var rows = snapshot.Of(table);
        if (position is not null)
            rows = rows.After(CanonicalCodec<TKey>.Instance.DecodeKey(Convert.FromHexString(position), table.StoreId));
        var bytes = 0L;
        foreach (var row in rows)
        {
            keys.Add(row.Key);
            bytes += row.Item.Size;
            if (keys.Count == maxRows || bytes >= MaxBackfillBytes)
                return (position, keys, Convert.ToHexStringLower(row.Item.GetPart(0)));
        }

        return (position, keys, BackfillComplete);
    }
}
