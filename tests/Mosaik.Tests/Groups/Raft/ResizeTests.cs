using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>The voter count of a running group follows the settings of its members.</summary>
public sealed class ResizeTests
{
    [Fact]
    public void A_group_goes_from_one_voter_to_three_to_five_and_back_to_three()
    {
        var stage = new RosterStage("A");
        stage.AssertWritable();
        stage.Join("BC", desired: 3);
        AssertSize(stage, 3);
        stage.Join("DE", desired: 5);
        AssertSize(stage, 3);
        stage.Restart("A", desired: 5);
        AssertSize(stage, 5);
        stage.Restart("BC", desired: 5);
        stage.Restart("ABCD", desired: 3);
        AssertSize(stage, 5);
        stage.Restart("E", desired: 3);
        AssertSize(stage, 3);
    }

    [Theory]
    [InlineData(1), InlineData(4)]
    public void One_member_with_another_count_changes_nothing(int wrong)
    {
        var stage = new RosterStage("ABC", (name, s) => name == "A" ? s with { DesiredVoters = wrong } : s);
        stage.Join("D");
        AssertSize(stage, 3);

        // An isolated leader sees only its own setting, and must not act on it.
        stage.Cluster.Isolate("A");
        Assert.False(stage["A"].Core.IsResized);
    }

    [Fact]
    public void A_group_grows_only_when_it_can_reach_the_new_count()
    {
        var stage = new RosterStage("ABC", static (_, s) => s with { DesiredVoters = 5 });
        stage.Join("D", desired: 5);
        AssertSize(stage, 3);
        stage.Join("E", desired: 5);
        AssertSize(stage, 5);
    }

    [Fact]
    public void A_member_of_an_earlier_version_prevents_the_change()
    {
        var stage = new RosterStage("ABC", static (_, s) => s with { DesiredVoters = 5 }, outdated: "D");
        stage.Join("DEF", desired: 5);
        AssertSize(stage, 3);
        stage.Cluster.Crash("D");
        stage.Cluster.Settle();
        AssertSize(stage, 5);
    }

    [Fact]
    public void Absent_voters_are_removed_first_and_at_once()
    {
        var stage = new RosterStage("ABCDE", static (name, s) => name is "B" or "C" ? s : s with { DesiredVoters = 3 });
        stage.Cluster.Crash("B");
        stage.Cluster.Crash("C");
        stage.Cluster.DeliverAll();
        Assert.Equal("ADE", stage.VoterSet);
        AssertSize(stage, 3);
    }

    [Fact]
    public void Entries_of_a_resized_group_carry_the_size_and_change_one_thing_at_a_time()
    {
        var stage = new RosterStage("ABC");
        GroupMember[] members = [.. stage.Leader.Core.Voters];
        var resize = new ConfigEntry(ConfigChangeKind.Resize, members[0], new VoterSet(members, 2));
        var bytes = resize.Encode().ToArray();
        Assert.Equal([4, 2, 4], bytes[..3]);
        Assert.True(ConfigEntry.TryRead(bytes, 3, out var read));
        Assert.Equal((ConfigChangeKind.Resize, 2), (read!.Change, read.VoterSet.TargetSize));
        Assert.True(resize.Follows(new VoterSet(members)));
        Assert.False(resize.Follows(new VoterSet(members[1..])));
        Assert.False(new ConfigEntry(ConfigChangeKind.Remove, members[0], new VoterSet(members[1..], 2)).Follows(new VoterSet(members)));
        Assert.All(Enumerable.Range(0, bytes.Length), length => Assert.False(ConfigEntry.IsWellFormed(bytes.AsSpan(0, length), 3)));
        foreach (var (at, value) in (ReadOnlySpan<(int, byte)>)[(2, 0), (2, 5), (3 + GroupMember.Length, 0)])
            Assert.False(ConfigEntry.IsWellFormed([.. bytes[..at], value, .. bytes[(at + 1)..]], 3));
    }

    private static void AssertSize(RosterStage stage, int size)
    {
        Assert.All(stage.Cluster.Nodes, node =>
        {
            var status = node.Core.Status;
            Assert.Equal((size, size, true, true), (status.TargetVoters, status.Voters.Count, status.IsVoterSetComplete, status.IsSettled));
        });
        stage.AssertWritable();
    }
}
