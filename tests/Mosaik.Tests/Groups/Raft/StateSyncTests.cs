using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>
/// The core operations that a snapshot-based sync scheme uses: prune, feed and install. The test scheme copies the leader's state directly
/// through a shared reference.
/// </summary>
public sealed class StateSyncTests
{
    private readonly RaftCluster _cluster = new() { ChecksState = false };

    [Theory]
    [InlineData(0), InlineData(3)]
    public void A_joining_member_gets_the_snapshot_and_the_tail(int voters)
    {
        Start(voters, "A", "B", "C");
        AvailableScheduleTests.Elect(_cluster, "A");
        foreach (var command in (string[])["x1", "x2", "x3"])
            _cluster.Execute("A", command);
        _cluster.Settle();
        var a = _cluster["A"];
        Assert.Equal(a.Core.Committed.Index.Previous, a.Log.Available.Start);
        _cluster.Start("D", s => s with { InitialVoterCount = voters, IsVoter = false }, sync: new CopyScheme(_cluster));
        _cluster.Mesh();
        _cluster.Settle();
        var d = _cluster["D"];
        Assert.True(d.Core.IsOnline);
        Assert.Equal(["x1", "x2", "x3"], d.Machine.State);
        Assert.Equal(a.Core.Committed, d.Core.Committed);
        Assert.Equal(a.Core.BootstrapLineage, d.Core.BootstrapLineage);
        Assert.Equal(a.Core.Voters, d.Core.Voters);
        _cluster.Execute("A", "x4");
        _cluster.Settle();
        Assert.All(_cluster.Nodes, n => Assert.Equal(["x1", "x2", "x3", "x4"], n.Machine.State));
    }

    [Fact]
    public void Installing_a_snapshot_rolls_back_entries_that_it_lacks()
    {
        Start(0, "A", "B", "C");
        AvailableScheduleTests.Elect(_cluster, "A");
        _cluster.Execute("A", "x1");
        _cluster.Settle();
        _cluster.Isolate("A");
        foreach (var own in (string[])["A2", "A3", "A4"])
            _cluster.Execute("A", own);
        AvailableScheduleTests.Elect(_cluster, "B");
        _cluster.Execute("B", "B2");
        _cluster.DeliverAll();
        _cluster.Mesh();
        _cluster.Settle();
        Assert.All(_cluster.Nodes, n => Assert.Equal(["x1", "B2"], n.Machine.State));
        var divergence = Assert.Single(_cluster["A"].Divergences);
        Assert.Equal((4UL, 2UL), (divergence.From.Index.Value, divergence.To.Index.Value));
        Assert.True(_cluster["A"].Core.IsOnline);
    }

    [Fact]
    public void Only_the_leader_accepts_commands_from_the_sync_scheme()
    {
        Start(0, "A", "B");
        AvailableScheduleTests.Elect(_cluster, "A");
        var isFed = false;
        _cluster.Step(_cluster["A"], "feed", n => isFed = ((ISyncHost)n.Core).TryPropose(JournalMachine.Encode("own")));
        Assert.True(isFed);
        _cluster.Step(_cluster["B"], "feed", n => isFed = ((ISyncHost)n.Core).TryPropose(JournalMachine.Encode("own")));
        Assert.False(isFed);
        _cluster.Settle();
        Assert.All(_cluster.Nodes, n => Assert.Equal(["own"], n.Machine.State));
        Assert.All(_cluster.Nodes, n => Assert.Empty(n.Commands));
    }

    private void Start(int voters, params string[] names)
    {
        foreach (var name in names)
            _cluster.Start(name, s => s with { InitialVoterCount = voters }, sync: new CopyScheme(_cluster));
        _cluster.Mesh();
    }

    private sealed class CopyScheme(RaftCluster cluster) : ISyncScheme
    {
        public bool RetainsFullLog => false;

        public SyncProvider CreateProvider(ISyncHost host) => new Provider(host);

        public CatchUp CreateCatchUp(ICatchUpHost host, BondView leader, in AppendEntries first) =>
            new CopyCatchUp(cluster, host, leader, first);
    }

    private sealed class Provider(ISyncHost host) : SyncProvider
    {
        public override LogIndex MaxPrunableIndex => host.Committed.Index;

        public override TimeSpan NextDeadline => TimeSpan.MaxValue;

        public override SyncMessageResult Receive(BondView sender, ReadOnlyMemory<byte> message) => SyncMessageResult.ForCatchUp;

        public override void OnBondDown(BondView bond)
        {
        }

        public override void Advance(TimeSpan now)
        {
        }
    }

    private sealed class CopyCatchUp(RaftCluster cluster, ICatchUpHost host, BondView leader, AppendEntries first)
        : CatchUp(host, leader, first, long.MaxValue)
    {
        public override TimeSpan NextDeadline => Host.Now;

        public override bool Receive(BondView sender, ReadOnlyMemory<byte> message) => false;

        public override void OnBondDown(BondView bond)
        {
        }

        public override void Advance(TimeSpan now)
        {
            var source = cluster.Nodes.Single(n => n.Peer == Leader.Peer);
            var own = cluster.Nodes.Single(n => ReferenceEquals(n.Core, Host));
            own.Machine.CopyFrom(source.Machine);
            Host.InstallSnapshot(Leader, source.Core.Committed, LeaderLineage, ((ISyncHost)source.Core).CommittedConfigEntry);
            Assert.True(TryComplete(Host.Committed.Index, []));
        }
    }
}
