using Mosaik.Collections;
using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Sync;
using Mosaik.Groups;
using Mosaik.Networking.Frames;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Tests.Collections.Protocol;

/// <summary>How a joining member handles snapshot offers.</summary>
public sealed class CatchUpTests
{
    private readonly RaftCluster _cluster = new() { ChecksState = false };
    private readonly Replica _replica = new(new VecCore(), default, static () => DateTimeOffset.UnixEpoch, TimeSpan.FromMinutes(1));

    public CatchUpTests()
    {
        _cluster.Start("A");
        _cluster.TimeOut("A");
        _cluster.Execute("A", "one");
        _cluster.Settle();
    }

    [Fact]
    public void A_snapshot_is_requested_again_if_only_an_empty_fallback_offer_remains()
    {
        Join();

        var first = _cluster["A"].Core.LogPosition;
        var second = new LogCursor(first.Term, first.Index.Next);
        DeliverToB(SnapshotMessage.CreateOfferFrame(first, 5, null));
        Assert.NotEmpty(TakeRequests<SnapshotMessage.Fetch>());
        DeliverToB(SnapshotMessage.CreateOfferFrame(second, 0, null));
        DeliverToB(SnapshotMessage.CreateUnavailableFrame(first));
        List<SnapshotMessage.Request> again = [];
        for (var i = 0; i < 30 && again.Count == 0; i++)
        {
            _cluster.Heartbeat("A");
            _cluster.Deliver("A", "B");
            _cluster.Advance("B", TimeSpan.FromMilliseconds(500));
            again = TakeRequests<SnapshotMessage.Request>();
        }

        Assert.NotEmpty(again);
        DeliverToB(SnapshotMessage.CreateOfferFrame(second, 0, null));
        Assert.True(_cluster["B"].Core.IsOnline);
    }

    [Fact]
    public void A_source_that_dropped_its_snapshot_is_not_asked_again_if_a_Rust_member_has_it()
    {
        _cluster.Start("C", isPlain: true);
        Join("C");

        var anchor = _cluster["A"].Core.LogPosition;
        DeliverToB(SnapshotMessage.CreateOfferFrame(anchor, 5, null), "C");
        DeliverToB(SnapshotMessage.CreateOfferFrame(anchor, 5, null));
        Assert.NotEmpty(TakeRequests<SnapshotMessage.Fetch>());
        DeliverToB(SnapshotMessage.CreateUnavailableFrame(anchor));
        Assert.Empty(TakeRequests<SnapshotMessage.Fetch>());
    }

    [Fact]
    public void A_malformed_chunk_is_discarded_whole_and_fetched_from_another_source()
    {
        _cluster.Start("C");
        Join("C");
        var anchor = _cluster["A"].Core.LogPosition;
        DeliverToB(SnapshotMessage.CreateOfferFrame(anchor, 2, null), "C");
        DeliverToB(SnapshotMessage.CreateOfferFrame(anchor, 2, null));
        Assert.Empty(TakeRequests<SnapshotMessage.Fetch>());

        DeliverToB(Chunk([1, 99], [50, 8]), "C"); // the second item claims 50 bytes
        Assert.Equal(0UL, Assert.Single(TakeRequests<SnapshotMessage.Fetch>()).Start);
        DeliverToB(Chunk([1, 7], [1, 8]));

        Assert.True(_cluster["B"].Core.IsOnline);
        StoredItem[] items = [.. _replica.Core.FreezeItems()];
        Assert.Equal([7, 8], items.Select(static item => (int)item.Bytes[1]));

        SharedFrame Chunk(byte[] first, byte[] second)
        {
            var range = new ItemRange().Fill([new ArrayItem(first), new ArrayItem(second)], long.MaxValue);
            Assert.Equal(2, range.Count);
            return SnapshotMessage.CreateChunkFrame(anchor, 0, range);
        }
    }

    /// <summary>Starts B, which requests a snapshot from the leader A.</summary>
    private void Join(string? secondSource = null)
    {
        _cluster.Start("B", sync: new SnapshotScheme(_replica, new SnapshotSyncOptions()));
        if (secondSource is not null)
            _cluster.Bond("B", secondSource);
        _cluster.Bond("A", "B");
        Assert.Single(TakeRequests<SnapshotMessage.Request>());
    }

    private void DeliverToB(SharedFrame frame, string from = "A")
    {
        _cluster.Inject(from, "B", frame.Payload[1..].ToArray());
        _cluster.Deliver(from, "B");
    }

    /// <summary>Intercepts the requests that B has sent to A, so that A does not receive them.</summary>
    private List<T> TakeRequests<T>()
    {
        _cluster.Deliver("A", "B");
        return [.. _cluster.Take("B", "A").Select(m => SnapshotMessage.Read(m, supportsExtensions: true)).OfType<T>()];
    }
}
