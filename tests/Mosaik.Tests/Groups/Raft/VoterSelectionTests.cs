using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Raft.Leaving;
using Mosaik.Groups.Protocol.Raft.Voting;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>Voters with and without disks, silent members and reduced voter sets, event by event.</summary>
public sealed class VoterSelectionTests
{
    [Theory]
    [InlineData(true), InlineData(false)]
    public void A_voter_with_a_disk_is_replaced_only_by_a_standby_with_one(bool departs)
    {
        var stage = new RosterStage("ABC", static (_, s) => s with { VoterReplacementDelay = TimeSpan.Zero }, disks: "ABCE");
        stage.Join("D");
        stage.Cluster.Crash("B", departs);
        stage.Cluster.Settle();
        Assert.Equal("ABC", stage.VoterSet);
        stage.Join("E");
        Assert.Equal("ACE", stage.VoterSet);
    }

    [Fact]
    public void A_standby_without_a_disk_takes_the_place_that_had_none()
    {
        var stage = new RosterStage("ABCDE", disks: "ABC");
        stage.Cluster.Crash("B", departs: true);
        stage.Cluster.Crash("E", departs: true);
        stage.Join("FG");
        Assert.Equal("ABCDF", stage.VoterSet);
    }

    [Theory]
    [InlineData("A", "D"), InlineData("ABC", "DEF")]
    public void Standbys_with_disks_displace_voters_without_and_the_leader_names_a_successor(string voters, string disks)
    {
        var stage = new RosterStage(voters, disks: disks);
        stage.Join(disks);
        Assert.Equal(disks, stage.VoterSet);
        Assert.Equal(2UL, stage.Leader.Core.Term.Value);
        stage.AssertWritable();
    }

    [Fact]
    public void A_leader_without_a_disk_leaves_itself_out_of_the_first_voter_set()
    {
        var cluster = new RaftCluster { Announces = static _ => true, Traits = static _ => BondTraits.SupportsBootstrapQuorum };
        cluster.Start("A", static s => s with { Voters = 1, Members = 2 });
        cluster.Start("B", static s => s with { Voters = 1, Members = 2, IsDurable = true });
        cluster.Mesh();
        cluster.Pass("A", cluster["A"].Core.ElectionDeadline - cluster["A"].Now);
        cluster.DeliverAll();
        Assert.Equal(cluster["B"].Member, Assert.Single(cluster["A"].Events.OfType<RaftEvent.VoterAdded>()).Member);
        Assert.True(cluster["B"].IsLeader);
    }

    [Fact]
    public void A_group_with_disks_grows_only_by_members_with_disks()
    {
        var stage = new RosterStage("A", disks: "ADE");
        stage.Join("BC", desired: 3);
        Assert.Equal(1, stage.Leader.Core.Status.TargetVoters);
        stage.Join("DE", desired: 3);
        Assert.Equal("ADE", stage.VoterSet);
    }

    [Fact]
    public void A_group_that_shrinks_keeps_its_disk_rather_than_its_leader()
    {
        var stage = new RosterStage("ABC", static (name, s) => s with { DesiredVoters = name == "B" ? 3 : 1 }, disks: "C");
        stage.Cluster.Crash("B", departs: true);
        stage.Cluster.Settle();
        Assert.Equal("C", stage.VoterSet);
    }

    [Theory]
    [InlineData("AB", "B", "A"), InlineData("ABC", "CB", "A"), InlineData("ABC", "AB", "C"), InlineData("ABCDE", "EDC", "AB"), InlineData("ABCDE", "ABCD", "E")]
    public void A_minority_takes_no_writes_until_new_members_make_it_a_majority(string voters, string stopping, string remaining)
    {
        var stage = new RosterStage(voters);
        stage.Stop(stopping);
        Assert.Equal(remaining, stage.VoterSet);
        foreach (var name in RosterStage.Names("XY").Take((voters.Length / 2) + 1 - remaining.Length))
        {
            Assert.All(stage.Cluster.Nodes, static n => Assert.True(n.Core.Status is { IsOnline: false, Leader: null, QuorumStatus.LacksQuorum: true }));
            Assert.False(stage.Leader.Commands[stage.Cluster.Execute(stage.Leader.Name, $"before {name}")].IsDone);
            stage.Join(name);
        }

        stage.AssertWritable();
    }

    [Theory]
    [InlineData("ABCD", "AB", "BCD", "A"), InlineData("ABCD", "AB", "CBD", "AB"), InlineData("ABCD", "B", "BCD", "A"), InlineData("AB", "B", "B", "B")]
    [InlineData("ABCD", "BC", "BC", "C"), InlineData("ABCDE", "AB", "BCDE", "A"), InlineData("ABC", "AB", "BC", "ABC"), InlineData("ABCD", "AB", "B", "ABCD")]
    public void Graceful_stops_leave_a_quorum_of_staying_voters_or_of_disks(string voters, string disks, string stopping, string remaining)
    {
        var stage = new RosterStage(voters, disks: disks);
        GroupMember[] expected = [.. RosterStage.Names(remaining).Select(name => stage[name].Member)];
        stage.Stop(stopping);
        Assert.Equal(expected, stage["A"].Core.Voters);
    }

    [Theory]
    [InlineData(true), InlineData(false)]
    public void A_new_disk_is_kept_for_a_silent_disk(bool isAnotherVoterLost)
    {
        var stage = new RosterStage("ABCDE", disks: "EF");
        if (isAnotherVoterLost)
            stage.Cluster.Crash("B", departs: true);
        stage.Cluster.Cut("A", "E");
        stage.Join("F");
        Assert.Equal("ABCDE", stage.VoterSet);
        stage.Cluster.Crash("E", departs: true);
        stage.Cluster.Settle();
        stage.Join("G");
        Assert.Equal(isAnotherVoterLost ? "ACDFG" : "ABCDF", stage.VoterSet);
    }

    [Fact]
    public void Neither_a_pulse_nor_a_late_response_proves_that_a_voter_is_alive()
    {
        var stage = new RosterStage("AB");
        var (voter, standby) = (stage["A"].Member, stage["B"].Member);
        var progress = new VoterProgress(TimeSpan.Zero);
        progress.RecordContact(standby, TimeSpan.FromSeconds(1), round: 5);
        progress.RecordContact(voter, TimeSpan.FromSeconds(2), round: 4);
        progress.ExtendContact(voter, TimeSpan.FromSeconds(3));
        Assert.Equal(TimeSpan.FromSeconds(2), progress.AnsweredAt(voter));
        Assert.False(progress.HasAnsweredSince(voter, standby));
        progress.RecordContact(standby, TimeSpan.FromSeconds(4), round: 7);
        progress.RecordContact(voter, TimeSpan.FromSeconds(4), round: 6);
        Assert.True(progress.HasAnsweredSince(voter, standby));
    }

    [Fact]
    public void Three_voters_of_five_must_all_have_a_write()
    {
        var stage = new RosterStage("ABCDE");
        stage.Stop("EDC");
        stage.Join("F");
        stage.Cluster.Cut("A", "F");
        var call = stage.Cluster.Execute("A", "x");
        stage.Cluster.DeliverAll();
        Assert.False(stage["A"].Commands.ContainsKey(call));
    }

    [Fact]
    public void Members_of_an_earlier_version_join_a_reduced_set_only_if_its_majority_becomes_enough()
    {
        var stage = new RosterStage("ABCDE");
        stage.Stop("EDCB");
        stage.Cluster.Traits = static _ => BondTraits.None;
        stage.Join("FG");
        Assert.Equal("A", stage.VoterSet);
        stage.Join("H");
        Assert.Equal("AFGH", stage.VoterSet);
    }

    [Fact]
    public void After_a_recovery_members_without_disks_fill_the_places_that_no_disk_takes()
    {
        var stage = new RosterStage("ABC", disks: "AF");
        stage.Cluster.Crash("B");
        stage.Cluster.Crash("C");
        stage.Cluster.Step(stage["A"], "recovers", static n => n.Core.Recover(n.Now, n.Effects));
        stage.Join("DEF");
        Assert.Equal("ADF", stage.VoterSet);
        Assert.Empty(stage["A"].Events.OfType<RaftEvent.VoterRemoved>());
    }

    [Fact]
    public void A_rolling_update_writes_no_target_size()
    {
        var stage = new RosterStage("ABC");
        stage.Restart("ABC", desired: 3);
        Assert.False(stage.Leader.Core.IsResized);
    }

    [Fact]
    public void A_member_that_would_write_alone_is_not_left_as_a_minority()
    {
        var stage = new RosterStage("ABC");
        stage.Stop("C");
        stage.Cluster.Traits = static name => name == "D" ? BondTraits.None : BondTraits.Reduction;
        stage.Join("D");
        stage.Stop("BA");
        Assert.Equal(3, stage["D"].Core.CurrentVoters.Count);
    }

    [Fact]
    public void A_voter_without_a_disk_stays_until_a_silent_voter_is_known_to_be_gone()
    {
        var stage = new RosterStage("ABC");
        stage.Cluster.Cut("A", "C");
        stage.Cluster.Pass("A", TimeSpan.FromMilliseconds(1));
        stage.Announce("B");
        stage.Cluster.DeliverAll();
        stage.Cluster.Pass("B", stage["B"].Settings.HeartbeatInterval);
        Assert.Equal(DeparturePhase.Announced, stage["B"].Core.Departure);
        stage.Cluster.Crash("C");
        stage.Depart("B");
        Assert.Equal("A", stage.VoterSet);
    }

    [Fact]
    public void The_disk_of_a_voter_that_was_never_met_is_unknown()
    {
        var stage = new RosterStage("ABC", static (name, s) => s with { Name = name }, disks: "ABC");
        stage.Stop("C");
        stage.Join("D");
        Assert.Equal("; missing: C (with a disk)", VoterRecord.DescribeMissing(stage["A"].Core.VoterRecords));
        Assert.EndsWith("(disk unknown)", VoterRecord.DescribeMissing(stage["D"].Core.VoterRecords), StringComparison.Ordinal);
    }
}
