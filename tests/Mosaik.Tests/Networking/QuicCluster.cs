using System.Net;
using Mosaik.Testing;

namespace Mosaik.Tests.Networking;

/// <summary>Complete nodes with real QUIC, on datagrams in memory and in virtual time. Each node has its own host.</summary>
internal sealed class QuicCluster : IDisposable
{
    public const int Port = 26000;

    private readonly SimulationScheduler _scheduler = new();
    private readonly SimulationRandom _random;
    private readonly List<InMemoryHost> _hosts = [];
    private readonly List<Network> _nodes = [];

    public QuicCluster(ulong seed)
    {
        _random = new SimulationRandom(seed);
        Wire = new InMemoryDatagramNetwork(Time, _random.Stream("wire"));
        SetRoundTrip(0.002);
    }

    public InMemoryDatagramNetwork Wire { get; }

    public TimeProvider Time => _scheduler.TimeProvider;

    public double Now => _scheduler.Now.TotalSeconds;

    public static IPAddress HostOf(Network node) => node.Local.Address.EndPoints.First().Address;

    public void Run(Func<Task> body) => _scheduler.Run(body, TimeSpan.FromHours(10));

    public void SetRoundTrip(double seconds) =>
        Wire.Links.Default = new LinkConditions { MinLatency = TimeSpan.FromSeconds(seconds / 2), MaxLatency = TimeSpan.FromSeconds(seconds / 2) };

    public Task DelayAsync(double seconds) => Task.Delay(TimeSpan.FromSeconds(seconds), Time);

    /// <summary>Starts a node that has the network key, and finds its peers through the first node's address.</summary>
    public async Task<Network> StartAsync(Func<NetworkOptions, NetworkOptions>? configure = null)
    {
        var host = Wire.AddHost();
        _hosts.Add(host);
        var options = new NetworkOptions
        {
            Key = "3f1c9a7e5b2d8046e1f7a3c95d0b6284",
            Peers = [$"dns:{_hosts[0].Address}:{Port}"],
            BindAddresses = [new IPEndPoint(host.Address, Port)],
            SocketFactory = host.OpenSocket,
            TimeProvider = Time,
            Scheduler = _scheduler,
            Random = _random.Stream($"node/{_hosts.Count}"),
        };
        _nodes.Add(await ProtocolNode.StartAsync("cluster", configure?.Invoke(options) ?? options));
        return _nodes[^1];
    }

    public async Task PowerOffAsync(Network node)
    {
        _hosts.Single(host => host.Address.Equals(HostOf(node))).Crash();
        node.Abort();
        await node.DisposeAsync();
    }

    /// <summary>Returns the seconds until a condition holds, and fails after <paramref name="limit"/> seconds.</summary>
    public async Task<double> UntilAsync(Func<bool> condition, double limit, string what)
    {
        var start = Now;
        while (!condition())
        {
            Assert.True(Now - start < limit, $"Not within {limit} s: {what}");
            await DelayAsync(0.05);
        }

        return Now - start;
    }

    public void Dispose()
    {
        _nodes.ForEach(static node => node.Abort());
        Run(async () =>
        {
            foreach (var node in _nodes)
                await node.DisposeAsync();
        });
        Wire.Dispose();
    }
}
