using Mosaik.Primitives;

namespace Mosaik.Collections;

public sealed partial class DatabaseSchema
{
    private const long MaxSequenceStart = 1_000_000_000_000_000; // below the numbers to which a restore skips

    private Table<string, long>? _sequenceCounters;

    /// <summary>Declares a sequence that issues the keys of a table. The last id is stored under the table's name in the table <c>$sequences</c>.</summary>
    /// <typeparam name="TValue">The type of the table's values.</typeparam>
    /// <param name="table">A table of this database.</param>
    /// <param name="start">
    /// The lowest id, from 1 to 10^15. Raise it to leave room for rows that are imported later. Lowering it does not repeat any id.
    /// </param>
    /// <returns>The sequence, for <see cref="DatabaseTransaction.Next"/>.</returns>
    public TableSequence Sequence<TValue>(Table<long, TValue> table, long start = 1)
    {
        var view = GetView(table);
        ArgumentOutOfRangeException.ThrowIfLessThan(start, 1);
        ArgumentOutOfRangeException.ThrowIfGreaterThan(start, MaxSequenceStart);

        // The format is part of the table's id, so it must not follow the database's options. Postcard needs no JSON metadata under Native AOT.
        _sequenceCounters ??= AddTable<string, long>(TableSequence.CounterTableName, new TableOptions { Format = DatumFormat.Postcard, AllowEmptyStart = true });
        return new TableSequence(_sequenceCounters, view, start);
    }
}
