namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// Majority: how the voters are spread over failure domains (docs/protocol/groups.md#zones). Members without a zone share one.
/// </summary>
internal sealed class Zones(RaftSettings settings, BondTable bonds)
{
    /// <summary>Whether the bonded voters and this node are in more than one zone.</summary>
    public bool AreSeveral
    {
        get
        {
            foreach (var bond in bonds)
            {
                if (bond.IsVoter && !IsSame(bond.Profile.Zone, settings.Zone))
                    return true;
            }

            return false;
        }
    }

    /// <summary>How many other members of a roster are present in the zone of a member, and are not leaving.</summary>
    /// <param name="member">This node or a bonded member.</param>
    /// <param name="roster">The roster, which need not contain the member.</param>
    /// <param name="countsSelf">False if this node is leaving.</param>
    public int VotersBeside(GroupMember member, VoterSet roster, bool countsSelf = true)
    {
        var zone = member == settings.Member ? settings.Zone : bonds.Find(member)?.Profile.Zone;
        var count = 0;
        foreach (var other in roster.Members)
        {
            var isBeside = other == settings.Member
                ? countsSelf && IsSame(settings.Zone, zone)
                : bonds.Find(other) is { IsStayingVoter: true } bond && IsSame(bond.Profile.Zone, zone);
            count += isBeside && other != member ? 1 : 0;
        }

        return count;
    }

    /// <summary>The greatest <see cref="VotersBeside"/> among the members of a roster.</summary>
    public int MostBeside(VoterSet roster)
    {
        var most = 0;
        foreach (var member in roster.Members)
            most = Math.Max(most, VotersBeside(member, roster));
        return most;
    }

    private static bool IsSame(string? one, string? other) => string.Equals(one, other, StringComparison.Ordinal);
}
