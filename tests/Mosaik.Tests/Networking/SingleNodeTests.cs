using System.Net;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Storage.Driver;

namespace Mosaik.Tests.Networking;

/// <summary>A node with the safe defaults, one voter and no network settings.</summary>
public sealed class SingleNodeTests : IDisposable
{
    private const string Key = "a key that only tests have";

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory();
    private readonly ListLogger _log = new();

    public void Dispose()
    {
        _log.Dispose();
        _root.Delete(recursive: true);
    }

    [Fact, Slow]
    public async Task Two_copies_share_nothing_and_each_restarts_with_its_data()
    {
        await using (var first = await Network.StartAsync("shop", Alone("first")))
        await using (var second = await Network.StartAsync("shop", Alone("second")))
        {
            Assert.Equal(IPAddress.Loopback, Assert.Single(first.Local.Endpoint.LocalEndPoints).Address);
            Assert.Equal(1, await VisitAsync(first));
            Assert.Equal(1, await VisitAsync(second));
            await Assert.ThrowsAnyAsync<Exception>(() => second.SyncWithAsync(first.Local.Address).AsTask()); // their keys differ
            var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => Network.StartAsync("shop", Alone("first")).AsTask());
            Assert.Contains("is in use by another node", error.Message, StringComparison.Ordinal);
            Assert.StartsWith($"{first.Local.Id}@", NodeAddressFile.Read(GetPath("first"))?.Peer, StringComparison.Ordinal);
        }

        Assert.Equal(2, await VisitAsync(Alone("first")));
        Assert.Equal(2, await VisitAsync(Alone("second")));
    }

    [Fact, Slow]
    public async Task The_data_survives_the_removal_of_a_reach_and_its_return()
    {
        var onThisMachine = Alone("data") with { Reach = Reach.ThisMachine };
        Assert.Equal(1, await VisitAsync(onThisMachine));
        Assert.Equal(2, await VisitAsync(Alone("data")));
        Assert.Equal(3, await VisitAsync(onThisMachine));
    }

    [Fact, Slow]
    public async Task The_address_file_is_private_and_admits_a_client_while_the_node_runs()
    {
        var path = Path.Combine(GetPath("data"), NodeAddressFile.FileName);
        await using (await Network.StartAsync("shop", Alone("data")))
        {
            if (!OperatingSystem.IsWindows())
                Assert.Equal(UnixFileMode.UserRead | UnixFileMode.UserWrite, File.GetUnixFileMode(path));
            var file = Assert.IsType<NodeAddressFile>(NodeAddressFile.Read(GetPath("data")));
            await using var client = await Network.StartAsync(file.Network, new NetworkOptions { Key = file.Key, BindAddresses = [new(IPAddress.Loopback, 0)] });
            await client.SyncWithAsync(EndpointAddress.Parse(file.Peer));
        }

        Assert.False(File.Exists(path));
    }

    [Fact]
    public void Any_network_setting_keeps_its_meaning()
    {
        var single = Alone("data");
        Assert.All([single, single with { Replicas = null }], static options => Assert.True(SingleNode.KeepOnMachine(options).Policy.IsSoleNode));
        NetworkOptions[] others =
        [
            single with { Key = Key }, single with { Allow = Allowances.OpenNetwork }, single with { RustCompatible = true }, single with { Replicas = 3 },
            single with { Reach = Reach.ThisMachine }, single with { Mdns = true }, single with { Peers = ["dns:127.0.0.1:7001"] },
            single with { BindAddresses = [new(IPAddress.Any, 7001)] }, single with { Relay = RelayMode.Default },
        ];
        Assert.All(others, static options => Assert.Same(options, SingleNode.KeepOnMachine(options)));
    }

    [Fact]
    public void A_single_node_is_alone_in_a_simulated_world_and_grows_into_a_cluster()
    {
        using var world = Worlds.CreateAsShipped();
        world.Run(async () =>
        {
            await using (var other = await world.StartAsync("shop"))
            await using (var single = await world.StartAsync("shop", Alone("1")))
            {
                Assert.Equal(1, await VisitAsync(single));
                await world.DelayAsync(TimeSpan.FromSeconds(30));
                Assert.Equal(0, other.Discovery.Catalog.PeersCount);
            }

            List<Network> nodes = [];
            foreach (var name in (string[])["3", "2", "1"])
            {
                nodes.Add(await world.StartAsync("shop", Alone(name) with { Key = Key, Replicas = 3 }));
                _ = nodes[^1].Collections.Vec<int>("visits");
                await world.DelayAsync(TimeSpan.FromSeconds(30));
            }

            Assert.Equal(2, await VisitAsync(nodes[0]));
            await nodes[2].DisposeAsync();
            Assert.Equal(3, await VisitAsync(nodes[1]));
        });
    }

    private static async Task<int> VisitAsync(NetworkOptions options)
    {
        await using var node = await Network.StartAsync("shop", options);
        return await VisitAsync(node);
    }

    private static async Task<int> VisitAsync(Network node)
    {
        await using var visits = node.Collections.Vec<int>("visits");
        await visits.When.Online().WaitAsync(BusyMachine.Timeout);
        await visits.PushBackAsync(0);
        return visits.Count;
    }

    private string GetPath(string name) => Path.Combine(_root.FullName, name);

    private NetworkOptions Alone(string directory) => NetworkOptions.SafeDefaults with
    {
        Replicas = 1,
        DataDirectory = GetPath(directory),
        Allow = Allowances.TemporaryDirectory,
        RendezvousLocation = GetPath("nodes"),
        LoggerFactory = _log,
    };
}
