using Mosaik.Collections.Protocol.Merging;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Simulation.Raft.Cluster;
using Mosaik.Tests.Groups.Raft;

namespace Mosaik.Tests.Collections.Protocol;

/// <summary>The fork point that a .NET leader estimates after it was cut off from Rust members.</summary>
public sealed class ForkEstimatorTests
{
    [Theory]
    [InlineData("B", 1)]
    [InlineData("BC", 2)]
    public void The_other_side_has_an_entry_only_if_a_quorum_acknowledged_it(string acknowledging, ulong expectedFork)
    {
        var cluster = new RaftCluster();
        ISyncHost leader = cluster.Start("A").Core;
        foreach (var name in "BCDE")
            cluster.Start($"{name}", isPlain: true);
        cluster.Mesh("A", "B", "C", "D", "E");
        AvailableScheduleTests.Elect(cluster, "A");
        cluster.Execute("A", "shared");
        cluster.Settle();
        cluster.Execute("A", "in flight");
        foreach (var name in acknowledging)
        {
            cluster.Deliver("A", $"{name}");
            cluster.Deliver($"{name}", "A");
        }

        var (estimator, cutAt) = (new ForkEstimator(), leader.Now);
        cluster.Advance("A", TimeSpan.FromMilliseconds(1));
        foreach (var name in "EDCB")
        {
            var bond = leader.Bonds.Find(cluster[$"{name}"].Settings.LocalId);
            Assert.NotNull(bond);
            bond.LastReceivedAt = cutAt;
            estimator.OnBondDown(leader, bond);

            // Each loss shrinks the quorum, until the acknowledgement of B suffices.
            if (name != 'B')
                cluster.Unbond("A", $"{name}");
        }

        Assert.Equal(2UL, leader.Committed.Index.Value);
        var remote = CausalHistory.FromFirstEntry(new LogCursor(new Term(7), new LogIndex(9)));
        var (fork, _) = estimator.Estimate(leader, CausalHistory.FromFirstEntry(leader.Committed), remote, forkFromTerms: null, upperBound: null);

        Assert.Equal(expectedFork, fork?.Index.Value);
    }
}
