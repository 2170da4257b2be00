using System.Globalization;
using Mosaik.Discovery.Gossip;
using Mosaik.Discovery.Gossip.Driver;
using Mosaik.Discovery.Gossip.Protocol;

namespace Mosaik.Simulation.Discovery;

// Checks of the gossip views after the network has settled.
internal sealed partial class DiscoveryWorld
{
    // A one-sided neighbor relation is corrected once per shuffle. Two shuffles cover every order of events.
    private static readonly TimeSpan TwoShuffles = (2 * new GossipOptions().ShuffleInterval) + OneChangeBound;

    private async Task CheckViewsAsync()
    {
        foreach (var node in Live)
            CheckSets(node, TopicOf(node));
        var first = OneSided();
        if (first.Count > 0)
        {
            await DelayAsync(TwoShuffles).ConfigureAwait(false);
            foreach ((var node, var other) in first.Intersect(OneSided()).Take(1))
                _facts.Fail("GO-3", $"n{node.Index} takes n{other.Index} for its neighbor, which does not, for {TwoShuffles.TotalSeconds} s; {_plan}");
        }

        CheckConnections();
    }

    private void CheckSets(SimulatedNode node, TopicCore topic)
    {
        var views = topic.Membership;
        var tree = topic.Broadcasts;
        var limits = new GossipOptions();
        var problem = views.ActiveView.Count > limits.ActiveViewCapacity ? $"{views.ActiveView.Count} neighbors"
            : views.PassiveView.Count > limits.PassiveViewCapacity ? $"{views.PassiveView.Count} peers in reserve"
            : views.ActiveView.Intersect(views.PassiveView).Any() ? "a neighbor in reserve"
            : views.ActiveView.Concat(views.PassiveView).Contains(node.Id) ? "itself in a view"
            : tree.EagerPeers.Intersect(tree.LazyPeers).Any() ? "a neighbor that is eager and lazy"
            : !tree.EagerPeers.Concat(tree.LazyPeers).ToHashSet().SetEquals(views.ActiveView) ? "other peers in its tree than in its view"
            : tree.RecentIdCount > PlumTreeCore.MaxRecentIds || tree.MissingPayloadCount > PlumTreeCore.MaxMissingPayloads ? "tables of gossip above their bounds"
            : null;
        if (problem is not null)
            _facts.Fail("GO-2", $"n{node.Index} has {problem}; {_plan}");
    }

    /// <summary>
    /// Checks that the broadcast tree was pruned: some redundant links must be lazy and carry only announcements. Their number depends on
    /// latencies and senders.
    /// </summary>
    private void CheckTree()
    {
        var nodes = Live.Count();
        var links = Live.Sum(node => TopicOf(node).Membership.ActiveView.Count) / 2;
        if (links >= nodes + MinRedundantLinks && Live.All(node => TopicOf(node).Broadcasts.LazyPeers.Count == 0))
            _facts.Fail("RE-3", $"payloads take every one of the {links} links of {nodes} nodes; {_plan}");
    }

    // With fewer redundant links than this, all links may briefly be eager.
    private const int MinRedundantLinks = 4;

    /// <summary>Checks that only neighbors stay connected: one connection per pair, or two if both sides dialed.</summary>
    private void CheckConnections()
    {
        var ends = _transports.OpenConnections;
        var bound = Live.Sum(node => (2 * TopicOf(node).Membership.ActiveView.Count) + ExtraConnectionsPerNode);
        if (ends > bound)
        {
            _facts.Fail("RE-1", string.Create(
                CultureInfo.InvariantCulture, $"{ends} ends of connections are open at rest, at most {bound} expected; {_plan}"));
        }
    }

    private const int ExtraConnectionsPerNode = 3;

    private TopicCore TopicOf(SimulatedNode node) =>
        ((GossipDriver)node.Process!.Discovery.Driver.Gossip!).FindTopic(TopicId.FromNetworkId(_network))!; // all nodes have converged

    private List<(SimulatedNode Node, SimulatedNode Other)> OneSided() =>
    [
        .. from node in Live
           from neighbor in node.Process!.Discovery.Driver.Neighbors // all nodes have converged
           let other = _nodes[_facts.IndexOf(neighbor)]
           where other.Process is not { } process || !process.Discovery.Driver.Neighbors.Contains(node.Id)
           select (node, other),
    ];
}
