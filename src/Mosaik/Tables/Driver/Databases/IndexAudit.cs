using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Driver.Databases;

/// <summary>
/// Finds rows that a declared index misses, because this release changes a member while it deserializes the row, for example in a setter. The
/// CLI or another release can write such a row at any time. An instance is valid until the database's state is replaced.
/// </summary>
internal sealed class IndexAudit(IndexBinding[] indexes)
{
    private readonly IndexBinding[] _indexes = Array.FindAll(indexes, static index => !index.IsVerbatim);
    private ulong _checkedRevision; // keeping the checked state instead would keep its removed rows in memory

    public bool IsNeeded => _indexes.Length > 0 || Array.Exists(indexes, static index => index.Agreement is not null);

    /// <summary>Checks the rows that were written since the last call that returned null.</summary>
    public SchemaProblem? FindMissedRow(DatabaseState state, CancellationToken cancellationToken)
    {
        // This spares the next query the work, and releases the removed rows of an index that nobody queries.
        foreach (var index in indexes)
        {
            if (index.Agreement is not { } agreement || state.FindIndex(index.Definition.Id) is not { } current)
                continue;
            lock (agreement.SyncRoot)
                agreement.Advance(current.Entries);
        }

        foreach (var index in state.Revision == _checkedRevision ? [] : _indexes)
        {
            var tableId = index.Definition.TableId;
            foreach (var item in state.GetTree(tableId))
            {
                cancellationToken.ThrowIfCancellationRequested();
                if (item is not TableItem row || row.Revision <= _checkedRevision || index.FindMismatch(row.GetPart(1)) is not { } mismatch)
                    continue;
                var name = SchemaReconciler.Describe(index.Definition, state.Catalog.FindTable(tableId));
                return new(SchemaProblemKind.Refused, $"{name} is wrong for a row", mismatch.TrimEnd('.')) { Row = (tableId, row) };
            }
        }

        _checkedRevision = state.Revision;
        return null;
    }
}
