using Mosaik.Monitoring.Protocol.Watching;

namespace Mosaik.Monitoring.Protocol.Analysis;

/// <summary>Says whether the groups keep their quorums if one host or one zone fails (docs/reference/status.md#fault-tolerance).</summary>
internal static class FaultTolerance
{
    /// <summary>Returns one line about hosts and one about zones, or nothing unless there are groups with voters and all have a quorum.</summary>
    public static IEnumerable<string> Describe(NetworkOverview overview)
    {
        var groups = overview.Groups.Where(static group => group.Quorum > 0).ToList();
        if (groups.Count == 0 || groups.Exists(static group => group.PresentVoterCount < group.Quorum))
            yield break;
        var runningNodes = overview.Nodes.Where(static node => node.State != NodeState.Unresponsive).ToDictionary(static node => node.Id);
        var voters = (
            from @group in groups
            from voter in @group.Voters
            where runningNodes.ContainsKey(voter) && !@group.AbsentVoters.Any(absent => absent.Peer == voter)
            select (Group: @group, Node: runningNodes[voter])).ToList();
        var unseenVoters = groups.ExceptBy(voters.Select(static voter => voter.Group.Id), static group => group.Id)
            .Select(static group => $"the voters of '{group.Name}'").ToList();
        var isGuessed = voters.Exists(static voter => voter.Node.Host is { IsConfigured: false });
        yield return Phrases.JoinSentences(
            Describe("host", "Mosaik:Host", static node => node.Host?.Name, voters, unseenVoters),
            isGuessed ? "Hosts are identified by their machine names, so set Mosaik:Host in containers." : "");
        yield return Describe("zone", "Mosaik:Zone", static node => node.Zone, voters, unseenVoters);
    }

    private static string Describe(
        string noun, string setting, Func<NodeView, string?> getDomain, List<(GroupView Group, NodeView Node)> voters, List<string> unseenVoters)
    {
        var risks = (
            from groupVoters in voters.GroupBy(static voter => voter.Group.Id)
            let view = groupVoters.First().Group
            from domain in groupVoters.GroupBy(voter => getDomain(voter.Node), StringComparer.Ordinal)
            where domain.Key is not null && Math.Min(groupVoters.Count(), view.PresentVoterCount) - domain.Count() < view.Quorum
            select (Domain: domain.Key, Group: view.Name)).ToList();
        var domains = risks.Select(static risk => risk.Domain).Distinct(StringComparer.Ordinal).ToList();
        var unknownNodes = voters.Where(voter => getDomain(voter.Node) is null).Select(static voter => voter.Node.Name).Concat(unseenVoters).ToList();
        if (risks.Count == 0 && unknownNodes.Count == 0)
            return $"Every group keeps its quorum if any one {noun} fails.";
        return Phrases.JoinSentences(
            risks.Count == 0 ? "" : $"The failure of {Phrases.Pluralize(domains.Count, noun, $"any of the {noun}s")} {Phrases.FormatList(domains)} "
                + $"would cost a quorum, which affects {Phrases.FormatQuotedList(risks.Select(static risk => risk.Group))}.",
            unknownNodes.Count == 0 ? "" : $"The {noun} is unknown for {Phrases.FormatList(unknownNodes)}, "
                + $"so the failure of one {noun} may cost a quorum. Set {setting} on each replica.");
    }
}
