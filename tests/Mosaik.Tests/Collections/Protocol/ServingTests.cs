using Mosaik.Collections;
using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Sync;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Tests.Collections.Protocol;

/// <summary>A member interleaves serving snapshot chunks with its other work, and keeps a snapshot only while that is affordable.</summary>
public sealed class ServingTests
{
    private const int Pieces = 10;
    private const int PieceItems = 5;
    private const int MaxRetainedBytes = 1000;
    private static readonly LogCursor Anchor = new(Term.One, new LogIndex(2));

    private readonly RaftCluster _cluster = new() { ChecksState = false };
    private readonly Replica _replica = ReplicaOf();

    [Fact]
    public void Many_requests_at_once_are_served_one_per_turn()
    {
        var (leader, late) = StartWithSnapshot(new());

        _cluster.Turn(leader, [.. Enumerable.Range(0, Pieces).Select(i => FetchEvent(late, i * PieceItems))]);
        Assert.Equal([0], Served());
        _cluster.Advance("A", TimeSpan.Zero);
        Assert.Equal(Enumerable.Range(1, Pieces - 1).Select(i => i * PieceItems), Served());
    }

    [Theory, InlineData(1, true), InlineData(Pieces * PieceItems / 2, false)]
    public void An_unused_snapshot_is_dropped_if_it_keeps_too_many_removed_items(int removedCount, bool isKept)
    {
        var (leader, late) = StartWithSnapshot(new() { MaxRetainedBytes = MaxRetainedBytes });
        _replica.Apply([VecCommands<ulong>.EncodeTruncate((Pieces * PieceItems) - removedCount)], new LogCursor(Term.One, Anchor.Index.Next), new bool[1]);
        Write(bytes: 1);

        Assert.IsType(isKept ? typeof(SnapshotMessage.Chunk) : typeof(SnapshotMessage.Unavailable), Fetch(leader, late));
    }

    [Theory, InlineData(long.MaxValue, true), InlineData(2 * MaxRetainedBytes, false)]
    public void Writes_drop_a_snapshot_only_if_it_is_unused_and_the_heap_could_fill_up(long maxBytesWithSnapshot, bool isKept)
    {
        var (leader, late) = StartWithSnapshot(new() { MaxRetainedBytes = MaxRetainedBytes, MaxBytesWithSnapshot = maxBytesWithSnapshot });
        for (var i = 0; i < 3; i++)
        {
            Write(MaxRetainedBytes / 2);
            Assert.IsType<SnapshotMessage.Chunk>(Fetch(leader, late));
        }

        Write(MaxRetainedBytes);
        Assert.IsType(isKept ? typeof(SnapshotMessage.Chunk) : typeof(SnapshotMessage.Unavailable), Fetch(leader, late));
    }

    private static ClusterEvent FetchEvent(ClusterNode from, int start)
    {
        var message = SnapshotMessage.CreateFetchFrame(Anchor, start, start + PieceItems).Payload[1..].ToArray();
        return new ClusterEvent(
            new ClusterInput(InputKind.Message) { From = from, Message = message },
            n => n.Core.Receive(from.Peer, message, n.Now, n.Effects));
    }

    private static Replica ReplicaOf() =>
        new(CollectionVectors.CoreOf("Vec<ulong>"), default, static () => DateTimeOffset.UnixEpoch, TimeSpan.FromMinutes(1));

    private (ClusterNode Leader, ClusterNode Late) StartWithSnapshot(HeapLimits heap)
    {
        var (leader, late) = (Start("A", _replica, heap), Start("B", ReplicaOf(), heap));
        _cluster.Mesh();
        _cluster.TimeOut("A");
        _cluster.Settle();
        Assert.True(leader.IsLeader);
        _replica.Apply(
            [
                VecCommands<ulong>.EncodePushBackMany([.. Enumerable.Range(0, Pieces * PieceItems).Select(i => (ulong)i)]),
                _replica.Core.Encode(new SnapshotRequest(SecretKey.FromText("late").PeerId, DateTimeOffset.UnixEpoch)),
            ],
            new LogCursor(Term.One, LogIndex.One),
            new bool[2]);
        _cluster.Execute("A", "something is committed");
        _cluster.Settle();
        return (leader, late);
    }

    private ClusterNode Start(string name, Replica replica, HeapLimits heap) =>
        _cluster.Start(name, settings => settings with { Heap = heap }, sync: new SnapshotScheme(replica, new SnapshotSyncOptions()));

    private void Write(int bytes)
    {
        _cluster.Execute("A", new string('x', bytes));
        _cluster.Settle();
    }

    private SnapshotMessage? Fetch(ClusterNode leader, ClusterNode late)
    {
        _cluster.Turn(leader, [FetchEvent(late, start: 0)]);
        return SnapshotMessage.Read(Assert.Single(_cluster.Take("A", "B")), supportsExtensions: true);
    }

    private List<int> Served() =>
        [.. _cluster.Take("A", "B").Select(m => SnapshotMessage.Read(m, supportsExtensions: true)).OfType<SnapshotMessage.Chunk>().Select(c => (int)c.Offset)];
}
