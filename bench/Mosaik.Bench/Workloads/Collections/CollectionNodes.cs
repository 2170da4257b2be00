using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;

namespace Mosaik.Bench.Workloads.Collections;

/// <summary>The member processes of one replicated map. The first is the leader and performs the writes.</summary>
internal sealed class CollectionNodes : IAsyncDisposable
{
    private readonly List<NodeProcess> _nodes = [];

    public NodeProcess Leader => _nodes[0];

    public NodeProcess Last => _nodes[^1];

    /// <summary>Starts the members one at a time, so that the first becomes the leader.</summary>
    public static async Task<CollectionNodes> StartAsync(int members, int entries, bool hasLateJoiner)
    {
        var started = new CollectionNodes();
        var addresses = ClusterSide.FreeAddresses(members + (hasLateJoiner ? 1 : 0));
        for (var i = 0; i < addresses.Length; i++)
        {
            var node = NodeProcess.Launch(i < members ? "collection-member" : "collection-late", core: null);
            started._nodes.Add(node);
            await node.StartAsync(new NodeStart(addresses[i], string.Join(' ', addresses), i == 0 ? entries : 0, 0));
        }

        return started;
    }

    public async ValueTask DisposeAsync() => await Task.WhenAll(_nodes.Select(static n => n.DisposeAsync().AsTask()));
}
