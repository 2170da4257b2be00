using Microsoft.Extensions.Logging;
using Mosaik.Collections;
using Mosaik.Tests.Groups;

namespace Mosaik.Tests.Collections;

/// <summary>Whole nodes with collections, in memory and under virtual time.</summary>
internal sealed class CollectionWorld(ulong seed = 1) : IDisposable
{
    /// <summary>How long members may take to find each other, elect and catch up.</summary>
    private const double Patience = 60;

    private readonly GroupWorld _world = new(seed);

    /// <summary>The nodes below.</summary>
    public GroupWorld Nodes => _world;

    public void Run(Func<Task> scenario) => _world.Run(scenario);

    /// <summary>Nodes that know each other.</summary>
    public async Task<Network[]> StartAsync(int count)
    {
        var nodes = await _world.StartManyAsync(count);
        await _world.DiscoverAsync(nodes);
        return nodes;
    }

    /// <summary>One more node, which knows the others.</summary>
    public Task<Network> JoinAsync(params Network[] others) => JoinAsync(null, others);

    /// <summary>The same with a log.</summary>
    public async Task<Network> JoinAsync(ILoggerFactory? log, params Network[] others)
    {
        var node = await _world.StartAsync(log: log);
        await _world.DiscoverAsync([.. others, node]);
        return node;
    }

    /// <summary>All collections become online.</summary>
    public async Task OnlineAsync(params CollectionReader[] collections)
    {
        foreach (var collection in collections)
            await _world.WithinAsync(collection.When.Online().WaitAsync(), Patience);
    }

    /// <summary>All collections contain a write.</summary>
    public async Task ReachAsync(Revision revision, params CollectionReader[] collections)
    {
        foreach (var collection in collections)
            await _world.WithinAsync(collection.When.Reaches(revision).WaitAsync(), Patience);
    }

    /// <summary>Puts each node into the part with a number, and waits until the parts have settled.</summary>
    public Task DivideAsync(IReadOnlyList<Network> nodes, params int[] parts)
    {
        _world.Transports.Links.Heal();
        foreach (var part in parts.Distinct())
            _world.Cut(nodes.Where((_, i) => parts[i] == part), nodes.Where((_, i) => parts[i] != part));
        return DelayAsync(45);
    }

    public Task DelayAsync(double seconds) => _world.DelayAsync(seconds);

    public void Dispose() => _world.Dispose();
}
