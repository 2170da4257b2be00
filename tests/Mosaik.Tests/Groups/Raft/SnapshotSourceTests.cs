using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Groups.Raft;

public sealed class SnapshotSourceTests
{
    /// <summary>Each member is written as its zone and its round trip in milliseconds. Member 0 leads, and the new member is in zone a.</summary>
    [Theory]
    [InlineData("a1 a1 b2 a1", "1 3"), InlineData("a1 b2 c2", "1 2"), InlineData("a1 b70 c140", "0"), InlineData("b70 -70 -1 -30", "2"), InlineData("b70", "0")]
    public void The_sources_are_all_near_followers(string members, string expected)
    {
        var bonds = members.Split(' ').Select(static (member, number) => CreateBond(number, member)).ToList();
        var random = new SimulationRandom(1);
        var chosen = Enumerable.Range(0, 50).Select(_ => SnapshotSources.Choose([.. bonds], bonds[0].Peer, "a", random));
        Assert.Equal(expected, string.Join(' ', chosen.Select(peer => bonds.FindIndex(bond => bond.Peer == peer)).Distinct().Order()));
    }

    private static BondView CreateBond(int number, string member) =>
        new(number, new GroupMember(SecretKey.FromText($"member {number}").PeerId, default), supportsExtensions: true, isVoter: true)
        {
            Profile = new(DesiredVoters: null, Zone: member[0] == '-' ? null : member[..1]),
            InitialRoundTrip = TimeSpan.FromMilliseconds(int.Parse(member[1..], System.Globalization.CultureInfo.InvariantCulture)),
        };
}
