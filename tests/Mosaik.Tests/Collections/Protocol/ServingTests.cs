using Mosaik.Collections;
using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Sync;
using Mosaik.Groups;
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

    [Fact]
    public void Many_requests_at_once_are_served_one_per_turn()
    {
        var (leader, late) = StartWithSnapshot();

        _cluster.Turn(leader, [.. Enumerable.Range(0, Pieces).Select(i => FetchEvent(late, i * PieceItems))]);
        Assert.Equal([0], Served());
        _cluster.Advance("A", TimeSpan.Zero);
        Assert.Equal(Enumerable.Range(1, Pieces - 1).Select(i => i * PieceItems), Served());
    }

    [Fact]
    public void A_snapshot_is_dropped_if_too_much_is_written_since_its_last_fetch()
    {
        var (leader, late) = StartWithSnapshot();
        for (var start = 0; start < 3 * PieceItems; start += PieceItems)
        {
            WriteHalfOfTheLimit();
            _cluster.Turn(leader, [FetchEvent(late, start)]);
            Assert.Equal([start], Served());
        }

        WriteHalfOfTheLimit();
        WriteHalfOfTheLimit();
        _cluster.Turn(leader, [FetchEvent(late, 3 * PieceItems)]);
        Assert.IsType<SnapshotMessage.Unavailable>(SnapshotMessage.Read(Assert.Single(_cluster.Take("A", "B")), supportsExtensions: true));

        void WriteHalfOfTheLimit()
        {
            _cluster.Execute("A", new string('x', MaxRetainedBytes / 2));
            _cluster.Settle();
        }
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

    private (ClusterNode Leader, ClusterNode Late) StartWithSnapshot()
    {
        var replica = ReplicaOf();
        var (leader, late) = (Start("A", replica), Start("B", ReplicaOf()));
        _cluster.Mesh();
        _cluster.TimeOut("A");
        _cluster.Settle();
        Assert.True(leader.IsLeader);
        replica.Apply(
            [
                VecCommands<ulong>.EncodePushBackMany([.. Enumerable.Range(0, Pieces * PieceItems).Select(i => (ulong)i)]),
                replica.Core.Encode(new SnapshotRequest(SecretKey.FromText("late").PeerId, DateTimeOffset.UnixEpoch)),
            ],
            new LogCursor(Term.One, LogIndex.One),
            new bool[2]);
        _cluster.Execute("A", "something is committed");
        _cluster.Settle();
        return (leader, late);
    }

    private ClusterNode Start(string name, Replica replica) => _cluster.Start(
        name, static settings => settings with { Heap = new() { MaxRetainedBytes = MaxRetainedBytes } }, sync: new SnapshotScheme(replica, new SnapshotSyncOptions()));

    private List<int> Served() =>
        [.. _cluster.Take("A", "B").Select(m => SnapshotMessage.Read(m, supportsExtensions: true)).OfType<SnapshotMessage.Chunk>().Select(c => (int)c.Offset)];
}
