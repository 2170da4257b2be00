using Mosaik.Collections;
using Mosaik.Collections.Protocol;
using Mosaik.Collections.Protocol.Sync;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Tests.Collections.Protocol;

/// <summary>The bootstrap entry of a group is lost on its way to members that the quorum needs.</summary>
public sealed class BootstrapEntryTests
{
    private readonly RaftCluster _cluster = new() { ChecksState = false };

    [Theory]
    [InlineData(2, "B"), InlineData(3, "B", "C"), InlineData(4, "C", "D"), InlineData(5, "C", "D", "E")]
    public void A_lost_bootstrap_entry_is_still_replicated(int voters, params string[] unlucky)
    {
        string[] names = ["A", "B", "C", "D", "E"];
        foreach (var name in names.Take(voters))
            _cluster.Start(name, s => s with { InitialVoterCount = voters }, sync: Scheme());
        _cluster.Mesh();
        _cluster.TimeOut("A");
        foreach (var name in names.Take(voters).Skip(1))
        {
            _cluster.Deliver("A", name);
            _cluster.Deliver(name, "A");
        }

        Assert.True(_cluster["A"].IsLeader);
        foreach (var name in unlucky)
            _cluster.Drop("A", name);
        for (var i = 0; i < 100; i++)
        {
            foreach (var node in _cluster.Nodes)
                _cluster.Advance(node.Name, TimeSpan.FromMilliseconds(100));
            _cluster.DeliverAll();
        }

        Assert.All(_cluster.Nodes, n => Assert.True(n.Core.IsOnline, n.ToString()));
        Assert.All(_cluster.Nodes, n => Assert.Equal(voters, n.Core.Voters.Count));
        Assert.Equal("A", Assert.Single(_cluster.Leaders).Name);
    }

    private static SnapshotScheme Scheme()
    {
        var replica = new Replica(CollectionVectors.CoreOf("Vec<ulong>"), default, static () => DateTimeOffset.UnixEpoch, TimeSpan.FromMinutes(1));
        return new SnapshotScheme(replica, new SnapshotSyncOptions());
    }
}
