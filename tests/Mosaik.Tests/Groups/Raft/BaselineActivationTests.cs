namespace Mosaik.Tests.Groups.Raft;

/// <summary>The activation of the baseline feature level, message by message.</summary>
public sealed class BaselineActivationTests
{
    [Fact]
    public void The_baseline_level_follows_the_bootstrap_and_is_not_exceeded()
    {
        var group = new VoterCluster("ABC", static (_, s) => s with { MaxLevel = 3, BaselineLevel = 2 });
        Assert.All(group.Cluster.Nodes, static node => Assert.Equal((2, 2UL), (node.Core.Status.ActiveLevel, node.Core.LogPosition.Index.Value)));
    }

    [Theory, InlineData(false), InlineData(true)]
    public void A_new_leader_completes_or_repeats_the_activation_of_the_baseline_level(bool hasEntryArrived)
    {
        var group = new VoterCluster("ABC", static (name, s) => s with { MaxLevel = 2, BaselineLevel = name == "A" ? 1 : 2 });
        group.Cluster.Step(group["A"], "requests level 2", static n => n.Core.RequestFeatureLevel(2, n.Now, n.Effects));
        if (hasEntryArrived)
            group.Cluster.Deliver("A", "B");
        group.Cluster.Crash("A");
        group.Cluster.Converge();
        Assert.All(group.Cluster.Nodes, static node => Assert.Equal(2, node.Core.Status.ActiveLevel));
    }

    [Fact]
    public void A_sealed_group_activates_no_baseline_level()
    {
        var group = new VoterCluster("ABC", static (name, s) => s with { MaxLevel = 3, BaselineLevel = name == "A" ? 2 : 3 });
        group.Cluster.Step(group["A"], "seals", static n => n.Core.RequestSeal(shouldSeal: true, n.Now, n.Effects));
        group.Cluster.DeliverAll();
        group.Cluster.Crash("A");
        group.Cluster.Converge();
        Assert.All(group.Cluster.Nodes, static node => Assert.Equal((true, 2), (node.Core.IsSealed, node.Core.Status.ActiveLevel)));
    }
}
