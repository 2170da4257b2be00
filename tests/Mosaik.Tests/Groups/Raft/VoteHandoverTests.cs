using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>Voters that stop gracefully, event by event. Unless a test lets time pass, no timer is involved.</summary>
public sealed class VoteHandoverTests
{
    [Theory]
    [InlineData("BC", "DE", "ADE"), InlineData("BA", "DE", "CDE"), InlineData("BCA", "DEF", "DEF"), InlineData("BD", "DE", "ACE")]
    public void Voters_that_stop_together_are_replaced_in_turn(string stopping, string standbys, string remaining)
    {
        var group = new VoterCluster("ABC");
        group.Join(standbys);
        group.Announce(stopping);
        group.Depart(stopping);
        Assert.Equal(remaining, group.VoterSet);
        Assert.InRange(group.Leader.Core.Term.Value, 1UL, 2UL);
        group.AssertWritable();
    }

    [Fact]
    public void A_voter_stays_until_its_removal_is_committed()
    {
        var group = new VoterCluster("ABC");
        group.Join("D");
        group.Announce("B");
        AssertStaysWhile(group, "B", () => group.VoterSet != "ACD");
        group.Depart("B");
    }

    [Fact]
    public void A_standby_that_was_chosen_before_its_announcement_arrived_passes_the_vote_on()
    {
        var group = new VoterCluster("ABC");
        group.Join("DE");
        group.Announce("B");
        group.Cluster.Deliver("B", "A");
        group.Announce("D");
        group.Cluster.Cut("A", "D");
        group.Cluster.DeliverAll();
        group.Cluster.Uncut("A", "D");
        group.Depart("BD");
        Assert.Contains(group["A"].Events, static e => e is RaftEvent.VoterRemoved { Reason: VoterRemoval.Leaving });
        Assert.Equal("ACE", group.VoterSet);
    }

    [Fact]
    public void A_voter_that_is_not_connected_to_its_replacement_stays_until_it_is_replaced()
    {
        var group = new VoterCluster("ABC");
        group.Join("DE");
        group.Cluster.Unbond("B", "D");
        group.Cluster.Unbond("B", "E");
        group.Cluster.Crash("C");
        group.Announce("B");
        AssertStaysWhile(group, "B", () => group.VoterSet.Contains('B', StringComparison.Ordinal));
        group.Depart("B");
        group.AssertWritable();
    }

    [Fact]
    public void A_release_from_a_member_other_than_the_leader_takes_effect_only_when_that_member_leads()
    {
        var group = new VoterCluster("ABC");
        group.Join("D");
        group.Announce("D");
        group.Cluster.Drop("D", "A"); // without the announcement, the injected release is the only one
        group.Cluster.Drop("D", "B");
        group.Cluster.Inject("B", "D", RaftFrames.EncodeLeaving(LeavingStep.Released).Payload[1..].ToArray());
        group.Cluster.Deliver("B", "D");
        Assert.Equal(DeparturePhase.Announced, group["D"].Core.Departure);

        group.Cluster.Step(group["A"], "hands over", static n => n.Core.TransferLeadership(n.Now, n.Effects));
        group.Cluster.DeliverAll();
        Assert.Equal("B", group.Leader.Name);
        Assert.Equal(DeparturePhase.Final, group["D"].Core.Departure);
    }

    [Fact]
    public void A_standby_that_does_not_answer_gets_no_vote()
    {
        var group = new VoterCluster("ABC");
        group.Join("DE");
        group.Cluster.Cut("A", "D");
        group.Cluster.Advance("A", TimeSpan.FromMilliseconds(1));
        group.Announce("B");
        group.Depart("B");
        Assert.Equal("ACE", group.VoterSet);
    }

    [Theory]
    [InlineData("B", ""), InlineData("ABC", ""), InlineData("DEABC", "DE")]
    public void Without_a_remaining_standby_voters_leave_immediately_and_the_voter_set_is_kept(string stopping, string standbys)
    {
        var group = new VoterCluster("ABC", disks: "ABCDE");
        group.Join(standbys);
        var before = group["A"].Core.LogPosition;
        foreach (var name in VoterCluster.Names(stopping))
        {
            group.Announce(name);
            group.Cluster.DeliverAll();
            Assert.Equal(DeparturePhase.Final, group[name].Core.Departure);
        }

        Assert.Equal(before, group["A"].Core.LogPosition);
    }

    [Fact]
    public void A_member_without_a_leader_ignores_a_release()
    {
        var group = new VoterCluster("ABC");
        group.Join("D");
        group.Cluster.Unbond("A", "B");
        group.Announce("B");
        group.Cluster.Inject("C", "B", RaftFrames.EncodeLeaving(LeavingStep.Released).Payload[1..].ToArray());
        group.Cluster.Deliver("C", "B");
        Assert.Equal(DeparturePhase.Announced, group["B"].Core.Departure);
    }

    [Theory, InlineData("DE"), InlineData("")]
    public void A_voter_that_is_cut_off_beside_a_crashed_voter_stays_until_it_is_removed(string standbys)
    {
        var group = new VoterCluster("ABC");
        group.Join(standbys);
        group.Cluster.Crash("C");
        group.Cluster.Isolate("B");
        group.Announce("B");
        group.Cluster.Advance("B", TimeSpan.FromSeconds(8));
        Assert.Equal(DeparturePhase.Announced, group["B"].Core.Departure);

        // The leader has lost its quorum too, so the removal follows an election.
        group.Cluster.Mesh();
        for (var round = 0; round < 40 && group["B"].Core.Departure != DeparturePhase.Final; round++)
        {
            foreach (var node in group.Cluster.Nodes)
            {
                group.Cluster.Heartbeat(node.Name);
                group.Cluster.DeliverAll();
            }
        }

        group.Depart("B");
        Assert.DoesNotContain('B', group.VoterSet);
    }

    [Fact]
    public void The_last_voter_waits_for_silent_voters_only_while_they_are_expected_to_reconnect()
    {
        var group = new VoterCluster("ABC");
        group.Join("D");
        group.Cluster.Crash("A");
        group.Cluster.Crash("C");
        group.Announce("B");
        Assert.Equal(DeparturePhase.Announced, group["B"].Core.Departure);
        group.Cluster.Advance("B", TimeSpan.FromSeconds(40));
        Assert.Equal(DeparturePhase.Final, group["B"].Core.Departure);
    }

    [Theory, InlineData(false), InlineData(true)]
    public void The_last_voter_does_not_wait_for_voters_that_have_departed_or_whose_ports_are_closed(bool departs)
    {
        var group = new VoterCluster("ABC");
        group.Join("D");
        foreach (var name in VoterCluster.Names("AC"))
        {
            var peer = group[name].Peer;
            if (!departs)
                group.Cluster.Step(group["B"], "finds a closed port", n => n.Core.OnPortClosed(peer, n.Now, n.Effects));
            group.Cluster.Crash(name, departs);
        }

        group.Announce("B");
        Assert.Equal(DeparturePhase.Final, group["B"].Core.Departure);
    }

    [Fact]
    public void A_whole_cluster_stops_immediately_beside_a_crashed_voter()
    {
        var group = new VoterCluster("ABC");
        group.Cluster.Crash("C");
        group.Announce("AB");
        group.Depart("BA");
    }

    [Fact]
    public void A_voter_that_is_cut_off_does_not_wait_if_the_disks_keep_the_votes()
    {
        var group = new VoterCluster("ABC", disks: "ABC");
        group.Cluster.Isolate("B");
        group.Announce("B");
        Assert.Equal(DeparturePhase.Final, group["B"].Core.Departure);
    }

    [Fact]
    public void A_member_that_is_not_needed_waits_only_briefly_for_a_silent_leader()
    {
        var group = new VoterCluster("ABC", disks: "ABC");
        group.Cluster.Cut("A", "B");
        group.Announce("B");
        Assert.Equal(DeparturePhase.Announced, group["B"].Core.Departure);
        group.Cluster.Advance("B", group["B"].Settings.HeartbeatInterval / 2);
        Assert.Equal(DeparturePhase.Final, group["B"].Core.Departure);
    }

    [Fact]
    public void A_leaving_member_is_not_named_as_the_successor()
    {
        var group = new VoterCluster("ABCDE");
        group.Announce("BA");
        group.Depart("AB");
        Assert.Equal("C", group.Leader.Name);
        Assert.Equal(2UL, group.Leader.Core.Term.Value);
    }

    [Fact]
    public void A_voter_that_holds_the_quorum_stays_until_the_last_member_stops()
    {
        var group = new VoterCluster("ABC", static (_, s) => s with { PreservesQuorumOnShutdown = true });
        group.Announce("AB");
        group.Depart("A");
        Assert.Equal(DeparturePhase.Announced, group["B"].Core.Departure);
        group.AssertWritable();
        group.Announce("C");
        group.Depart("BC");
    }

    [Fact]
    public void An_unknown_step_is_a_protocol_violation()
    {
        var group = new VoterCluster("ABC");
        group.Cluster.Inject("B", "A", [66, 3]);
        group.Cluster.DeliverAll();
        Assert.Equal([(group["B"].Peer, CloseCode.ProtocolViolation)], group["A"].Closes);
    }

    /// <summary>Delivers messages one at a time while the condition holds, and checks that the leaving member is still waiting.</summary>
    private static void AssertStaysWhile(VoterCluster group, string name, Func<bool> condition)
    {
        while (condition())
        {
            Assert.Equal(DeparturePhase.Announced, group[name].Core.Departure);
            var (from, to) = group.Cluster.PendingLinks[0];
            group.Cluster.Deliver(from, to, 1);
        }
    }
}
