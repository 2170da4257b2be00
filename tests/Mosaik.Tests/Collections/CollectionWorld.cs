using Microsoft.Extensions.Logging;
using Mosaik.Collections;
using Mosaik.Tests.Groups;

namespace Mosaik.Tests.Collections;

/// <summary>Whole nodes with collections, in memory and under virtual time.</summary>
internal sealed class CollectionWorld(ulong seed = 1) : IDisposable
{
    /// <summary>How long members may take to find each other, elect and catch up.</summary>
    private const double TimeoutSeconds = 60;

    private readonly GroupWorld _world = new(seed);

    /// <summary>The underlying simulation.</summary>
    public GroupWorld Nodes => _world;

    public void Run(Func<Task> scenario) => _world.Run(scenario);

    /// <summary>Starts nodes that have discovered each other.</summary>
    public async Task<Network[]> StartAsync(int count)
    {
        var nodes = await _world.StartManyAsync(count);
        await _world.DiscoverAsync(nodes);
        return nodes;
    }

    /// <summary>Starts one more node, and introduces it to the others.</summary>
    public Task<Network> JoinAsync(params Network[] others) => JoinAsync(null, others);

    /// <summary>Starts one more node with a logger, and introduces it to the others.</summary>
    public async Task<Network> JoinAsync(ILoggerFactory? log, params Network[] others)
    {
        var node = await _world.StartAsync(log: log);
        await _world.DiscoverAsync([.. others, node]);
        return node;
    }

    /// <summary>Waits until all collections are online.</summary>
    public async Task OnlineAsync(params CollectionReader[] collections)
    {
        foreach (var collection in collections)
            await _world.WithinAsync(collection.When.Online().WaitAsync(), TimeoutSeconds);
    }

    /// <summary>Waits until all collections have reached a revision.</summary>
    public async Task ReachAsync(Revision revision, params CollectionReader[] collections)
    {
        foreach (var collection in collections)
            await _world.WithinAsync(collection.When.Reaches(revision).WaitAsync(), TimeoutSeconds);
    }

    /// <summary>
    /// Partitions the network so that each node is on the side given in <paramref name="sides"/>, and waits until the sides have settled.
    /// </summary>
    public Task PartitionAsync(IReadOnlyList<Network> nodes, params int[] sides)
    {
        _world.Transports.Links.Heal();
        foreach (var side in sides.Distinct())
            _world.Partition(nodes.Where((_, i) => sides[i] == side), nodes.Where((_, i) => sides[i] != side));
        return DelayAsync(45);
    }

    public Task DelayAsync(double seconds) => _world.DelayAsync(seconds);

    public void Dispose() => _world.Dispose();
}
