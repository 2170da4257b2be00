using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>A member serves snapshots without blocking its other work.</summary>
public sealed class StateServingTests
{
    private const ulong Transfer = 7;
    private const int Pieces = 10;

    private readonly RaftCluster _cluster = new() { ChecksState = false };

    [Fact]
    public void A_snapshot_is_sent_one_chunk_per_turn()
    {
        var (leader, late) = (Start("A"), Start("B"));
        _cluster.Mesh();
        _cluster.TimeOut("A");
        _cluster.Settle();
        _cluster.Execute("A", "something is committed");
        _cluster.Settle();

        _cluster.Turn(leader, RequestEvent(late, new StateMessage.Request(Transfer)));
        Assert.IsType<StateMessage.Offer>(Assert.Single(Answers()));
        _cluster.Turn(leader, [.. Enumerable.Range(0, Pieces + 1).Select(_ => RequestEvent(late, new StateMessage.ChunkRequest(Transfer)))]);
        Assert.Equal([0], Numbers());
        _cluster.Advance("A", TimeSpan.Zero);
        Assert.Equal([.. Enumerable.Range(1, Pieces - 1), -1], Numbers());
    }

    [Fact]
    public void A_busy_source_refuses_each_member_only_once()
    {
        var (leader, late) = (Start("A"), Start("B"));
        ClusterNode[] others = [Start("C"), Start("D")];
        _cluster.Mesh();
        _cluster.TimeOut("A");
        _cluster.Settle();
        _cluster.Execute("A", "something is committed");
        _cluster.Settle();

        _cluster.Turn(leader, [.. others.Append(late).Select(static node => RequestEvent(node, new StateMessage.Request(Transfer)))]);
        Assert.IsType<StateMessage.Unavailable>(Assert.Single(Answers()));
        _cluster.Turn(leader, RequestEvent(late, new StateMessage.Request(Transfer)));
        Assert.IsType<StateMessage.Offer>(Assert.Single(Answers()));
    }

    private static ClusterEvent RequestEvent(ClusterNode from, StateMessage question)
    {
        var message = question.ToFrame().Payload[1..].ToArray();
        return new ClusterEvent(
            new ClusterInput(InputKind.Message) { From = from, Message = message },
            n => n.Core.Receive(from.Peer, message, n.Now, n.Effects));
    }

    private ClusterNode Start(string name) => _cluster.Start(name, sync: new StateScheme(new Store()));

    private List<StateMessage> Answers() =>
        [.. _cluster.Take("A", "B").Where(m => (RaftMessageKind)m[0] == RaftMessageKind.StateSync).Select(m => StateMessage.Read(m, 0)!)];

    /// <summary>Returns the numbers of the chunks that were sent. The end marker is -1.</summary>
    private List<int> Numbers() => [.. Answers().Cast<StateMessage.Chunk>().Select(p => p.IsEnd ? -1 : p.Bytes.Span[0])];

    private sealed class Store : IStateStore, ISnapshotReader
    {
        private byte _next;

        public ISnapshotReader Save() => this;

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> chunks) => Assert.Fail("nobody lacks anything");

        public SnapshotReadResult ReadNext(out ReadOnlyMemory<byte> chunk)
        {
            chunk = new[] { _next };
            return _next++ < Pieces ? SnapshotReadResult.Chunk : SnapshotReadResult.End;
        }

        public void Dispose()
        {
        }
    }
}
