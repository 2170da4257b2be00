using System.Net;
using System.Net.Sockets;
using Microsoft.Extensions.Configuration;
using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Groups;
using Mosaik.Jobs;

namespace Mosaik.Hosting.Tests.Frozen;

/// <summary>A user's program, in each way to start. A release has run it to write its samples, and the tests run it to open them.</summary>
/// <param name="root">The program's directory, which a sample's archive contains.</param>
internal sealed class SampleProgram(string root) : IAsyncDisposable
{
    /// <summary>The forms that have <c>Replicas</c>. Their samples include a continuous backup, which covers only groups with a quorum.</summary>
    public static readonly string[] FormsWithBackup =
        ["plain-replicas", "safe-0", "safe-3", "safe-machine", "hosted-replicas", "production", "keyed-3", "cluster"];

    public static readonly string[] Forms = ["plain", "plain-machine", "hosted", "development", "keyed-0", .. FormsWithBackup];

    private const string NetworkName = "frozen";

    private readonly List<Func<Task>> _stops = [];

    /// <summary>Changes the options of the nodes that have the objects, for a backup or a restore.</summary>
    public Func<NetworkOptions, NetworkOptions> Adjust { get; init; } = static options => options;

    public TimeProvider Clock { get; init; } = new SampleClock(SampleClock.OpenedAt);

    public long ParcelBytes { get; init; } = new WorkQueueOptions().MaxBytes;

    private string Data => Path.Combine(root, "data");

    private ObjectOptions Available => new(Safety.Majority(1), IsPlain: true, ParcelBytes);

    private ObjectOptions Replicated => new(Quorum: null, IsPlain: true, ParcelBytes);

    private ObjectOptions Safe => new(Quorum: null, IsPlain: false, ParcelBytes);

    /// <summary>Returns the URL of a backup in the program's directory, and marks its volume.</summary>
    public static string PrepareBackup(string root, string name)
    {
        File.WriteAllBytes(Path.Combine(root, "mosaik-backup"), []);
        return new Uri(Path.Combine(root, name)).AbsoluteUri;
    }

    /// <summary>Starts the program, and returns the objects of each node when all nodes are ready.</summary>
    public async Task<StoredObjects[]> StartAsync(string form)
    {
        var nodes = await Task.WhenAll(StartForm(form));
        try
        {
            await BusyMachine.UntilAsync(() => Array.TrueForAll(nodes, static node => node.Network.CheckReadiness().IsReady));
        }
        catch (TimeoutException error)
        {
            throw new TimeoutException(string.Join('\n', nodes.SelectMany(static node => node.Network.CheckReadiness().Reasons)), error);
        }

        return nodes;
    }

    public async ValueTask DisposeAsync() => await Task.WhenAll(_stops.Select(static stop => stop()));

    /// <summary>Change a form only by an upgrade step of the changelog. Any other change would hide that a user's program loses its data.</summary>
    private Task<StoredObjects>[] StartForm(string form) => form switch
    {
        "plain" => [StartNodeAsync(Available, new() { DataDirectory = Data })],
        "plain-machine" => [StartNodeAsync(Available, new() { DataDirectory = Data, Replicas = 1, Reach = Reach.ThisMachine })],
        "plain-replicas" => [StartNodeAsync(Replicated, new() { DataDirectory = Data, Replicas = 1 })],
        "safe-0" or "safe-3" => [StartNodeAsync(Safe, NetworkOptions.SafeDefaults with { DataDirectory = Data, Replicas = 1 })],
        "safe-machine" => [StartNodeAsync(Safe, NetworkOptions.SafeDefaults with { DataDirectory = Data, Replicas = 1, Reach = Reach.ThisMachine })],
        "hosted" => [StartHostAsync(Available, AddPlain, "DataDirectory=data", "Replicas=1")],
        "hosted-replicas" => [StartHostAsync(Replicated, AddPlain, "DataDirectory=data", "Replicas=1")],
        "development" => [StartHostAsync(Environments.Development, Safe, AddCluster, nodeKey: null)],
        "production" => [StartHostAsync(Safe, AddCluster, "DataDirectory=data", "Replicas=1")],
        "keyed-0" => [StartKeyedAsync(Available, "Networks:audit:Replicas=1")],
        "keyed-3" => [StartKeyedAsync(Safe, "Networks:audit:Replicas=1")],
        "cluster" => StartCluster(FindFreeAddresses(3)),
        _ => throw new ArgumentException($"There is no start form \"{form}\". The forms are {string.Join(", ", Forms)}.", nameof(form)),
    };

    private MosaikBuilder AddPlain(HostApplicationBuilder builder) => builder.Services.AddMosaik(NetworkName, Prepare);

    private MosaikBuilder AddCluster(HostApplicationBuilder builder) => builder.AddMosaikCluster(NetworkName, Prepare);

    private Task<StoredObjects> StartKeyedAsync(ObjectOptions objects, params string[] settings)
    {
        return StartHostAsync(Environments.Production, objects, AddNodes, "audit", ["DataDirectory=data", "Replicas=1", .. settings]);

        MosaikBuilder AddNodes(HostApplicationBuilder builder)
        {
            builder.AddMosaikCluster(NetworkName, Isolate);
            return builder.Services.AddKeyedMosaik("audit", configure: Prepare);
        }
    }

    private Task<StoredObjects>[] StartCluster(string[] addresses) =>
    [
        .. addresses.Select((address, i) => StartHostAsync(
            Safe, AddCluster, $"DataDirectory=data/{i}", "Replicas=3", $"Name=node-{i}", $"Listen={address}",
            $"Peers={string.Join(',', addresses.Select(static peer => $"dns:{peer}"))}",
            "Key=the network key of the frozen samples", "BackupKey=the backup key of the frozen samples")),
    ];

    private async Task<StoredObjects> StartNodeAsync(ObjectOptions objects, NetworkOptions options)
    {
        var network = await Network.StartAsync(NetworkName, Prepare(options with { LoggerFactory = NullLoggerFactory.Instance, Name = "node" }));
        _stops.Add(() => network.DisposeAsync().AsTask());
        return StoredObjects.Open(network, objects);
    }

    private Task<StoredObjects> StartHostAsync(ObjectOptions objects, Func<HostApplicationBuilder, MosaikBuilder> add, params string[] settings) =>
        StartHostAsync(Environments.Production, objects, add, nodeKey: null, settings);

    private async Task<StoredObjects> StartHostAsync(
        string environment, ObjectOptions objects, Func<HostApplicationBuilder, MosaikBuilder> add, string? nodeKey, params string[] settings)
    {
        var builder = Host.CreateEmptyApplicationBuilder(new() { EnvironmentName = environment, ContentRootPath = root });

        // A node stores its name, which defaults to the name of the machine.
        string[] names = nodeKey is null ? ["Name=node"] : ["Name=node", $"Networks:{nodeKey}:Name=node"];
        builder.Configuration.AddCommandLine([.. names.Concat(settings).Select(static setting => $"Mosaik:{setting}")]);
        StoredObjects.AddTo(add(builder), objects);
        var host = builder.Build();
        _stops.Add(async () =>
        {
            using (host)
                await host.StopAsync();
        });
        await host.StartAsync();
        return StoredObjects.Resolve(host.Services, nodeKey, objects);
    }

    private NetworkOptions Prepare(NetworkOptions options) => Adjust(Isolate(options));

    /// <summary>Accepts a temporary directory on any file system, keeps the node from finding those of other tests, and fixes the date.</summary>
    private NetworkOptions Isolate(NetworkOptions options) => options with
    {
        Allow = options.Allow | Allowances.TemporaryDirectory,
        RendezvousLocation = Path.Combine(root, "rendezvous"),
        TimeProvider = Clock,
    };

    /// <summary>The ports are below the ephemeral range, so that no other test gets one of them before the nodes start.</summary>
    private static string[] FindFreeAddresses(int count) =>
    [
        .. Enumerable.Range(Random.Shared.Next(10_000, 30_000), 2_000).Select(static port => new IPEndPoint(IPAddress.Loopback, port))
            .Where(IsFree).Take(count).Select(static address => $"{address}"),
    ];

    private static bool IsFree(IPEndPoint address)
    {
        try
        {
            using var socket = new UdpClient(address);
            return true;
        }
        catch (SocketException)
        {
            return false;
        }
    }
}
