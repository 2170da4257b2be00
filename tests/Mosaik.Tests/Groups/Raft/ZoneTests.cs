using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>Voters are spread over zones.</summary>
public sealed class ZoneTests
{
    public static TheoryData<string> StartOrders => new(
        from i in Enumerable.Range(0, 243)
        let zones = string.Concat(Enumerable.Range(0, 5).Select(place => "xyz"[i / (int)Math.Pow(3, place) % 3]))
        where zones[0] == 'x' && zones.Distinct().Count() == 3
        select zones);

    [Theory, MemberData(nameof(StartOrders))]
    public void Five_members_in_three_zones_end_with_one_voter_in_each(string zones)
    {
        var group = new VoterCluster("ABC", (name, s) => s with { Zone = ZoneOf(name[0]) });
        group.Join("D", zone: ZoneOf('D'));
        group.Join("E", zone: ZoneOf('E'));
        Assert.Equal(["x", "y", "z"], group.VoterSet.Select(ZoneOf).Order(StringComparer.Ordinal));
        Assert.Equal(1UL, group["A"].Core.Term.Value);
        Assert.True(group["A"].IsLeader);

        string ZoneOf(char name) => zones[name - 'A'].ToString();
    }

    [Theory]
    [InlineData(true), InlineData(false)]
    public void The_replacement_comes_from_the_zone_with_the_fewest_voters(bool isGraceful)
    {
        var group = new VoterCluster("ABC", static (name, s) => s with { Zone = name });
        group.Join("D", zone: "A");
        group.Join("E", zone: "B");
        if (isGraceful)
            group.Announce("B");
        else
            group.Cluster.Crash("B", departs: true);
        group.Cluster.DeliverAll();
        Assert.Equal("ACE", group.VoterSet);
        Assert.Single(group["A"].Events.OfType<RaftEvent.VoterRemoved>());
    }

    [Fact]
    public void Two_zones_that_are_as_even_as_possible_are_left_alone()
    {
        var group = new VoterCluster("ABC", static (name, s) => s with { Zone = name == "C" ? "y" : "x" });
        group.Join("D", zone: "y");
        Assert.Equal(1UL, group["A"].Core.LogPosition.Index.Value);
    }
}
