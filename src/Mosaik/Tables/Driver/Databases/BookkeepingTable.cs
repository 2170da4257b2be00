using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Driver.Databases;

/// <summary>
/// A table in which a database records completed work (docs/protocol/databases.md#bookkeeping-tables). It is added to the catalog on first use,
/// so that a program needs no declaration, and a program without such work gets no table.
/// </summary>
internal sealed class BookkeepingTable(Database database, string name)
{
    public const string Jobs = "$jobs", Backfills = "$backfills";

    private readonly Table<string, string> _table = database.Schema.CreateUndeclaredTable<string, string>(name);

    /// <summary>Returns the table once the catalog has it. A restore can remove it again, so each use must call this method.</summary>
    public async ValueTask<Table<string, string>> OpenAsync(CancellationToken cancellationToken)
    {
        var entry = _table.DatabaseView!.Declaration; // the table belongs to a database
        while (GetCatalog().FindTable(entry.Id) is null)
        {
            await database.WaitUntilCurrentAsync(cancellationToken).ConfigureAwait(false);
            var (historyDiscarded, catalog) = (database.Driver.HistoryDiscarded, GetCatalog());
            if (catalog.FindTable(entry.Id) is not null)
                break;
            var declaration = new TableCommand.Declare(catalog.Version, [entry], [], []);
            if (catalog.FindProblem(declaration) is { } problem)
                throw new InvalidOperationException($"The database {database.Instance.StoreId:N} cannot add its table {name}: {problem}.");
            try
            {
                await database.Driver.ExecuteAsync(declaration, historyDiscarded, cancellationToken).ConfigureAwait(false);
            }
            catch (Exception error) when (error is GroupOfflineException or GroupTerminatedException)
            {
                throw database.Driver.Writer.TranslateError(error);
            }
            catch (OperationCanceledException) when (!cancellationToken.IsCancellationRequested)
            {
                // A restore has replaced the catalog, so the loop looks at the new one.
            }
        }

        return _table;
    }

    private Catalog GetCatalog() => DatabaseState.From(database.Instance.PublishedState).Catalog;
}
