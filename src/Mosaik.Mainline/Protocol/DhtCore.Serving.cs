using System.Net;

namespace Mosaik.Mainline.Protocol;

/// <content>Answers the queries of other DHT nodes in server mode: ping and find_node (BEP 5), and get and put for mutable items (BEP 44).</content>
internal sealed partial class DhtCore
{
    private void HandleQuery(KrpcMessage query, IPEndPoint sender, TimeSpan now)
    {
        if (!settings.IsServer)
            return;
        var arguments = query.Body!; // not null: every query has arguments
        var id = NodeId.Read(arguments.GetBytes("id"));
        var target = NodeId.Read(arguments.GetBytes("target"));
        var values = new BencodeValue.Dictionary().Set("id", _table.LocalId.ToArray());
        KrpcError? error = null;
        switch (query.Method)
        {
            case "ping" when id is not null:
                break;
            case "find_node" when id is not null && target is { } targetId:
                values.Set("nodes", DhtContact.WriteAll(_table.GetClosest(targetId)));
                break;
            case "get" when id is not null && target is { } targetId:
                values.Set("nodes", DhtContact.WriteAll(_table.GetClosest(targetId))).Set("token", _store.IssueToken(sender.Address, now));
                AddItem(values, _store.Find(targetId), arguments.GetInteger("seq"));
                break;
            case "put" when id is not null:
                error = HandlePut(arguments, sender, now);
                break;
            case "ping" or "find_node" or "get" or "put":
                error = KrpcError.Malformed;
                break;
            default:
                error = KrpcError.UnknownMethod;
                break;
        }

        var response = new KrpcMessage
        {
            TransactionId = query.TransactionId,
            Body = error is null ? values : null,
            Error = error,
            Version = ClientVersion,
            RequesterEndPoint = DhtContact.WriteEndPoint(sender),
        };
        Outgoing.Enqueue((sender, response.Write()));

        // Ping an unknown sender, so that the sender is added to the routing table if it responds. Skip this if the query was itself a
        // ping, because two nodes could otherwise ping each other indefinitely.
        var mayPing = query.Method != "ping" && !query.IsReadOnly && _pingQueue.Count < RoutingTable.BucketSize;
        if (mayPing && id is { } senderId && !_table.Nodes.Any(n => n.Id == senderId))
            _pingQueue.Enqueue(sender);
    }

    private static void AddItem(BencodeValue.Dictionary values, MutableItem? item, long? knownSequence)
    {
        if (item is null)
            return;
        values.Set("seq", item.Sequence);
        if (item.Sequence > (knownSequence ?? long.MinValue))
            values.Set("v", item.Value).Set("k", item.PublicKey).Set("sig", item.Signature);
    }

    private KrpcError? HandlePut(BencodeValue.Dictionary arguments, IPEndPoint sender, TimeSpan now)
    {
        if (arguments.GetBytes("token") is not { } token || !_store.IsValidToken(token.Span, sender.Address, now))
            return KrpcError.BadToken;
        if (arguments.GetBytes("k") is not { Length: 32 } key || arguments.GetBytes("sig") is not { Length: 64 } signature
            || arguments.GetBytes("v") is not { } value || arguments.GetInteger("seq") is not { } sequence)
            return KrpcError.Malformed; // this also rejects immutable items and non-string values, which Mosaik does not use
        var salt = arguments.GetBytes("salt") ?? default;
        var item = new MutableItem(key.ToArray(), salt.ToArray(), sequence, value.ToArray(), signature.ToArray());
        return NodeId.Read(arguments.GetBytes("target")) is { } target && target != item.Target
            ? KrpcError.Malformed
            : _store.Put(item, arguments.GetInteger("cas"));
    }
}
