using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol;

/// <summary>Encodes the list of a node's open consumers (docs/protocol/streams.md#the-first-message).</summary>
/// <remarks>
/// A consumer is listed by a prefix of its stream id. The prefix keeps the peer entry small enough for gossip, and is the same in all
/// formats. A collision only makes a new producer wait.
/// </remarks>
internal static class ConsumerList
{
    public const int MaxCount = 128;

    private const int PrefixBytes = 4;

    /// <summary>The item with which an operator's tool says that the network does not depend on its node.</summary>
    public static StreamId ToolMarker { get; } = (StreamId)UniqueId.Hash("mosaik.net/streams/tool/1"u8);

    public static bool Contains(PeerEntry entry, StreamId id) =>
        entry.TicketsOf(Descriptions.ConsumersClass).FirstOrDefault() is { } list && Count(list.Data.Span, id) > 0;

    public static byte[] Encode(IEnumerable<StreamId> streams) =>
        [.. streams.Take(MaxCount).Order().SelectMany(static stream => stream.AsSpan()[..PrefixBytes].ToArray())];

    /// <summary>Returns the id under which a selective consumer is listed.</summary>
    public static StreamId GetSelectiveId(StreamId stream) => StreamId.FromRaw([.. stream.AsSpan().ToArray().Select(static value => (byte)~value)]);

    /// <summary>Returns the item that changes when a stream's selective consumers may accept other producers.</summary>
    public static StreamId GetRevisionItem(StreamId stream, byte revision)
    {
        var item = stream.AsSpan().ToArray();
        (item[0], item[PrefixBytes - 1]) = ((byte)~item[0], revision);
        return StreamId.FromRaw(item);
    }

    /// <summary>Returns the revisions that a list has for these streams.</summary>
    public static List<byte> FindRevisions(ReadOnlySpan<byte> list, StreamId[] streams)
    {
        List<byte> revisions = [];
        foreach (var stream in streams)
        {
            var item = GetRevisionItem(stream, revision: 0);
            for (var rest = list; rest.Length >= PrefixBytes; rest = rest[PrefixBytes..])
            {
                if (rest.StartsWith(item.AsSpan()[..(PrefixBytes - 1)]))
                    revisions.Add(rest[PrefixBytes - 1]);
            }
        }

        return revisions;
    }

    /// <summary>Returns how many listed consumers read a stream. A malformed list has none.</summary>
    public static int Count(ReadOnlySpan<byte> list, StreamId stream)
    {
        if (list.Length > MaxCount * PrefixBytes || list.Length % PrefixBytes != 0)
            return 0;
        var count = 0;
        for (; !list.IsEmpty; list = list[PrefixBytes..])
            count += list.StartsWith(stream.AsSpan()[..PrefixBytes]) ? 1 : 0;
        return count;
    }
}
