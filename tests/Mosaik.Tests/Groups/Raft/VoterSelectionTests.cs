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
        var group = new VoterCluster("ABC", static (_, s) => s with { VoterReplacementDelay = TimeSpan.Zero }, disks: "ABCE");
        group.Join("D");
        group.Cluster.Crash("B", departs);
        group.Cluster.Settle();
        Assert.Equal("ABC", group.VoterSet);
        group.Join("E");
        Assert.Equal("ACE", group.VoterSet);
    }

    [Fact]
    public void A_standby_without_a_disk_replaces_a_voter_without_a_disk()
    {
        var group = new VoterCluster("ABCDE", disks: "ABC");
        group.Cluster.Crash("B", departs: true);
        group.Cluster.Crash("E", departs: true);
        group.Join("FG");
        Assert.Equal("ABCDF", group.VoterSet);
    }

    [Theory]
    [InlineData("A", "D"), InlineData("ABC", "DEF")]
    public void Standbys_with_disks_displace_voters_without_and_the_leader_names_a_successor(string voters, string disks)
    {
        var group = new VoterCluster(voters, disks: disks);
        group.Join(disks);
        Assert.Equal(disks, group.VoterSet);
        Assert.Equal(2UL, group.Leader.Core.Term.Value);
        group.AssertWritable();
    }

    [Fact]
    public void A_leader_without_a_disk_leaves_itself_out_of_the_first_voter_set()
    {
        var cluster = new RaftCluster();
        cluster.Start("A", static s => s with { InitialVoterCount = 1, MaxBootstrapMembers = 2 });
        cluster.Start("B", static s => s with { InitialVoterCount = 1, MaxBootstrapMembers = 2, IsDurable = true });
        cluster.Mesh();
        cluster.Advance("A", cluster["A"].Core.ElectionDeadline - cluster["A"].Now);
        cluster.DeliverAll();
        Assert.Equal(cluster["B"].Member, Assert.Single(cluster["A"].Events.OfType<RaftEvent.VoterAdded>()).Member);
        Assert.True(cluster["B"].IsLeader);
    }

    [Fact]
    public void A_group_with_disks_grows_only_by_members_with_disks()
    {
        var group = new VoterCluster("A", disks: "ADE");
        group.Join("BC", desired: 3);
        Assert.Equal(1, group.Leader.Core.Status.TargetVoterCount);
        group.Join("DE", desired: 3);
        Assert.Equal("ADE", group.VoterSet);
    }

    [Fact]
    public void A_group_that_shrinks_keeps_its_disk_rather_than_its_leader()
    {
        var group = new VoterCluster("ABC", static (name, s) => s with { DesiredVoters = name == "B" ? 3 : 1 }, disks: "C");
        group.Cluster.Crash("B", departs: true);
        group.Cluster.Settle();
        Assert.Equal("C", group.VoterSet);
    }

    [Theory]
    [InlineData("AB", "B", "A"), InlineData("ABC", "CB", "A"), InlineData("ABC", "AB", "C"), InlineData("ABCDE", "EDC", "AB"), InlineData("ABCDE", "ABCD", "E")]
    public void A_minority_takes_no_writes_until_new_members_make_it_a_majority(string voters, string stopping, string remaining)
    {
        var group = new VoterCluster(voters);
        group.Stop(stopping);
        Assert.Equal(remaining, group.VoterSet);
        foreach (var name in VoterCluster.Names("XY").Take((voters.Length / 2) + 1 - remaining.Length))
        {
            Assert.All(group.Cluster.Nodes, static n => Assert.True(n.Core.Status is { IsOnline: false, Leader: null, QuorumStatus.LacksQuorum: true }));
            Assert.False(group.Leader.Commands[group.Cluster.Execute(group.Leader.Name, $"before {name}")].IsSuccess);
            group.Join(name);
        }

        group.AssertWritable();
    }

    [Theory]
    [InlineData("ABCD", "AB", "BCD", "A"), InlineData("ABCD", "AB", "CBD", "AB"), InlineData("ABCD", "B", "BCD", "A"), InlineData("AB", "B", "B", "B")]
    [InlineData("ABCD", "BC", "BC", "C"), InlineData("ABCDE", "AB", "BCDE", "A"), InlineData("ABC", "AB", "BC", "ABC"), InlineData("ABCD", "AB", "B", "ABCD")]
    public void Graceful_stops_leave_a_quorum_of_staying_voters_or_of_disks(string voters, string disks, string stopping, string remaining)
    {
        var group = new VoterCluster(voters, disks: disks);
        GroupMember[] expected = [.. VoterCluster.Names(remaining).Select(name => group[name].Member)];
        group.Stop(stopping);
        Assert.Equal(expected, group["A"].Core.Voters);
    }

    [Theory]
    [InlineData(true), InlineData(false)]
    public void A_standby_with_a_disk_is_reserved_for_a_silent_voter_with_a_disk(bool isAnotherVoterLost)
    {
        var group = new VoterCluster("ABCDE", disks: "EF");
        if (isAnotherVoterLost)
            group.Cluster.Crash("B", departs: true);
        group.Cluster.Cut("A", "E");
        group.Join("F");
        Assert.Equal("ABCDE", group.VoterSet);
        group.Cluster.Crash("E", departs: true);
        group.Cluster.Settle();
        group.Join("G");
        Assert.Equal(isAnotherVoterLost ? "ACDFG" : "ABCDF", group.VoterSet);
    }

    [Fact]
    public void Neither_a_pulse_nor_a_late_response_proves_that_a_voter_is_alive()
    {
        var group = new VoterCluster("AB");
        var (voter, standby) = (group["A"].Member, group["B"].Member);
        var progress = new VoterProgress(TimeSpan.Zero);
        progress.RecordContact(standby, TimeSpan.FromSeconds(1), round: 5);
        progress.RecordContact(voter, TimeSpan.FromSeconds(2), round: 4);
        progress.ExtendContact(voter, TimeSpan.FromSeconds(3));
        Assert.Equal(TimeSpan.FromSeconds(2), progress.GetLastResponseTime(voter));
        Assert.False(progress.HasRespondedSinceStandbyConnected(voter, standby));
        progress.RecordContact(standby, TimeSpan.FromSeconds(4), round: 7);
        progress.RecordContact(voter, TimeSpan.FromSeconds(4), round: 6);
        Assert.True(progress.HasRespondedSinceStandbyConnected(voter, standby));
    }

    [Fact]
    public void Three_voters_of_five_must_all_have_a_write()
    {
        var group = new VoterCluster("ABCDE");
        group.Stop("EDC");
        group.Join("F");
        group.Cluster.Cut("A", "F");
        var call = group.Cluster.Execute("A", "x");
        group.Cluster.DeliverAll();
        Assert.False(group["A"].Commands.ContainsKey(call));
    }

    [Fact]
    public void After_a_recovery_members_with_disks_fill_vacancies_first()
    {
        var group = new VoterCluster("ABC", disks: "AF");
        group.Cluster.Crash("B");
        group.Cluster.Crash("C");
        group.Cluster.Step(group["A"], "recovers", static n => n.Core.Recover(n.Now, n.Effects));
        group.Join("DEF");
        Assert.Equal("ADF", group.VoterSet);
        Assert.Empty(group["A"].Events.OfType<RaftEvent.VoterRemoved>());
    }

    [Fact]
    public void A_rolling_update_writes_no_target_size()
    {
        var group = new VoterCluster("ABC");
        group.Restart("ABC", desired: 3);
        Assert.False(VoterCluster.StoresTargetSize(group.Leader));
    }

    [Fact]
    public void A_voter_without_a_disk_stays_until_a_silent_voter_is_known_to_be_gone()
    {
        var group = new VoterCluster("ABC");
        group.Cluster.Cut("A", "C");
        group.Cluster.Advance("A", TimeSpan.FromMilliseconds(1));
        group.Announce("B");
        group.Cluster.DeliverAll();
        group.Cluster.Advance("B", group["B"].Settings.HeartbeatInterval);
        Assert.Equal(DeparturePhase.Announced, group["B"].Core.Departure);
        group.Cluster.Crash("C");
        group.Depart("B");
        Assert.Equal("A", group.VoterSet);
    }

    [Fact]
    public void The_disk_of_a_voter_that_was_never_met_is_unknown()
    {
        var group = new VoterCluster("ABC", static (name, s) => s with { Name = name }, disks: "ABC");
        group.Stop("C");
        group.Join("D");
        Assert.Equal("; missing: C (with a disk)", VoterRecord.DescribeMissing(group["A"].Core.VoterRecords));
        Assert.EndsWith("(disk unknown)", VoterRecord.DescribeMissing(group["D"].Core.VoterRecords), StringComparison.Ordinal);
    }
}
