using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Analysis;

// Health rules for voters that share a failure domain. Only configured zones can degrade the health; the other findings are notices.
internal sealed partial class HealthAnalyzer
{
    /// <summary>
    /// The minimum number of zones needed to survive the loss of any zone. With fewer zones, no placement of the voters achieves that.
    /// </summary>
    private const int MinZonesForRedundancy = 3;

    private void FindQuorumsInOneZone()
    {
        var zoneCount = RunningNodes.Select(node => _nodes[node].Zone).OfType<string>().Distinct(StringComparer.Ordinal).Count();
        var singleZoneQuorums =
            from @group in UnexplainedGroups
            where @group.Voters.Count > 1
            from zone in @group.Voters.GroupBy(voter => _nodes.GetValueOrDefault(voter)?.Zone, StringComparer.Ordinal)
            where zone.Key is not null && zone.Count() >= @group.Quorum
            select (Zone: zone.Key, Group: @group, Voters: zone.ToList());
        foreach (var zone in singleZoneQuorums.ToLookup(static entry => entry.Zone, StringComparer.Ordinal))
        {
            var groups = zone.Select(static entry => entry.Group).ToList();
            var (_, example, voters) = zone.MinBy(static entry => entry.Group.Name, Phrases.NaturalOrder);
            var level = zoneCount >= MinZonesForRedundancy ? Level.Degraded : Level.Healthy; // Healthy makes the problem a mere notice
            _problems.Add(new Problem(
                level,
                $"Zone {zone.Key} holds a quorum of the voters of {FormatNames(groups)}.",
                $"{voters.Count} of the {example.Voters.Count} voters of '{example.Name}' run in {zone.Key}: {FormatNames(voters)}.",
                $"If zone {zone.Key} fails, {FormatGroupSentence(groups, "cannot accept writes.", "cannot accept writes.")}",
                zoneCount >= MinZonesForRedundancy
                    ? "Run a member of the group in at least three zones, and check Mosaik:Zone on each. The leader then spreads the voters."
                    : $"The nodes run in {Phrases.FormatCount(zoneCount, "zone")}. "
                        + "To survive the loss of a zone, run replicas in at least three and set Mosaik:Zone on each.")
            { Subjects = ToSubjects(groups, level) });
        }
    }

    private void FindQuorumsOnOneHost()
    {
        // A group that runs entirely on one machine without a Host setting is a developer's, and needs no advice.
        var singleHostQuorums =
            from @group in UnexplainedGroups
            let hosts = @group.Members.Select(member => _nodes.GetValueOrDefault(member.Node)?.Host).OfType<NodeHost>().Distinct().ToList()
            where @group.Voters.Count > 1 && hosts is not [{ IsConfigured: false }]
            from host in @group.Voters.GroupBy(voter => _nodes.GetValueOrDefault(voter)?.Host?.Name, StringComparer.Ordinal)
            where host.Key is not null && host.Count() >= @group.Quorum
            select (Host: host.Key, Group: @group, Voters: host.ToList());
        foreach (var host in singleHostQuorums.ToLookup(static entry => entry.Host, StringComparer.Ordinal))
        {
            var groups = host.Select(static entry => entry.Group).ToList();
            var (_, example, voters) = host.MinBy(static entry => entry.Group.Name, Phrases.NaturalOrder);
            _problems.Add(new Problem(
                Level.Healthy,
                $"Host {host.Key} holds a quorum of the voters of {FormatNames(groups)}.",
                $"{voters.Count} of the {example.Voters.Count} voters of '{example.Name}' run on {host.Key}: {FormatNames(voters)}.",
                $"If host {host.Key} fails, {FormatGroupSentence(groups, "cannot accept writes.", "cannot accept writes.")}",
                "Run members of the group on at least three hosts. The leader then spreads the voters."));
        }
    }

    // Only a group with more members than voters has a choice of voters, which it may get wrong without zones.
    private void FindUnknownZones()
    {
        var groups = UnexplainedGroups
            .Where(group => group.TargetVoterCount > 1 && group.Voters.Count > 0 && group.Members.Count(member => IsUp(member.Node)) > group.TargetVoterCount)
            .Where(group => group.Voters.Any(LacksZone)).ToList();
        if (groups.Count == 0)
            return;
        var nodes = groups.SelectMany(static group => group.Members).Select(static member => member.Node).Where(LacksZone);
        _problems.Add(new Problem(
            Level.Healthy,
            $"The zones of the voters of {FormatNames(groups)} are unknown.",
            $"Mosaik:Zone is not set on {FormatNames(nodes)}, and there are more members than voters.",
            "A quorum of the voters may run in one zone, whose failure would stop writes although other members have the data.",
            "Set Mosaik:Zone to the availability zone or rack of each replica. If there is only one zone, set the same value on all."));

        bool LacksZone(PeerId node) => _nodes.GetValueOrDefault(node) is { Configuration: not null, Zone: null };
    }
}
