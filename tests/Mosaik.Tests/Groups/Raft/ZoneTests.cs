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
        var stage = new RosterStage("ABC", (name, s) => s with { Zone = ZoneOf(name[0]) });
        stage.Join("D", zone: ZoneOf('D'));
        stage.Join("E", zone: ZoneOf('E'));
        Assert.Equal(["x", "y", "z"], stage.VoterSet.Select(ZoneOf).Order(StringComparer.Ordinal));
        Assert.Equal(1UL, stage["A"].Core.Term.Value);
        Assert.True(stage["A"].IsLeader);

        string ZoneOf(char name) => zones[name - 'A'].ToString();
    }

    [Theory]
    [InlineData(true), InlineData(false)]
    public void The_replacement_comes_from_the_zone_with_the_fewest_voters(bool isGraceful)
    {
        var stage = new RosterStage("ABC", static (name, s) => s with { Zone = name });
        stage.Join("D", zone: "A");
        stage.Join("E", zone: "B");
        if (isGraceful)
            stage.Announce("B");
        else
            stage.Cluster.Crash("B", departs: true);
        stage.Cluster.DeliverAll();
        Assert.Equal("ACE", stage.VoterSet);
        Assert.Single(stage["A"].Events.OfType<RaftEvent.VoterRemoved>());
    }

    [Fact]
    public void Two_zones_that_are_as_even_as_possible_are_left_alone()
    {
        var stage = new RosterStage("ABC", static (name, s) => s with { Zone = name == "C" ? "y" : "x" });
        stage.Join("D", zone: "y");
        Assert.Equal(1UL, stage["A"].Core.LogPosition.Index.Value);
    }
}
