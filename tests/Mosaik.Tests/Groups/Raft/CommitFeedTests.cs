using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>A, B and C are the voters, and A leads. D and E are standbys.</summary>
public sealed class CommitFeedTests
{
    private readonly VoterCluster _group = new("ABC", static (_, settings) => settings with { FeedsNonVoters = true, MaxBatchCommands = 2 });

    public CommitFeedTests()
    {
        _group.Join("DE");
        _group.AssertWritable();
    }

    private RaftCluster Cluster => _group.Cluster;

    [Fact]
    public void A_standby_receives_an_entry_once_when_it_is_committed()
    {
        Cluster.Execute("A", "x");
        Assert.Equal((1, 0), (Cluster.InFlight("A", "B"), Cluster.InFlight("A", "D")));
        Exchange("B");
        Assert.Equal(1, Cluster.InFlight("A", "D"));
        Exchange("D");
        Assert.Equal(("x", 0), (_group["D"].Machine.State[^1], Cluster.InFlight("A", "D")));
    }

    [Fact]
    public void A_standby_receives_its_own_entry_before_the_commit()
    {
        Cluster.Execute("A", "earlier");
        var call = Cluster.Execute("D", "own");
        Cluster.Deliver("D", "A");
        Cluster.Deliver("A", "D");
        Assert.Equal((_group["A"].Core.LogPosition, 0), (_group["D"].Core.LogPosition, Cluster.InFlight("A", "E")));
        Exchange("B");
        Cluster.Deliver("A", "D");
        Assert.True(_group["D"].Commands[call].IsSuccess);
    }

    [Fact]
    public void A_call_that_needs_several_messages_is_committed_as_a_whole()
    {
        var before = _group["D"].Core.Committed;
        Cluster.Execute("A", "1", "2", "3", "4", "5");
        Exchange("B");
        Cluster.Deliver("A", "D", count: 2);
        Assert.Equal((before, true), (_group["D"].Core.Committed, _group["D"].Core.IsOnline));
        Cluster.Deliver("A", "D");
        Assert.Equal(_group["A"].Core.Committed, _group["D"].Core.Committed);
    }

    [Fact]
    public void A_standby_gets_heartbeats_while_nothing_commits()
    {
        for (var i = 0; i < 4; i++)
        {
            Cluster.Execute("A", $"x{i}");
            Cluster.Advance("A", _group["A"].Settings.HeartbeatInterval / 3);
        }

        Assert.NotEqual(0, Cluster.InFlight("A", "D"));
        Cluster.Deliver("A", "D");
        Assert.Equal((_group["A"].Core.Committed, true), (_group["D"].Core.LogPosition, _group["D"].Core.IsOnline));
    }

    [Fact]
    public void A_standby_receives_uncommitted_entries_while_a_voter_is_missing()
    {
        Cluster.Execute("A", "x");
        Cluster.Unbond("A", "C");
        Cluster.Execute("A", "y");
        Cluster.Deliver("A", "D");
        Assert.Equal((_group["A"].Core.LogPosition, true), (_group["D"].Core.LogPosition, _group["D"].Core.IsOnline));
    }

    [Fact]
    public void A_standby_replaces_a_leader_that_leaves_with_uncommitted_entries()
    {
        Cluster.Execute("A", "x");
        _group.Stop("A");
        _group.AssertWritable();
        Assert.Equal("BCD", _group.VoterSet);
        Assert.All(Cluster.Nodes, static node => Assert.Contains("x", node.Machine.State));
    }

    [Fact]
    public void A_skipped_message_is_repaired_by_a_catch_up()
    {
        Cluster.SkipsEntries = static (_, to) => to == "D";
        _group.AssertWritable();
        Cluster.SkipsEntries = null;
        Cluster.Settle();
        Assert.Equal(_group["A"].Core.Committed, _group["D"].Core.Committed);
    }

    private void Exchange(string follower)
    {
        Cluster.Deliver("A", follower);
        Cluster.Deliver(follower, "A");
    }
}
