using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;

namespace Mosaik.Monitoring.Protocol.Judging;

/// <summary>The pairs of running nodes that do not reach each other: one of them has tried in vain, and the other not with success.</summary>
internal sealed class BrokenWays
{
    private readonly HashSet<(PeerId, PeerId)> _broken;
    private readonly List<PathView> _working;

    public BrokenWays(IReadOnlyList<NodeView> nodes, IReadOnlyList<PathView> paths)
    {
        var running = nodes.Where(static node => node.State != NodeState.Silent).Select(static node => node.Id).ToHashSet();
        _working = [.. paths.Where(static path => path.State != ContactState.Silent)];
        var working = _working.Select(static path => PairOf(path.From, path.To)).ToHashSet();
        Failing = [.. paths.Where(path => path.State == ContactState.Silent && running.Contains(path.To) && !working.Contains(PairOf(path.From, path.To)))];
        _broken = [.. Failing.Select(static path => PairOf(path.From, path.To))];
    }

    /// <summary>The attempts that show it.</summary>
    public IReadOnlyList<PathView> Failing { get; }

    public int Count => _broken.Count;

    public bool Between(PeerId one, PeerId other) => _broken.Contains(PairOf(one, other));

    /// <summary>
    /// The sides into which they divide the nodes that they touch; others reach all. Who reach each other are on one side. Empty where that
    /// puts both ends of a broken way on the same one.
    /// </summary>
    public List<List<PeerId>> Sides()
    {
        var foes = _broken.SelectMany(static pair => new[] { pair, (pair.Item2, pair.Item1) }).ToLookup(static pair => pair.Item1, static pair => pair.Item2);
        var friends = _working.Where(path => foes.Contains(path.From) && foes.Contains(path.To))
            .SelectMany(static path => new[] { (path.From, path.To), (path.To, path.From) }).ToLookup(static pair => pair.Item1, static pair => pair.Item2);
        var sides = new List<HashSet<PeerId>>();

        // Nodes of one side need not have tried each other. Going from foe to foe puts them together all the same.
        var placed = new HashSet<PeerId>();
        foreach (var node in foes.Select(static foe => foe.Key).Order().SelectMany(first => placed.Contains(first) ? [] : Around(first, foes)))
        {
            if (placed.Contains(node))
                continue;
            var circle = Around(node, friends);
            var hostile = circle.SelectMany(member => foes[member]).ToHashSet();
            if (hostile.Overlaps(circle))
                return [];
            if (sides.Find(side => !side.Overlaps(hostile)) is { } joined)
                joined.UnionWith(circle);
            else
                sides.Add([.. circle]);
            placed.UnionWith(circle);
        }

        return sides.ConvertAll(static side => side.Order().ToList());
    }

    private static (PeerId, PeerId) PairOf(PeerId one, PeerId other) => one < other ? (one, other) : (other, one);

    /// <summary>All that can be got to from a node, the nearest first.</summary>
    private static List<PeerId> Around(PeerId first, ILookup<PeerId, PeerId> next)
    {
        List<PeerId> found = [first];
        HashSet<PeerId> known = [first];
        for (var i = 0; i < found.Count; i++)
            found.AddRange([.. next[found[i]].Order().Where(known.Add)]);
        return found;
    }
}
