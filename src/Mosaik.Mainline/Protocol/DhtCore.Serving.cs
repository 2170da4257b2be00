using System.Net;

namespace Mosaik.Mainline.Protocol;

/// <content>Answers incoming queries in server mode.</content>
internal sealed partial class DhtCore
{
    private void Answer(KrpcMessage query, IPEndPoint from, TimeSpan now)
    {
        if (!_settings.IsServer)
            return;
        var arguments = query.Body!; // queries have arguments
        var id = NodeId.Read(arguments.BytesOf("id"));
        var target = NodeId.Read(arguments.BytesOf("target"));
        var values = new BencodeValue.Dictionary().With("id", _table.Own.ToArray());
        KrpcError? error = null;
        switch (query.Method)
        {
            case "ping" when id is not null:
                break;
            case "find_node" when id is not null && target is { } place:
                values.With("nodes", DhtContact.WriteAll(_table.Closest(place)));
                break;
            case "get" when id is not null && target is { } place:
                values.With("nodes", DhtContact.WriteAll(_table.Closest(place))).With("token", _store.TokenFor(from.Address, now));
                AddItem(values, _store.Find(place), arguments.IntegerOf("seq"));
                break;
            case "put" when id is not null:
                error = Put(arguments, from, now);
                break;
            case "ping" or "find_node" or "get" or "put":
                error = KrpcError.Malformed;
                break;
            default:
                error = KrpcError.UnknownMethod;
                break;
        }

        var answer = new KrpcMessage
        {
            Transaction = query.Transaction,
            Body = error is null ? values : null,
            Error = error,
            Version = Version,
            Requester = DhtContact.WriteEndPoint(from),
        };
        Outgoing.Enqueue((from, answer.Write()));

        // Ping an unknown sender, so that it enters the routing table if it responds. A ping never triggers a ping, or two nodes could ping
        // each other indefinitely.
        if (id is { } asker && query.Method != "ping" && !query.IsReadOnly && _pings.Count < RoutingTable.BucketSize && !_table.Nodes.Any(n => n.Id == asker))
            _pings.Enqueue(from);
    }

    private static void AddItem(BencodeValue.Dictionary values, MutableItem? item, long? known)
    {
        if (item is null)
            return;
        values.With("seq", item.Sequence);
        if (item.Sequence > (known ?? long.MinValue))
            values.With("v", item.Value).With("k", item.PublicKey).With("sig", item.Signature);
    }

    private KrpcError? Put(BencodeValue.Dictionary arguments, IPEndPoint from, TimeSpan now)
    {
        if (arguments.BytesOf("token") is not { } token || !_store.IsToken(token.Span, from.Address, now))
            return KrpcError.BadToken;
        if (arguments.BytesOf("k") is not { Length: 32 } key || arguments.BytesOf("sig") is not { Length: 64 } signature
            || arguments.BytesOf("v") is not { } value || arguments.IntegerOf("seq") is not { } sequence)
            return KrpcError.Malformed; // also for immutable items and values other than byte strings, which Mosaik does not need
        var salt = arguments.BytesOf("salt") ?? default;
        var item = new MutableItem(key.ToArray(), salt.ToArray(), sequence, value.ToArray(), signature.ToArray());
        return NodeId.Read(arguments.BytesOf("target")) is { } target && target != item.Target
            ? KrpcError.Malformed
            : _store.Put(item, arguments.IntegerOf("cas"));
    }
}
