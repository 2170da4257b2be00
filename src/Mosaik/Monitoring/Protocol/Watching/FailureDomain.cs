using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Watching;

/// <summary>A zone or a host, with the votes that its failure would remove.</summary>
/// <param name="Kind">"zone" or "host".</param>
/// <param name="Name">The name of the zone or host.</param>
/// <param name="Voters">Its nodes that vote in any group.</param>
/// <param name="Groups">The groups with voters there, starting with those that would have no quorum without those voters.</param>
internal sealed record FailureDomain(string Kind, string Name, IReadOnlyList<PeerId> Voters, IReadOnlyList<(GroupView Group, int Votes, bool IsNeeded)> Groups)
{
    /// <summary>Lists the zones and hosts that have voters. A voter that is down or unknown does not count toward the remaining quorum.</summary>
    public static IEnumerable<FailureDomain> List(NetworkOverview overview)
    {
        var running = overview.Nodes.Where(static node => node.State != NodeState.Unresponsive).Select(static node => node.Id).ToHashSet();
        var voters = overview.Groups.SelectMany(static group => group.Voters).ToHashSet();
        return
            from node in overview.Nodes
            where voters.Contains(node.Id)
            from place in new (string Kind, string? Name)[] { ("zone", node.Zone), ("host", node.Host?.Name) }
            where place.Name is not null
            group node.Id by place into domain
            select new FailureDomain(domain.Key.Kind, domain.Key.Name ?? "", [.. domain], ListGroups([.. domain]));

        List<(GroupView, int, bool)> ListGroups(HashSet<PeerId> nodes) =>
        [
            .. overview.Groups
                .Select(group => (Group: group, Votes: group.Voters.Count(nodes.Contains), IsNeeded: group.Voters.Except(nodes).Count(running.Contains) < group.Quorum))
                .Where(static entry => entry.Votes > 0).OrderByDescending(static entry => entry.IsNeeded).ThenBy(static entry => entry.Group.Name, Phrases.NaturalOrder),
        ];
    }
}
