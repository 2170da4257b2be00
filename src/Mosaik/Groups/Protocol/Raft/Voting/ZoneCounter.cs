namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// Counts the voters in each zone (failure domain) in Majority mode (docs/protocol/groups.md#zones). All members without a configured zone
/// count as one zone.
/// </summary>
internal sealed class ZoneCounter(RaftSettings settings, BondTable bonds)
{
    /// <summary>Whether this node and the connected members that can vote span more than one zone.</summary>
    public bool HasMultipleZones => bonds.Any(settings.Zone, static (zone, bond) => bond.IsVoterOrStandby && !IsSameZone(bond.Profile.Zone, zone));

    /// <summary>The number of other voters in a member's zone that are present and not leaving.</summary>
    /// <param name="member">This node or a connected member.</param>
    /// <param name="voterSet">The voter set, which need not contain the member.</param>
    /// <param name="countsSelf">Whether to count this node. Pass false if it is leaving.</param>
    public int CountOtherVotersInZone(GroupMember member, VoterSet voterSet, bool countsSelf = true)
    {
        var zone = member == settings.Member ? settings.Zone : bonds.Find(member)?.Profile.Zone;
        var count = 0;
        foreach (var other in voterSet.Members)
        {
            var isInZone = other == settings.Member
                ? countsSelf && IsSameZone(settings.Zone, zone)
                : bonds.Find(other) is { IsStayingVoterOrStandby: true } bond && IsSameZone(bond.Profile.Zone, zone);
            count += isInZone && other != member ? 1 : 0;
        }

        return count;
    }

    /// <summary>The highest <see cref="CountOtherVotersInZone"/> among the members of a voter set.</summary>
    public int GetMaxOtherVotersInZone(VoterSet voterSet)
    {
        var max = 0;
        foreach (var member in voterSet.Members)
            max = Math.Max(max, CountOtherVotersInZone(member, voterSet));
        return max;
    }

    private static bool IsSameZone(string? zone, string? other) => string.Equals(zone, other, StringComparison.Ordinal);
}
