using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>The voter count of a running group follows the settings of its members.</summary>
public sealed class ResizeTests
{
    [Fact]
    public void A_group_goes_from_one_voter_to_three_to_five_and_back_to_three()
    {
        var group = new VoterCluster("A");
        group.AssertWritable();
        group.Join("BC", desired: 3);
        AssertSize(group, 3);
        group.Join("DE", desired: 5);
        AssertSize(group, 3);
        group.Restart("A", desired: 5);
        AssertSize(group, 5);
        group.Restart("BC", desired: 5);
        group.Restart("ABCD", desired: 3);
        AssertSize(group, 5);
        group.Restart("E", desired: 3);
        AssertSize(group, 3);
    }

    [Theory]
    [InlineData(1), InlineData(4)]
    public void One_member_with_another_count_changes_nothing(int wrong)
    {
        var group = new VoterCluster("ABC", (name, s) => name == "A" ? s with { DesiredVoters = wrong } : s);
        group.Join("D");
        AssertSize(group, 3);

        // An isolated leader sees only its own setting, and must not act on it.
        group.Cluster.Isolate("A");
        Assert.False(VoterCluster.StoresTargetSize(group["A"]));
    }

    [Fact]
    public void A_group_grows_only_when_it_can_reach_the_new_count()
    {
        var group = new VoterCluster("ABC", static (_, s) => s with { DesiredVoters = 5 });
        group.Join("D", desired: 5);
        AssertSize(group, 3);
        group.Join("E", desired: 5);
        AssertSize(group, 5);
    }

    [Fact]
    public void Absent_voters_are_removed_first_and_at_once()
    {
        var group = new VoterCluster("ABCDE", static (name, s) => name is "B" or "C" ? s : s with { DesiredVoters = 3 });
        group.Cluster.Crash("B");
        group.Cluster.Crash("C");
        group.Cluster.DeliverAll();
        Assert.Equal("ADE", group.VoterSet);
        AssertSize(group, 3);
    }

    [Fact]
    public void Entries_of_a_resized_group_carry_the_size_and_change_one_thing_at_a_time()
    {
        var group = new VoterCluster("ABC");
        GroupMember[] members = [.. group.Leader.Core.Voters];
        var resize = new ConfigEntry(ConfigChangeKind.Resize, members[0], new VoterSet(members, 2));
        var bytes = resize.Encode().ToArray();
        Assert.Equal([4, 2, 4], bytes[..3]);
        Assert.True(ConfigEntry.TryRead(bytes, 3, out var read));
        Assert.Equal((ConfigChangeKind.Resize, 2), (read!.Change, read.VoterSet.TargetSize));
        Assert.True(resize.IsValidTransitionFrom(new VoterSet(members)));
        Assert.False(resize.IsValidTransitionFrom(new VoterSet(members[1..])));
        Assert.False(new ConfigEntry(ConfigChangeKind.Remove, members[0], new VoterSet(members[1..], 2)).IsValidTransitionFrom(new VoterSet(members)));
        Assert.All(Enumerable.Range(0, bytes.Length), length => Assert.False(ConfigEntry.IsWellFormed(bytes.AsSpan(0, length), 3)));
        foreach (var (at, value) in (ReadOnlySpan<(int, byte)>)[(2, 0), (2, 5), (3 + GroupMember.Length, 0)])
            Assert.False(ConfigEntry.IsWellFormed([.. bytes[..at], value, .. bytes[(at + 1)..]], 3));
    }

    private static void AssertSize(VoterCluster group, int size)
    {
        Assert.All(group.Cluster.Nodes, node =>
        {
            var status = node.Core.Status;
            Assert.Equal((size, size, true, true), (status.TargetVoterCount, status.Voters.Count, status.IsVoterSetComplete, status.IsSettled));
        });
        group.AssertWritable();
    }
}
