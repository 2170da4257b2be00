using System.Collections.Immutable;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol.Databases;

/// <summary>An immutable state of all tables and indexes of a database. Its own <see cref="CollectionState.Items"/> are empty.</summary>
/// <param name="revision">The revision of the last change.</param>
/// <param name="epochs">The recent epochs, oldest first.</param>
/// <param name="catalog">The definitions.</param>
/// <param name="tables">The tables, in the order of the catalog.</param>
/// <param name="indexes">The indexes, in the order of the catalog.</param>
internal sealed class DatabaseState(ulong revision, ImmutableArray<Epoch> epochs, Catalog catalog, TableState[] tables, IndexState[] indexes)
    : TableState(revision, rows: default, tombstones: default, lastTrimmedRevision: 0, epochs)
{
    private static readonly DatabaseState Initial = new(revision: 0, [Epoch.First], Catalog.Empty, [], []);

    private TableState?[]? _currentTables; // threads that race to fill this cache create equivalent objects

    public Catalog Catalog => catalog;

    /// <summary>The revision at which the database continued after its last restore, or 0.</summary>
    public ulong SkippedTo { get; init; }

    public ReadOnlySpan<TableState> Tables => tables;

    public IReadOnlyList<IndexState> Indexes => indexes;

    public int RowCount => tables.Sum(static table => table.Items.Count);

    /// <summary>Casts a published state. Before the first command, a database publishes the generic empty state.</summary>
    public static DatabaseState From(CollectionState state) => state as DatabaseState ?? Initial;

    /// <summary>Returns a table, or null. The object, including its revision, stays the same until the table changes.</summary>
    public TableState? FindTable(ulong id) => catalog.TryLocateTable(id, out var position) ? tables[position] : null;

    /// <summary>Returns a table with the revision and epochs of the database, which checkpoints and change feeds need, or null.</summary>
    public TableState? FindCurrentTable(ulong id)
    {
        if (!catalog.TryLocateTable(id, out var position))
            return null;
        var table = tables[position];
        return table.Revision == Revision ? table : (_currentTables ??= new TableState?[tables.Length])[position] ??= table.AdvanceTo(this);
    }

    public IndexState? FindIndex(ulong id) => catalog.TryLocateIndex(id, out var position) ? indexes[position] : null;

    /// <summary>
    /// Returns how many bytes a transaction would add to the rows and indexes. Unless <paramref name="isExact"/> is true, replaced rows are not
    /// subtracted and no index key is extracted, so the result is normally too high.
    /// </summary>
    public long EstimateGrowth(Proposal proposal, bool isExact)
    {
        if (isExact)
            return proposal.Writes.GroupBy(static write => write.Kind == WriteKind.Enqueue ? 0 : WireKey.ReadId(write.SortKey)).Sum(EstimateTableGrowth);
        var growth = TableCore.EstimateGrowth(proposal);
        foreach (var write in indexes.Length == 0 ? [] : proposal.Writes)
        {
            if (write.Kind == WriteKind.Set && FindTable(WireKey.ReadId(write.SortKey)) is { } table)
                growth += table.IndexCount * (IndexEntry.Overhead + (long)write.SortKey.Length + Math.Min(write.Content.Length, IndexDefinition.MaxKeyBytes));
        }

        return growth;
    }

    private long EstimateTableGrowth(IGrouping<ulong, RowWrite> writes)
    {
        if (FindTable(writes.Key) is not { } table)
            return TableCore.EstimateGrowth(new Proposal([], [.. writes]));
        var definitions = catalog.Indexes.Where(index => index.TableId == writes.Key).ToList();
        return TableCore.EstimateGrowth(
            new Proposal([], [.. writes.Select(static write => new EncodedWrite(write).WithoutId().Decode())]), table.Items,
            row => definitions.Sum(index => IndexEntry.Create(index, row).HeapBytes));
    }
}
