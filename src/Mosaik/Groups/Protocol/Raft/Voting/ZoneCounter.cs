namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// Counts the voters in each zone (failure domain). The leader uses the counts to spread the voters evenly, so that a zone outage takes down
/// as few voters as possible (docs/protocol/groups.md#zones). All members without a configured zone count as one zone.
/// </summary>
/// <param name="settings">This node's identity and zone.</param>
/// <param name="bonds">The connections to the other members. Each connection (bond) knows its member's zone.</param>
internal sealed class ZoneCounter(RaftSettings settings, BondTable bonds)
{
    /// <summary>Whether a connected voter or standby (a member that can replace a voter) is in a different zone than this node.</summary>
    public bool HasMultipleZones => bonds.Any(settings.Zone, static (zone, bond) => bond.IsVoterOrStandby && !IsSameZone(bond.Profile.Zone, zone));

    /// <summary>Counts the voters that share a zone with <paramref name="member"/>. Disconnected and leaving voters are ignored.</summary>
    /// <param name="member">This node or a connected member. It is never counted itself.</param>
    /// <param name="voterSet">The voter set, which need not contain the member.</param>
    /// <param name="includesLocalNode">False if this node is leaving, and must therefore be ignored.</param>
    public int CountOtherVotersInZone(GroupMember member, VoterSet voterSet, bool includesLocalNode = true)
    {
        var zone = member == settings.Member ? settings.Zone : bonds.Find(member)?.Profile.Zone;
        var count = 0;
        foreach (var voter in voterSet.Members)
        {
            var isLocalNode = voter == settings.Member;
            var isInZone = isLocalNode
                ? includesLocalNode && IsSameZone(settings.Zone, zone)
                : bonds.Find(voter) is { IsStayingVoterOrStandby: true } bond && IsSameZone(bond.Profile.Zone, zone);
            if (isInZone && voter != member)
                count++;
        }

        return count;
    }

    /// <summary>Measures the most crowded zone: returns the highest <see cref="CountOtherVotersInZone"/> of any voter.</summary>
    public int GetMaxOtherVotersInZone(VoterSet voterSet)
    {
        var max = 0;
        foreach (var member in voterSet.Members)
            max = Math.Max(max, CountOtherVotersInZone(member, voterSet));
        return max;
    }

    private static bool IsSameZone(string? zone, string? other) => string.Equals(zone, other, StringComparison.Ordinal);
}
