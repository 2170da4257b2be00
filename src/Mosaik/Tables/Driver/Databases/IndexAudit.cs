using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Driver.Databases;

/// <summary>
/// Advances the checks of the indexes in the background, and reports their <see cref="Collections.MisplacedRows"/>. That spares the next query the
/// work, and releases the removed rows of an index that nobody queries.
/// </summary>
internal sealed class IndexAudit(IndexBinding[] indexes)
{
    public bool IsNeeded => Array.Exists(indexes, static index => index.Agreement is not null || index.Misplaced is not null);

    public SchemaProblem? FindMissedRow(DatabaseState state, CancellationToken cancellationToken)
    {
        SchemaProblem? problem = null;
        foreach (var index in indexes)
        {
            if (state.FindIndex(index.Definition.Id) is not { Entries: var entries })
                continue;
            if (index.Misplaced?.Find(entries, from: [], to: [byte.MaxValue], cancellationToken).FirstOrDefault() is { Item: not null } row)
            {
                var tableId = index.Definition.TableId;
                var name = SchemaReconciler.Describe(index.Definition, state.Catalog.FindTable(tableId));
                problem ??= new(SchemaProblemKind.Refused, $"{name} is wrong for a row", row.Mismatch.TrimEnd('.')) { Row = (tableId, row.Item) };
            }

            if (index.Agreement is not { } agreement)
                continue;
            lock (agreement.SyncRoot)
                agreement.Advance(entries);
        }

        return problem;
    }
}
