using System.Globalization;
using Microsoft.AspNetCore.Http;
using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Monitoring.Protocol.Presentation;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol;

namespace Mosaik.Ui;

/// <summary>Serves the local items of collections to the dashboard.</summary>
/// <param name="exposedNames">The collections that the application has exposed, or null for all open collections.</param>
internal sealed class DataEndpoint(string[]? exposedNames)
{
    private const int MaxSearchLength = 256;

    public Task HandleAsync(DashboardRequest request)
    {
        DashboardGuard.RequireDataAccess(request.Context, "MapMosaikData");
        var (collections, view) = (request.Node.Collections, request.GetQueryText("view"));
        var (search, start) = (request.GetQueryText("search", MaxSearchLength) ?? "", int.CreateSaturating(request.GetQueryNumber("from") ?? 0));
        var names = exposedNames ?? collections.Services.GetInstances<CollectionInstance>().Select(static instance => instance.StoreId.Name).OfType<string>();
        if (request.GetQueryText("collection") is not { } name)
            return view is null ? request.WritePageAsync("data") : request.WriteAsync(new JsonTree().AddList("names", names));
        if (!names.Contains(name, StringComparer.Ordinal) || collections.Browse(StoreId.From(name)) is not var (renderer, state, isOnline))
            throw new BadHttpRequestException("This collection is not open on this replica, or its name was not passed to MapMosaikData.", StatusCodes.Status404NotFound);
        if (view is null)
            return request.WritePageAsync("data");

        var (rows, nextPosition) = renderer.ReadPage(state, start, search);
        return request.WriteAsync(new JsonTree()
            .Add("count", state.Items.Count).Add("revision", state.Revision.ToString(CultureInfo.InvariantCulture)).Add("isOffline", !isOnline)
            .Add("from", start).Add("next", nextPosition).Add("pageSize", ItemRenderer.RowsPerPage).AddList("columns", renderer.Columns)
            .AddList("rows", rows.Select(row => ToJson(state.Items[row.Position]).Add("position", row.Position).AddList("cells", row.Cells))));
    }

    private static JsonTree ToJson(StoredItem item)
    {
        var json = new JsonTree().Add("bytes", item.Bytes.Length);
        return item is TableItem row
            ? json.Add("revision", row.Revision.ToString(CultureInfo.InvariantCulture)).Add("expires", row.ExpiresAt > 0 ? row.ExpiresAt : null).Add("isEphemeral", row.Owner != 0)
            : json;
    }
}
