using System.Net;
using Mosaik.Mainline.Driver;
using Mosaik.Mainline.Protocol;
using Mosaik.Testing;

namespace Mosaik.Mainline.Tests;

/// <summary>An in-memory DHT that runs on one thread in virtual time. No traffic leaves the process.</summary>
internal sealed class DhtTestnet : IDisposable
{
    private readonly SimulationRandom _random;
    private readonly List<DhtNode> _nodes = [];

    public DhtTestnet(ulong seed = 1)
    {
        _random = new SimulationRandom(seed);
        Scheduler = new SimulationScheduler(new DateTimeOffset(2025, 10, 9, 8, 53, 20, TimeSpan.Zero));
        Network = new InMemoryDatagramNetwork(Scheduler.TimeProvider, _random.Stream("net"));
    }

    public SimulationScheduler Scheduler { get; }

    public InMemoryDatagramNetwork Network { get; }

    /// <summary>The bootstrap address, which is that of the first server.</summary>
    public string[] Bootstrap => [.. _nodes.Take(1).Select(static n => n.LocalEndPoint.ToString())];

    public IReadOnlyList<DhtNode> Nodes => _nodes;

    public SimulationRandom Random(string name) => _random.Stream(name);

    public void Run(Func<Task> scenario) => Scheduler.Run(scenario, TimeSpan.FromHours(10));

    /// <summary>Adds servers that bootstrap from the first server.</summary>
    public async Task AddServersAsync(int count)
    {
        for (var i = 0; i < count; i++)
        {
            var node = Open(isServer: true);
            _nodes.Add(node);
            if (_nodes.Count > 1)
                Assert.NotEqual(0, await node.JoinAsync());
        }
    }

    /// <summary>Adds a node that sends queries but answers none.</summary>
    public DhtNode AddClient() => Open(isServer: false);

    /// <summary>Stops a server without notifying the other nodes.</summary>
    public async Task RemoveServerAsync(int index)
    {
        await _nodes[index].DisposeAsync();
        _nodes.RemoveAt(index);
    }

    public void Dispose()
    {
        Run(async () =>
        {
            foreach (var node in _nodes)
                await node.DisposeAsync();
        });
        Network.Dispose();
    }

    private DhtNode Open(bool isServer)
    {
        var host = Network.AddHost();
        return new DhtNode(new DhtOptions
        {
            BootstrapNodes = Bootstrap,
            BindEndPoint = new IPEndPoint(host.Address, 0),
            Settings = new DhtSettings { IsServer = isServer },
            SocketFactory = host.OpenSocket,
            TimeProvider = Scheduler.TimeProvider,
            Scheduler = Scheduler,
            Random = _random.Stream(host.Address.ToString()),
        });
    }
}
