using Mosaik.Collections;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Groups;
using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Driver.Databases;

/// <summary>
/// Selects one table from its database's state. Tables are not published separately, so that a transaction becomes visible in all of them
/// at once.
/// </summary>
internal sealed class DatabaseTableView(CollectionInstance instance, CatalogTable table, string? alias = null)
    : DatabaseView(instance, GetStoreId(instance, alias ?? table.Name))
{
    public override ulong TableId { get; } = table.Id;

    /// <summary>The table as this release declares it.</summary>
    public CatalogTable Declaration => table;

    /// <summary>The stored name, which is the table's first name.</summary>
    public string Name => table.Name;

    /// <summary>This release's name for the table.</summary>
    public string DeclaredName => alias ?? table.Name;

    public TableOptions Options { get; init; } = new();

    /// <inheritdoc cref="CollectionInstance.Renderer"/>
    public Lazy<ItemRenderer> Renderer { get; init; } = instance.Renderer;

    public override CollectionState PublishedState => (Instance.PublishedState as DatabaseState)?.FindTable(TableId) ?? CollectionState.Unloaded;

    public override CollectionState WatchedState => (Instance.PublishedState as DatabaseState)?.FindCurrentTable(TableId) ?? CollectionState.Unloaded;

    public override CollectionState State => GetState(DatabaseState.From(Instance.State));

    public static StoreId GetStoreId(CollectionInstance database, string table) => $"{database.StoreId.Name ?? database.StoreId.ToString("S", null)}/{table}";

    public override ValueTask<Layout?> GetPeerLayoutAsync() => new(Layout.Decode(table.Layout));

    /// <summary>Returns the whole database for an application's read of this table.</summary>
    public DatabaseState ReadDatabase()
    {
        ReadState();
        return DatabaseState.From(Instance.State);
    }

    /// <exception cref="CollectionOfflineException">The table does not exist in that state, or this node must not use it.</exception>
    public TableState GetState(DatabaseState database) => Require(database, database.FindTable(TableId));

    /// <summary>Like <see cref="GetState"/>, but with the database's revision and checkpoint.</summary>
    public TableState GetCurrentState(DatabaseState database) => Require(database, database.FindCurrentTable(TableId));

    private TableState Require(DatabaseState database, TableState? state)
    {
        if (!Gate.IsOpen)
            throw Gate.CreatePendingException(default(Unit));
        return state is not null && database.Catalog.FindTable(TableId)?.Access != TableAccess.Filling // a snapshot can predate the open gate
            ? state
            : throw new CollectionOfflineException<Unit>(StoreId, default, OfflineReason.NotYetOnline, "it is missing or incomplete at this revision of its database");
    }
}
