using Mosaik.Discovery.Protocol.Bootstrap;
using Mosaik.Discovery.Protocol.Rust;
using Mosaik.Mainline.Driver;
using Mosaik.Mainline.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Cli;

/// <summary>One row of the <c>mosaik dht</c> output: a node that is published in the DHT, an invalid record, or an empty slot.</summary>
internal sealed record DhtListingEntry
{
    private const long MaxUnixMicroseconds = 253_402_300_799_000_000; // the end of the year 9999

    /// <summary>The node, or null if the entry is empty or invalid.</summary>
    public EndpointAddress? Node { get; init; }

    /// <summary>Why the entry is invalid, or null.</summary>
    public string? Problem { get; init; }

    /// <summary>The write time, according to the writer's clock.</summary>
    public DateTimeOffset? WrittenAt { get; init; }

    /// <summary>The number of peers that the node reported.</summary>
    public int? PeerCount { get; init; }

    /// <summary>Reads the shared record, which is a single DHT item that lists several nodes of the network.</summary>
    public static async Task<DhtListingEntry[]> ReadSharedAsync(DhtNode dht, NetworkId network, CancellationToken cancellation)
    {
        var record = new SharedRecord(network);
        if (await ReadAsync(dht, record.Key, cancellation) is not { } item)
            return [];
        var row = new DhtListingEntry { WrittenAt = GetWriteTime(item) };
        if (record.Read(item.Value.Span) is not { } nodes)
            return [row with { Problem = "malformed record" }];
        return [.. nodes.Select(node => row with { Node = new EndpointAddress(node.Peer, node.Addresses), PeerCount = node.PeerCount })];
    }

    /// <summary>Reads the Rust-compatible format, which consists of 16 DHT items (slots) with one node each.</summary>
    public static Task<DhtListingEntry[]> ReadSlotsAsync(DhtNode dht, NetworkId network, CancellationToken cancellation) =>
        Task.WhenAll(SlotRecord.CreateAll(network).Select(async slot =>
        {
            if (await ReadAsync(dht, slot.Key, cancellation) is not { } item)
                return new DhtListingEntry();
            if (slot.Read(item.Value.Span) is { } node)
                return new DhtListingEntry { Node = node, WrittenAt = GetWriteTime(item) };
            var hasId = item.Value.Span.IndexOf("\u0003_id"u8) >= 0; // a slot is a DNS message; look for the length-prefixed label "_id"
            return new DhtListingEntry { Problem = hasId ? "malformed peer id" : "missing _id", WrittenAt = GetWriteTime(item) };
        }));

    private static async Task<MutableItem?> ReadAsync(DhtNode dht, SecretKey key, CancellationToken cancellation) =>
        await dht.GetMostRecentAsync(key.PeerId.ToByteArray(), cancellation);

    /// <summary>
    /// Returns an item's write time, which nodes store in the sequence number. Returns null if the number is out of range, because anyone
    /// who knows the network name can write arbitrary values.
    /// </summary>
    private static DateTimeOffset? GetWriteTime(MutableItem item) => item.Sequence is >= 0 and < MaxUnixMicroseconds
        ? DateTimeOffset.UnixEpoch.AddTicks(item.Sequence * TimeSpan.TicksPerMicrosecond)
        : null;
}
