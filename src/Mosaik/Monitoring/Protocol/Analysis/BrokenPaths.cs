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
    private readonly HashSet<(PeerId, PeerId)> _broken;
    private readonly List<PathView> _working;

    public BrokenPaths(IReadOnlyList<NodeView> nodes, IReadOnlyList<PathView> paths)
    {
        var running = nodes.Where(static node => node.State != NodeState.Unresponsive).Select(static node => node.Id).ToHashSet();
        _working = [.. paths.Where(static path => path.State != PeerProbeState.Unresponsive)];
        var working = _working.Select(static path => PairOf(path.From, path.To)).ToHashSet();
        Failing = [.. paths.Where(path => path.State == PeerProbeState.Unresponsive && running.Contains(path.To) && !working.Contains(PairOf(path.From, path.To)))];
        _broken = [.. Failing.Select(static path => PairOf(path.From, path.To))];
    }

    public IReadOnlyList<PathView> Failing { get; }

    public int Count => _broken.Count;

    public bool Between(PeerId one, PeerId other) => _broken.Contains(PairOf(one, other));

    /// <summary>
    /// Groups the affected nodes into the sides of a network partition. Nodes that can reach each other are on the same side. Returns an
    /// empty list if the failures do not form a clean partition, because both ends of a broken path would be on the same side.
    /// </summary>
    public List<List<PeerId>> Sides()
    {
        var unreachable = _broken.SelectMany(static pair => new[] { pair, (pair.Item2, pair.Item1) }).ToLookup(static pair => pair.Item1, static pair => pair.Item2);
        var reachable = _working.Where(path => unreachable.Contains(path.From) && unreachable.Contains(path.To))
            .SelectMany(static path => new[] { (path.From, path.To), (path.To, path.From) }).ToLookup(static pair => pair.Item1, static pair => pair.Item2);
        var sides = new List<HashSet<PeerId>>();

        // Two nodes on the same side may never have probed each other. To group them anyway, visit the nodes breadth-first along the broken
        // paths, and add each node to the first side to which it has no broken path.
        var placed = new HashSet<PeerId>();
        foreach (var node in unreachable.Select(static entry => entry.Key).Order().SelectMany(first => placed.Contains(first) ? [] : BreadthFirst(first, unreachable)))
        {
            if (placed.Contains(node))
                continue;
            var component = BreadthFirst(node, reachable);
            var opposite = component.SelectMany(member => unreachable[member]).ToHashSet();
            if (opposite.Overlaps(component))
                return [];
            if (sides.Find(side => !side.Overlaps(opposite)) is { } joined)
                joined.UnionWith(component);
            else
                sides.Add([.. component]);
            placed.UnionWith(component);
        }

        return sides.ConvertAll(static side => side.Order().ToList());
    }

    private static (PeerId, PeerId) PairOf(PeerId one, PeerId other) => one < other ? (one, other) : (other, one);

    /// <summary>Returns all nodes that are reachable from <paramref name="first"/>, nearest first.</summary>
    private static List<PeerId> BreadthFirst(PeerId first, ILookup<PeerId, PeerId> next)
    {
        List<PeerId> found = [first];
        HashSet<PeerId> known = [first];
        for (var i = 0; i < found.Count; i++)
            found.AddRange([.. next[found[i]].Order().Where(known.Add)]);
        return found;
    }
}
