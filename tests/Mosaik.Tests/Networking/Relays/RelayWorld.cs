using Mosaik.Networking;
using Mosaik.Networking.Driver;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Networking.Relays;

/// <summary>Nodes with real QUIC on hosts in memory, and relays, under virtual time.</summary>
internal sealed class RelayWorld : IDisposable
{
    public const string First = "http://first.example/", Second = "http://second.example/";

    private static readonly NetworkId App = "my-app";

    private readonly SimulationRandom _seed;
    private readonly List<InMemoryHost> _hosts = [];

    private RelayWorld(ulong seed)
    {
        _seed = new SimulationRandom(seed);
        Net = new InMemoryDatagramNetwork(Scheduler.TimeProvider, _seed.Stream("net"));
        Relays = new MemoryRelays(Scheduler);
    }

    public SimulationScheduler Scheduler { get; } = new();

    public InMemoryDatagramNetwork Net { get; }

    public MemoryRelays Relays { get; }

    public static void Run(Func<RelayWorld, Task> body)
    {
        using var world = new RelayWorld(1);
        world.Scheduler.Run(() => body(world), TimeSpan.FromMinutes(30), "the body");
        world.Scheduler.RunFor(TimeSpan.FromMinutes(2));
        Assert.Equal(0, world.Scheduler.PendingTimers); // nothing is left behind
    }

    /// <summary>Starts an echo node on a new host.</summary>
    public ValueTask<Network> StartServerAsync(RelayMode relays, bool relayOnly = false) =>
        ProtocolNode.StartAsync(App, Options(relays, relayOnly), n => [new EchoSubsystem(n)], default);

    public ValueTask<Network> StartAsync(RelayMode relays, bool relayOnly = false) =>
        ProtocolNode.StartAsync(App, Options(relays, relayOnly), _ => [], default);

    /// <summary>No datagram passes between the hosts any more.</summary>
    public void PartitionHosts() => Net.Links.Partition([_hosts[0].Address], [_hosts[1].Address]);

    /// <summary>Simulates a NAT rebinding, which changes the host's external port.</summary>
    public void Rebind(int host) => _hosts[host].Rebind();

    public async Task DelayAsync(double seconds) => await Task.Delay(TimeSpan.FromSeconds(seconds), Scheduler.TimeProvider);

    /// <summary>Sends a string and asserts that it is echoed.</summary>
    public static async Task EchoAsync(Link link, string text)
    {
        await link.SendRawAsync(System.Text.Encoding.UTF8.GetBytes(text));
        Assert.Equal(text, System.Text.Encoding.UTF8.GetString((await link.ReceiveAsync()).Span));
    }

    public static ValueTask<Link> OpenAsync(Network from, EndpointAddress to) =>
        from.Local.OpenLinkAsync(WireProtocol.Ping, to, default, default);

    public void Dispose() => Net.Dispose();

    private NetworkOptions Options(RelayMode relays, bool relayOnly)
    {
        var host = Net.AddHost();
        _hosts.Add(host);
        return new NetworkOptions
        {
            TimeProvider = Scheduler.TimeProvider,
            Scheduler = Scheduler,
            Random = _seed.Stream($"node/{_hosts.Count}"),
            SocketFactory = host.OpenSocket,
            Relay = relays,
            RelayOnly = relayOnly,
            RelayNetwork = Relays,
        };
    }
}
