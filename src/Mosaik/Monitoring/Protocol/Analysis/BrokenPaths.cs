using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Analysis;

/// <summary>
/// The pairs of running nodes that cannot reach each other. A path is broken if a probe fails in one direction and no probe succeeds in the
/// opposite direction.
/// </summary>
internal sealed class BrokenPaths
{
    private readonly HashSet<(PeerId, PeerId)> _brokenPairs;
    private readonly List<PathView> _workingPaths;

    public BrokenPaths(IReadOnlyList<NodeView> nodes, IReadOnlyList<PathView> paths)
    {
        var runningIds = nodes.Where(static node => node.State != NodeState.Unresponsive).Select(static node => node.Id).ToHashSet();
        _workingPaths = [.. paths.Where(static path => path.State != PeerProbeState.Unresponsive)];
        var workingPairs = _workingPaths.Select(static path => CreateOrderedPair(path.From, path.To)).ToHashSet();
        var failuresToRunningNodes = paths.Where(path => path.State == PeerProbeState.Unresponsive && runningIds.Contains(path.To));
        FailingProbes = [.. failuresToRunningNodes.Where(path => !workingPairs.Contains(CreateOrderedPair(path.From, path.To)))];
        _brokenPairs = [.. FailingProbes.Select(static path => CreateOrderedPair(path.From, path.To))];
    }

    public IReadOnlyList<PathView> FailingProbes { get; }

    public int Count => _brokenPairs.Count;

    public bool IsBrokenBetween(PeerId first, PeerId second) => _brokenPairs.Contains(CreateOrderedPair(first, second));

    /// <summary>
    /// Groups the affected nodes into the sides of a network partition. Nodes that can reach each other are on the same side. Returns an
    /// empty list if the failures do not form a clean partition, because both ends of a broken path would be on the same side.
    /// </summary>
    public List<List<PeerId>> FindPartitionSides()
    {
        var unreachablePeers = ToNeighbors(_brokenPairs);
        var pathsAmongAffectedNodes = _workingPaths.Where(path => unreachablePeers.Contains(path.From) && unreachablePeers.Contains(path.To));
        var reachablePeers = ToNeighbors(pathsAmongAffectedNodes.Select(static path => (path.From, path.To)));
        var sides = new List<HashSet<PeerId>>();

        // Two nodes on the same side may never have probed each other. To group them anyway, visit the nodes breadth-first along the broken
        // paths, and add each node to the first side to which it has no broken path.
        var assignedNodes = new HashSet<PeerId>();
        var affectedNodes = unreachablePeers.Select(static entry => entry.Key).Order();
        var startNodes = affectedNodes.Where(id => !assignedNodes.Contains(id)); // evaluated lazily, so it skips nodes that the loop assigns
        foreach (var node in startNodes.SelectMany(start => TraverseBreadthFirst(start, unreachablePeers)))
        {
            if (assignedNodes.Contains(node))
                continue;
            var component = TraverseBreadthFirst(node, reachablePeers);
            var oppositeNodes = component.SelectMany(member => unreachablePeers[member]).ToHashSet();
            if (oppositeNodes.Overlaps(component))
                return [];
            if (sides.Find(side => !side.Overlaps(oppositeNodes)) is { } matchingSide)
                matchingSide.UnionWith(component);
            else
                sides.Add([.. component]);
            assignedNodes.UnionWith(component);
        }

        return sides.ConvertAll(static side => side.Order().ToList());
    }

    private static ILookup<PeerId, PeerId> ToNeighbors(IEnumerable<(PeerId From, PeerId To)> undirectedEdges) => undirectedEdges
        .SelectMany(static edge => new[] { edge, (From: edge.To, To: edge.From) })
        .ToLookup(static edge => edge.From, static edge => edge.To);

    private static (PeerId, PeerId) CreateOrderedPair(PeerId first, PeerId second) => first < second ? (first, second) : (second, first);

    /// <summary>Returns all nodes that are reachable from <paramref name="first"/>, nearest first.</summary>
    private static List<PeerId> TraverseBreadthFirst(PeerId first, ILookup<PeerId, PeerId> neighbors)
    {
        List<PeerId> result = [first];
        HashSet<PeerId> visitedNodes = [first];
        for (var i = 0; i < result.Count; i++)
            result.AddRange([.. neighbors[result[i]].Order().Where(visitedNodes.Add)]);
        return result;
    }
}
