using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Networking;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>Voters that stop gracefully, event by event. Unless a test lets time pass, no timer is involved.</summary>
public sealed class VoteHandoverTests
{
    [Theory]
    [InlineData("BC", "DE", "ADE"), InlineData("BA", "DE", "CDE"), InlineData("BCA", "DEF", "DEF"), InlineData("BD", "DE", "ACE")]
    public void Voters_that_stop_together_are_replaced_in_turn(string stopping, string standbys, string remaining)
    {
        var stage = new RosterStage("ABC");
        stage.Join(standbys);
        stage.Announce(stopping);
        stage.Depart(stopping);
        Assert.Equal(remaining, stage.VoterSet);
        Assert.InRange(stage.Leader.Core.Term.Value, 1UL, 2UL);
        stage.AssertWritable();
    }

    [Fact]
    public void A_voter_stays_until_its_removal_is_committed()
    {
        var stage = new RosterStage("ABC");
        stage.Join("D");
        stage.Announce("B");
        while (stage.VoterSet != "ACD")
        {
            Assert.Equal(DeparturePhase.Announced, stage["B"].Core.Departure);
            var (from, to) = stage.Cluster.Loaded[0];
            stage.Cluster.Deliver(from, to, 1);
        }

        stage.Depart("B");
    }

    [Fact]
    public void A_standby_that_was_chosen_before_its_announcement_arrived_passes_the_vote_on()
    {
        var stage = new RosterStage("ABC");
        stage.Join("DE");
        stage.Announce("B");
        stage.Cluster.Deliver("B", "A");
        stage.Announce("D");
        stage.Cluster.Cut("A", "D");
        stage.Cluster.DeliverAll();
        stage.Cluster.Uncut("A", "D");
        stage.Depart("BD");
        Assert.Contains(stage["A"].Events, static e => e is RaftEvent.VoterRemoved { Reason: VoterRemoval.Leaving });
        Assert.Equal("ACE", stage.VoterSet);
    }

    [Fact]
    public void A_standby_that_does_not_answer_gets_no_vote()
    {
        var stage = new RosterStage("ABC");
        stage.Join("DE");
        stage.Cluster.Cut("A", "D");
        stage.Cluster.Pass("A", TimeSpan.FromMilliseconds(1));
        stage.Announce("B");
        stage.Depart("B");
        Assert.Equal("ACE", stage.VoterSet);
    }

    [Theory]
    [InlineData("B", ""), InlineData("ABC", ""), InlineData("DEABC", "DE")]
    public void Without_a_standby_that_stays_nobody_waits_and_the_roster_is_kept(string stopping, string standbys)
    {
        var stage = new RosterStage("ABC", disks: "ABCDE");
        stage.Join(standbys);
        var before = stage["A"].Core.LogPosition;
        foreach (var name in RosterStage.Names(stopping))
        {
            stage.Announce(name);
            stage.Cluster.DeliverAll();
            Assert.Equal(DeparturePhase.Final, stage[name].Core.Departure);
        }

        Assert.Equal(before, stage["A"].Core.LogPosition);
    }

    [Fact]
    public void A_voter_does_not_wait_for_a_group_without_a_quorum()
    {
        var stage = new RosterStage("ABC");
        stage.Join("D");
        stage.Cluster.Crash("A");
        stage.Cluster.Crash("C");
        stage.Announce("B");
        Assert.Equal(DeparturePhase.Final, stage["B"].Core.Departure);
    }

    [Fact]
    public void A_member_that_is_not_needed_waits_only_briefly_for_a_silent_leader()
    {
        var stage = new RosterStage("ABC", disks: "ABC");
        stage.Cluster.Cut("A", "B");
        stage.Announce("B");
        Assert.Equal(DeparturePhase.Announced, stage["B"].Core.Departure);
        stage.Cluster.Pass("B", stage["B"].Settings.HeartbeatInterval / 2);
        Assert.Equal(DeparturePhase.Final, stage["B"].Core.Departure);
    }

    [Fact]
    public void A_leaving_member_is_not_named_as_the_successor()
    {
        var stage = new RosterStage("ABCDE");
        stage.Announce("BA");
        stage.Depart("AB");
        Assert.Equal("C", stage.Leader.Name);
        Assert.Equal(2UL, stage.Leader.Core.Term.Value);
    }

    [Fact]
    public void Under_a_leader_of_an_earlier_version_voters_depart_one_at_a_time()
    {
        var stage = new RosterStage("ABC", outdated: "ADE");
        stage.Join("DE");
        stage.Announce("CB");
        stage.Cluster.DeliverAll();
        foreach (var name in RosterStage.Names("BC"))
        {
            foreach (var node in stage.Cluster.Nodes.Where(static n => n.Core.Departure == DeparturePhase.Announced))
                stage.Cluster.Pass(node.Name, node.Settings.HeartbeatInterval / 2);
            Assert.Equal(name, Assert.Single(stage.Cluster.Nodes, static n => n.Core.Departure == DeparturePhase.Final).Name);
            stage.Depart(name);
        }

        Assert.Equal("ADE", stage.VoterSet);
        Assert.All(stage.Cluster.Nodes, static n => Assert.Empty(n.Closes));
    }

    [Fact]
    public void A_voter_that_holds_the_quorum_stays_until_the_last_member_stops()
    {
        var stage = new RosterStage("ABC", static (_, s) => s with { HoldsQuorum = true });
        stage.Announce("AB");
        stage.Depart("A");
        Assert.Equal(DeparturePhase.Announced, stage["B"].Core.Departure);
        stage.AssertWritable();
        stage.Announce("C");
        stage.Depart("BC");
    }

    [Fact]
    public void An_unknown_step_is_a_protocol_violation()
    {
        var stage = new RosterStage("ABC");
        stage.Cluster.Inject("B", "A", [66, 3]);
        stage.Cluster.DeliverAll();
        Assert.Equal([(stage["B"].Peer, CloseCode.ProtocolViolation)], stage["A"].Closes);
    }
}
