using System.Globalization;
using Microsoft.AspNetCore.Http;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Primitives;
using Mosaik.Tables.Driver;
using Mosaik.Tables.Driver.Databases;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Ui;

/// <summary>
/// Serves the dashboard's data browser. A request without the <c>view</c> parameter gets the HTML page. Other requests get JSON: one page of
/// the local items of <c>collection</c> or, without that parameter, the names of the collections. With <c>index</c>, the
/// items are in the order of that index of a table, and <c>key</c> selects an index key. The view <c>activity</c> lists the most
/// contended keys of a table instead.
/// </summary>
/// <param name="exposedNames">The collections that the application has exposed, or null for all open collections.</param>
internal sealed class DataEndpoint(string[]? exposedNames)
{
    private const int MaxSearchLength = 256, MaxKeyLength = 8192;

    public Task HandleAsync(DashboardRequest request)
    {
        DashboardGuard.RequireDataAccess(request.Context, "MapMosaikData");
        var collections = request.Node.Collections;
        var wantsHtml = request.GetQueryText("view") is null;
        var search = request.GetQueryText("search", MaxSearchLength) ?? "";
        var start = int.CreateSaturating(request.GetQueryNumber("from") ?? 0);
        var instances = collections.Services.GetInstances<CollectionInstance>();
        var tables = ListDatabaseTables(instances).ToList();
        var names = (exposedNames ?? instances.Select(static c => c.StoreId.Name).OfType<string>())
            .Where(candidate => !instances.Exists(c => c.Definition.Type is DatabaseKind && c.StoreId == StoreId.From(candidate)));
        if (request.GetQueryText("collection") is not { } name)
            return wantsHtml ? request.WritePageAsync("data") : request.WriteAsync(new JsonTree().AddList("names", names.Union(tables.Select(static t => t.Name), StringComparer.Ordinal)));

        var collection = names.Contains(name, StringComparer.Ordinal) ? collections.Browse(StoreId.From(name)) : null;
        var view = collection is null ? tables.Find(table => table.Name == name).View : null;
        if (view is not null)
            collection = (view.Renderer.Value, view.ReadState(), view.Instance.Group.IsOnline);
        var (renderer, state, isOnline) = collection ?? throw new BadHttpRequestException(
            "This collection is not open on this replica, or its name was not passed to MapMosaikData.", StatusCodes.Status404NotFound);
        if (wantsHtml)
            return request.WritePageAsync("data");

        if (request.GetQueryText("view") == "activity")
            return request.WriteAsync(ListContendedKeys(view?.Instance ?? collections.FindForBrowsing(StoreId.From(name)), view?.TableId ?? 0, renderer));

        var key = request.GetQueryText("key", MaxKeyLength);
        var (database, tableId) = (DatabaseState.From(view?.Instance.State ?? state), view?.TableId ?? 0);
        var index = request.GetQueryText("index", MaxKeyLength) is { } indexName ? Parse("index", () => IndexSeek.FindIndex(database, tableId, indexName)) : null;
        var items = index?.Entries ?? state.Items;
        (int Start, int End) range = key is null ? (0, items.Count) : Parse("key", () => index is null ? ItemSeek.FindRange(renderer, state, key) : IndexSeek.FindRange(index, key));

        // "from" and "next" are relative to the range, so writes before the range do not shift its pages.
        var (rows, nextPosition) = renderer.ReadPage(items, int.CreateSaturating((long)range.Start + start), search, range.End);
        return request.WriteAsync(new JsonTree()
            .Add("selected", range.End - range.Start).Add("hasKeys", renderer.HasKeys).Add("isOrdered", state is TableState)
            .Add("count", state.Items.Count).Add("revision", state.Revision.ToString(CultureInfo.InvariantCulture)).Add("isOffline", !isOnline)
            .Add("from", start).Add("next", nextPosition - range.Start).Add("pageSize", ItemRenderer.RowsPerPage).AddList("columns", renderer.Columns)
            .Add("index", index is null ? null : IndexSeek.FormatId(index.Definition))
            .AddList("indexes", database.Catalog.Indexes.Where(other => other.TableId == tableId)
                .Select(static other => new JsonTree().Add("id", IndexSeek.FormatId(other)).Add("name", other.Name)))
            .AddList("rows", rows.Select(row => ToJson(index is null ? items[row.Position] : items[row.Position].AsRow()).Add("position", row.Position).AddList("cells", row.Cells))));
    }

    // The name of a database exposes its own tables, but no collection whose name merely starts with the same text.
    private IEnumerable<(string Name, DatabaseTableView View)> ListDatabaseTables(List<CollectionInstance> instances) =>
        from instance in instances
        from view in (instance.CustomStateMachine as TableMachine)?.Driver.Schemas?.Tables ?? []
        where exposedNames is null || exposedNames.Select(StoreId.From).Any(id => id == instance.StoreId || id == view.StoreId)
        select (view.StoreId.Name ?? view.Name, view);

    private static JsonTree ListContendedKeys(CollectionInstance? instance, ulong tableId, ItemRenderer renderer)
    {
        if (instance?.CustomStateMachine is not TableMachine machine)
            throw new BadHttpRequestException("Only tables have contended keys.");
        var time = instance.Group.Time.QuorumTimeMs;
        var keys = machine.Driver.ReadLocked(core => core.FindActivity(tableId)?.ReadKeys(time)) ?? [];
        var catalog = DatabaseState.From(instance.PublishedState).Catalog;
        return new JsonTree().Add("isOffline", !instance.Group.IsOnline).AddList("keys", keys.Select(key => new JsonTree()
            .Add("text", key.Key is null ? null : ItemRenderer.Truncate(renderer.FormatKey(key.Key))).Add("index", catalog.FindIndex(key.IndexId)?.Name)
            .Add("isRange", key.IsRange).Add("writes", key.IsRange || key.IndexId != 0 ? null : key.Writes).Add("conflicts", key.Conflicts)));
    }

    private static T Parse<T>(string parameter, Func<T> parse)
    {
        try
        {
            return parse();
        }
        catch (FormatException error)
        {
            throw new BadHttpRequestException($"The {parameter} is not valid: {error.Message}.", error);
        }
    }

    private static JsonTree ToJson(StoredItem item)
    {
        var json = new JsonTree().Add("bytes", item.Bytes.Length);
        if (item is not TableItem row)
            return json;
        return json.Add("revision", row.Revision.ToString(CultureInfo.InvariantCulture))
            .Add("expires", row.ExpiresAt > 0 ? row.ExpiresAt : null)
            .Add("isEphemeral", row.Owner != 0);
    }
}
