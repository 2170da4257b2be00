using Mosaik;
using Mosaik.Testing;

namespace Recipes;

/// <summary>Three simulated replicas of a service. The demos use this class; your application does not need it.</summary>
internal sealed class Cluster<T>(SimulatedWorld world, Func<Network, T> open)
{
    private readonly List<(Network Node, T Service)> _replicas = [];

    /// <summary>A replica by its age. Replica 0 is the oldest, and crashes next.</summary>
    public T this[int index] => _replicas[index].Service;

    /// <summary>Creates the service of a new replica. Changing the function deploys another release.</summary>
    public Func<Network, T> Release { get; set; } = open;

    public Task<Network> StartNodeAsync() => world.StartAsync("recipes", new NetworkOptions
    {
        Key = "only-for-these-recipes",
        Replicas = 3,
        Allow = Allowances.NoPersistence, // in production, set DataDirectory instead
        LoggerFactory = Microsoft.Extensions.Logging.Abstractions.NullLoggerFactory.Instance, // remove this line to see the warnings
    });

    /// <summary>Starts the missing replicas, and waits until all three are ready.</summary>
    public async Task<Cluster<T>> StartAsync()
    {
        while (_replicas.Count < 3)
        {
            var node = await StartNodeAsync();
            _replicas.Add((node, Release(node)));
        }

        do
            await world.DelayAsync(TimeSpan.FromSeconds(5));
        while (!_replicas.TrueForAll(replica => replica.Node.CheckReadiness().IsReady));
        return this;
    }

    /// <summary>Crashes replica 0 and starts a replacement. Three calls crash every replica, and therefore every leader.</summary>
    public async Task CrashOldestAsync()
    {
        await world.DelayAsync(TimeSpan.FromMilliseconds(10)); // lets the demo's calls get in flight
        world.Crash(_replicas[0].Node);
        _replicas.RemoveAt(0);
        await StartAsync();
    }
}
