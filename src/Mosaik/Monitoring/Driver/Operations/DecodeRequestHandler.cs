using Mosaik.Collections.Driver;
using Mosaik.Groups.Driver;
using Mosaik.Monitoring.Protocol.Operations;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Postcard;
using Mosaik.Tables.Driver.Databases;
using Mosaik.Tables.Protocol.Databases;
using Mosaik.Waiting;

namespace Mosaik.Monitoring.Driver.Operations;

/// <summary>Decodes the items of an import with the application's types, without storing them (docs/protocol/cluster.md#checking-an-import).</summary>
internal static class DecodeRequestHandler
{
    public static async Task<(IEnumerable<ClusterReply> Replies, string? RejectionReason)> HandleAsync(Link link, ClusterRequest request, GroupDriver group)
    {
        if (FindTypes(group, request.TableId) is not var (view, renderer))
            return ([], "this node has not opened the collection with the application's types");

        // The client waits for this reply before it sends the items, so a node that refuses the request never receives them.
        using var deadline = new Deadline(group.Context.TimeProvider, ClusterHandler.ReplyTimeout, "Answering an operator", link.RemoteId, null, CancellationToken.None);
        link.Receiver.MaxPayload = WireProtocol.Cluster.MaxInboundPayload;
        await link.SendRawAsync(new ClusterReply.Progress().Encode(), deadline).ConfigureAwait(false);
        var keyConverters = renderer.KeyConverters;
        var partCount = keyConverters.Length + (view.Codec is null ? 0 : 1);
        if (ClusterReply.Decode((await link.ReceiveAsync(deadline).ConfigureAwait(false)).Span) is not ClusterReply.Batch { Items: var items }
            || items.Any(item => item.Parts.Length != partCount))
            throw link.Receiver.AbortUndecodable(new DecodeError("invalid items", Offset: 0));
        return ([await ClusterHandler.AwaitWithProgressAsync(link, DecodeAsync(), group.Context.TimeProvider, CancellationToken.None).ConfigureAwait(false)], null);

        async Task<ClusterReply> DecodeAsync()
        {
            string?[] problems = [];
            await view.Instance.Group.NodeContext.Scheduler.StartApplicationCode(() =>
            {
                problems = [.. items.Select(item => FindProblem(view, keyConverters, item.Parts))];
                return Task.CompletedTask;
            }).ConfigureAwait(false);
            return new ClusterReply.Decoded(problems);
        }
    }

    // The CLI sets TypeNames, and holds the items as raw bytes.
    private static (CollectionView View, ItemRenderer Renderer)? FindTypes(GroupDriver group, ulong tableId) => group.Options.OwningService switch
    {
        CollectionInstance { Definition.Type: DatabaseKind } database =>
            SchemaRegistry.Of(database).Tables.FirstOrDefault(view => view.TableId == tableId) is { } table ? (table, table.Renderer.Value) : null,
        CollectionInstance { Options.TypeNames: null } collection => (collection.View, collection.Renderer.Value),
        _ => null,
    };

    private static string? FindProblem(CollectionView view, PostcardConverter[] keyConverters, byte[][] parts)
    {
        try
        {
            foreach (var (converter, part) in keyConverters.Zip(parts))
                converter.Validate(part);
            return view.Codec?.FindReadProblem(parts[^1]);
        }
        catch (Exception error) when (error is not OutOfMemoryException)
        {
            return $"{error.GetType().Name}: {error.Message}"; // from a key, or from a getter of the value
        }
    }
}
