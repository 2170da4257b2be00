using System.Net;
using System.Net.Sockets;
using Mosaik.Collections;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Driver;
using Mosaik.Testing;
using Mosaik.Tests.Discovery;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Readiness;

/// <summary>Numbered pods behind one DNS name, with optional volumes and a firewall, in virtual time.</summary>
internal sealed class ServiceWorld(ulong seed = 1) : IDisposable
{
    public const int Port = 7001;

    private readonly SortedDictionary<int, Network> _running = [];
    private readonly Dictionary<int, FakeDisk> _volumes = [];

    public DiscoveryWorld World { get; } = new(seed);

    public ListLogger Log { get; } = new();

    public int Replicas { get; set; } = 3;

    public string? ClusterId { get; set; }

    public bool HasVolumes { get; set; }

    /// <summary>Whether the firewall reports a blocked port as closed.</summary>
    public bool Rejects { get; set; }

    public bool IsDnsDown { get; set; }

    public Network this[int pod] => _running[pod];

    public static IPAddress AddressOf(int pod) => new([10, 1, 0, (byte)pod]);

    public void Dispose() => World.Dispose();

    public string? IdOf(int pod) => this[pod].Groups.Context.Cluster.Id?.ToString();

    public string Readiness(int pod) => this[pod].CheckReadiness().ToString();

    public Map<string, int> Map(int pod, string name = "stock") => this[pod].Collections.Map<string, int>(name);

    public FakeDisk VolumeOf(int pod) => _volumes.TryGetValue(pod, out var disk) ? disk : _volumes[pod] = new FakeDisk(new SimulationRandom(7));

    public void Separate(int[] one, int[] other) => World.Transports.Links.Partition(one.Select(AddressOf), other.Select(AddressOf));

    public Task DelayAsync(int seconds) => World.DelayAsync(TimeSpan.FromSeconds(seconds));

    public async Task StartAsync(int pod, Func<NetworkOptions, NetworkOptions>? configure = null) =>
        _running[pod] = await World.StartAsync(configure: options => (configure ?? (static o => o))(options with
        {
            SecretKey = HasVolumes ? null : options.SecretKey,
            BindAddresses = [new(AddressOf(pod), Port)],
            Peers = [$"dns:shop-nodes:{Port}"],
            Replicas = Replicas,
            ClusterId = ClusterId,
            LoggerFactory = Log,
            Disk = new DiskOverrides { Disk = HasVolumes ? VolumeOf(pod).Root : null },
            HostLookup = (_, _) => IsDnsDown
                ? Task.FromException<IPAddress[]>(new SocketException((int)SocketError.TryAgain))
                : Task.FromResult<IPAddress[]>([.. _running.Keys.Append(pod).Select(AddressOf)]),
            PortProbe = (at, _) => Task.FromResult(World.Transports.Links.IsBlocked(AddressOf(pod), at.Address) ? Rejects : World.Transports.FindTransport(at) is null),
        }));

    /// <summary>Starts pods that open maps.</summary>
    public async Task DeployAsync(int[] pods, params string[] maps)
    {
        foreach (var pod in pods)
        {
            await StartAsync(pod);
            Array.ForEach(maps, name => Map(pod, name));
        }
    }

    public async Task StopAsync(params int[] pods)
    {
        await Task.WhenAll(pods.Select(pod => this[pod].DisposeAsync().AsTask()));
        Array.ForEach(pods, pod => _running.Remove(pod));
    }

    public Task UntilReadyAsync(params int[] pods) =>
        World.UntilAsync(() => pods.All(pod => this[pod].CheckReadiness().IsReady), TimeSpan.FromSeconds(50), "the pods are ready");

    public async Task StayUnreadyAsync(int seconds, params int[] pods)
    {
        for (var i = 0; i < seconds; i++)
        {
            Assert.All(pods, pod => Assert.StartsWith("Not ready.", Readiness(pod), StringComparison.Ordinal));
            await DelayAsync(1);
        }
    }
}
