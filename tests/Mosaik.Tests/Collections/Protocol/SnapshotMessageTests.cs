using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Sync;
using Mosaik.Groups;
using Mosaik.Networking.Frames;
using Mosaik.Primitives;

namespace Mosaik.Tests.Collections.Protocol;

/// <summary>Snapshot transfer messages match the computed test vectors, and a recorded exchange of two Rust nodes.</summary>
public sealed class SnapshotMessageTests
{
    private static readonly LogCursor Anchor = At(2, 300);

    [Fact]
    public void Messages_have_the_computed_bytes()
    {
        Dictionary<string, SharedFrame> frames = new()
        {
            ["RequestSnapshot"] = SnapshotMessage.CreateRequestFrame(),
            ["SnapshotOffer(anchor (2, 300), 5 items)"] = SnapshotMessage.CreateOfferFrame(Anchor, 5, null),
            ["FetchDataRequest(anchor (2, 300), range 0..5)"] = SnapshotMessage.CreateFetchFrame(Anchor, 0, 5),
            ["FetchDataRequest(anchor (2, 300), range 2000..4000)"] = SnapshotMessage.CreateFetchFrame(Anchor, 2000, 4000),
            ["SnapshotUnavailable(anchor (2, 300))"] = SnapshotMessage.CreateUnavailableFrame(Anchor),
        };
        foreach (var vector in CollectionVectors.Computed.GetProperty("messages").EnumerateArray())
        {
            var message = vector.Text("message");
            if (!frames.Remove(message, out var frame))
                frame = Assert.IsType<SnapshotMessage.Chunk>(Read(vector.Hex("bondPayload"))) is { } chunk ? Reencode(chunk, message) : null;
            Assert.Equal(vector.Text("frame"), Convert.ToHexStringLower(frame!.Bytes.Span));
            Assert.NotNull(Read(vector.Hex("bondPayload")));
        }

        Assert.Empty(frames);
    }

    [Fact]
    public void A_recorded_exchange_is_understood_and_written_the_same()
    {
        var messages = CollectionVectors.Live.GetProperty("mapExchange").EnumerateArray().Select(m => m.Hex("message")).ToArray();
        Assert.IsType<SnapshotMessage.Request>(Read(messages[0]));
        Assert.Equal(messages[0], SnapshotMessage.CreateRequestFrame().Payload);
        var offer = Assert.IsType<SnapshotMessage.Offer>(Read(messages[2]));
        Assert.Equal((At(1, 11), 10), (offer.LastIncluded, offer.Count));
        Assert.Equal(messages[2], SnapshotMessage.CreateOfferFrame(offer.LastIncluded, offer.Count, null).Payload);
        var fetch = Assert.IsType<SnapshotMessage.Fetch>(Read(messages[3]));
        Assert.Equal(messages[3], SnapshotMessage.CreateFetchFrame(fetch.LastIncluded, (int)fetch.Start, (int)fetch.End).Payload);
        var chunk = Assert.IsType<SnapshotMessage.Chunk>(Read(messages[4]));
        Assert.Equal(messages[4], Reencode(chunk, "Map<string, ulong>").Payload);
    }

    [Fact]
    public void A_request_carries_its_log_position_only_for_extended_peers()
    {
        var lineage = UniqueId.From("lineage");
        var message = SnapshotMessage.CreateRequestFrame(Anchor, lineage).Payload;
        Assert.Equal(new SnapshotMessage.Request(Anchor, lineage), SnapshotMessage.Read(message[1..], supportsExtensions: true));
        Assert.Equal(new SnapshotMessage.Request(null, null), SnapshotMessage.Read(message[1..], supportsExtensions: false));
        Assert.Null(SnapshotMessage.Read(message[1..5], supportsExtensions: true));
    }

    [Fact]
    public void Messages_cut_short_are_refused()
    {
        foreach (var vector in CollectionVectors.Computed.GetProperty("messages").EnumerateArray())
        {
            var message = vector.Hex("bondPayload");
            var isChunk = Read(message) is SnapshotMessage.Chunk; // a chunk's items are validated later
            for (var length = 0; length < (isChunk ? 6 : message.Length); length++)
                Assert.Null(Read(message[..length]));
        }
    }

    private static SnapshotMessage? Read(byte[] payload) => SnapshotMessage.Read(payload.AsMemory(Math.Min(1, payload.Length)), supportsExtensions: false);

    private static SharedFrame Reencode(SnapshotMessage.Chunk chunk, string type)
    {
        var name = new[] { "Map<string, ulong>", "Vec<ulong>", "PriorityQueue<ulong, string, ulong>" }
            .FirstOrDefault(n => type.Contains(n, StringComparison.Ordinal)) ?? "Cell<string>";
        var (core, items) = (CollectionVectors.CoreOf(name), new List<StoredItem>());
        var reader = new CommandReader(chunk.Items.ToArray(), validateOnly: false);
        for (var i = 0; i < chunk.Count; i++)
            items.Add(Assert.IsAssignableFrom<StoredItem>(core.ReadItem(ref reader, out _)));
        var range = new ItemRange().Fill([.. items], long.MaxValue);
        Assert.Equal(items.Count, range.Count);
        return SnapshotMessage.CreateChunkFrame(chunk.LastIncluded, (int)chunk.Offset, range);
    }

    private static LogCursor At(ulong term, ulong index) => new(new Term(term), new LogIndex(index));
}
