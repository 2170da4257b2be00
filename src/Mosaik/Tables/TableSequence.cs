using Mosaik.Tables.Driver;
using Mosaik.Tables.Driver.Databases;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Collections;

/// <summary>
/// A sequence of numeric ids (auto-increment keys) for a table of a database. <see cref="DatabaseTransaction.Next"/> returns the ids, which
/// increase in commit order and are never reused.
/// </summary>
/// <remarks>
/// The sequence skips the keys of imported and seeded rows, even after their removal. After a restore from a backup, it skips to the time of the
/// restore in Unix microseconds, because clients may still hold the ids of lost rows. Ids stay below 2^53, so JavaScript reads them exactly.
/// </remarks>
public sealed class TableSequence
{
    internal const string CounterTableName = "$sequences";

    internal TableSequence(Table<string, long> counters, DatabaseTableView view, long start)
    {
        (Counters, View) = (counters, view);
        Counter = new SequenceCounter(counters.View.TableId, counters.Codec, view.TableId, view.Name, start, SchemaRegistry.Of(view.Instance).GetLineage);
        TableDriver.Of(view.Instance).Writer.AddSequence(Counter);
    }

    internal Table<string, long> Counters { get; }

    internal DatabaseTableView View { get; }

    internal SequenceCounter Counter { get; }
}
