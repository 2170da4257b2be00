using System.Net;
using Mosaik.Collections;
using Mosaik.Discovery.Gossip;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Networking;

/// <summary>What a node without a host gets without settings, and what it refuses. No test here uses <see cref="ProtocolNode"/>.</summary>
public sealed class DefaultsTests : IDisposable
{
    private const string Key = "a key that only tests have";

    private static readonly StartOrigin Pod = new() { Deployment = StartOrigin.FindPlatform(static name => name == "KUBERNETES_SERVICE_HOST" ? "set" : null) };

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory();
    private readonly SimulatedWorld _world = Worlds.CreateWithRules();
    private readonly ListLogger _log = new();

    // These options only keep the node out of the home directory, and ignore the platform that runs the tests.
    private NetworkOptions Bare => new() { RendezvousLocation = Path.Combine(_root.FullName, "home"), Origin = new(), LoggerFactory = _log };

    private NetworkOptions Networked => Bare with { Key = Key, BindAddresses = [new(IPAddress.Loopback, 0)] };

    private string Data => Path.Combine(_root.FullName, "data");

    public void Dispose()
    {
        _world.Dispose();
        _log.Dispose();
        _root.Delete(recursive: true);
    }

    [Fact]
    public void The_safe_defaults_are_the_default_options() => Assert.Equal(new NetworkOptions(), NetworkOptions.SafeDefaults);

    [Fact]
    public async Task A_node_without_settings_meets_only_its_user_on_loopback()
    {
        await using var first = await Network.StartAsync("shop", Bare);
        await using var second = await Network.StartAsync("shop", Bare);
        await using var otherUser = await Network.StartAsync("shop", Bare with { RendezvousLocation = Path.Combine(_root.FullName, "other") });

        Assert.Equal(IPAddress.Loopback, Assert.Single(first.Local.Endpoint.LocalEndPoints).Address);
        Assert.True(first.Options.UsesMachineDirectory);
        await BusyMachine.UntilAsync(() => first.Discovery.Catalog.Get(second.Local.Id) is not null);
        await Assert.ThrowsAnyAsync<MosaikException>(() => otherUser.SyncWithAsync(first.Local.Address).AsTask());
    }

    [Fact]
    public async Task A_node_with_only_a_directory_is_its_single_voter()
    {
        await using var node = await Network.StartAsync("shop", Bare with { DataDirectory = Data, Allow = Allowances.TemporaryDirectory });
        Assert.Equal(Safety.Majority(1), node.Groups.DefaultSafety);
        Assert.True(node.Options is { Policy.IsSoleNode: true, Key: not null, ListensOnlyOnLoopback: true });
    }

    [Fact]
    public async Task A_node_without_persistence_starts_empty_and_touches_no_file()
    {
        for (var run = 0; run < 2; run++)
        {
            await using var node = await Network.StartAsync("shop", Bare with { Allow = Allowances.NoPersistence });
            await using var visits = node.Collections.Table<int, int>("visits"); // needs a quorum
            await visits.When.Online().WaitAsync(BusyMachine.Timeout);
            await visits.SetAsync(run, run);
            Assert.Equal(1, visits.Count);
        }

        Assert.Empty(_root.GetFileSystemInfos());
    }

    [Fact]
    public void A_node_that_leaves_its_machine_needs_a_key_and_hears_of_all_later_rules()
    {
        NetworkOptions[] leaving =
        [
            Bare with { Peers = ["dns:127.0.0.1:9"] }, Bare with { Reach = Reach.LocalNetwork }, Bare with { Reach = Reach.Internet },
            Bare with { Mdns = true }, Bare with { DhtNodes = ["127.0.0.1:9"] },
        ];
        Assert.All(leaving, static options => Assert.Equal(["Key", "Replicas", "DataDirectory"], GetMissing(() => ClusterRequirements.Apply(options))));
        NetworkOptions[] listening = [Bare with { BindAddresses = [new(IPAddress.Any, 7001)] }, Bare with { Relay = RelayMode.Custom("http://127.0.0.1:9") }];
        Assert.All(listening, static options => Assert.Equal(["Key", "Replicas", "Peers", "DataDirectory"], GetMissing(() => ClusterRequirements.Apply(options))));
    }

    [Fact]
    public async Task A_refused_node_touches_no_file()
    {
        var options = Networked with { Key = null, Replicas = 1, DataDirectory = Data };
        await Assert.ThrowsAsync<MosaikConfigurationException>(() => Network.StartAsync("shop", options).AsTask());
        Assert.Empty(_root.GetFileSystemInfos());
    }

    [Fact]
    public async Task A_node_without_a_key_also_names_what_it_needs_to_store_anything()
    {
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => Network.StartAsync("shop", Networked with { Key = null }).AsTask());
        Assert.Equal(["Key", "Replicas", "Peers", "DataDirectory"], GetMissing(() => throw error));
    }

    [Fact]
    public async Task A_node_with_a_key_needs_the_rest_once_it_stores_anything()
    {
        await using var node = await Network.StartAsync("shop", Networked with { Groups = new() }); // replacing nested options must keep the checks
        await using var producer = node.Streams.Produce<int>();
        Assert.Equal(["Replicas", "Peers", "DataDirectory"], GetMissing(() => node.Collections.Map<string, int>("stock")));
        Assert.Equal(["Replicas", "Peers", "DataDirectory"], GetMissing(() => node.Groups.Join(GroupKey.Generate(), new GroupOptions { Name = "rate-limits" })));
        Assert.Equal(["Replicas", "Peers", "DataDirectory"], GetMissing(() => node.Collections.Set<int>("ids", new() { Safety = node.Groups.DefaultSafety })));
        Assert.Equal(["Peers", "DataDirectory"], GetMissing(() => node.Collections.Map<string, int>("stock", new() { Safety = Safety.Majority(3) })));
        await using var scores = node.Collections.Map<string, int>("scores", new() { Safety = Safety.Available });
    }

    [Fact]
    public async Task A_node_on_a_platform_for_replicas_never_falls_back_to_its_machine()
    {
        var pod = Bare with { Origin = Pod };
        foreach (var options in (NetworkOptions[])[pod, pod with { DataDirectory = Data }, pod with { Allow = Allowances.NoPersistence }])
        {
            var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => Network.StartAsync("shop", options).AsTask());
            Assert.Contains("because KUBERNETES_SERVICE_HOST is set", error.Message, StringComparison.Ordinal);
        }

        Assert.Empty(_root.GetFileSystemInfos());
        await using var node = await Network.StartAsync("shop", pod with { Reach = Reach.ThisMachine });
        Assert.Equal(["Replicas", "DataDirectory"], GetMissing(() => node.Collections.Map<string, int>("stock")));
    }

    [Fact]
    public void A_reader_needs_no_replicas_or_directory_but_a_writer_beside_it_does() => _world.Run(async () =>
    {
        var options = new NetworkOptions { Key = Key, LoggerFactory = _log };
        var console = await _world.StartAsync("shop", options);
        var reader = console.Collections.MapReader<string, int>("stock");
        Assert.Throws<MosaikConfigurationException>(() => console.Collections.Map<string, int>("stock"));

        var service = await _world.StartAsync("shop", options with { Replicas = 1, Allow = Allowances.NoPersistence });
        await reader.When.Reaches(await service.Collections.Map<string, int>("stock").SetAsync("apple", 3));
        Assert.Equal(3, reader["apple"]);
        Assert.Throws<MosaikConfigurationException>(() => console.Collections.Map<string, int>("stock", new() { Safety = Safety.Majority(1) }));
    });

    [Fact]
    public void A_node_uses_json_refuses_early_reads_copies_values_and_logs_findings() => _world.Run(async () =>
    {
        var options = new NetworkOptions { Key = Key, Replicas = 3, Allow = Allowances.NoPersistence, LoggerFactory = _log };
        var first = await _world.StartAsync("shop", options);
        var carts = first.Collections.Map<string, List<string>>("carts");
        Assert.Equal(DatumFormat.Json(), first.Groups.Context.DefaultFormat);
        Assert.ThrowsAny<CollectionOfflineException>(() => carts.ContainsKey("ann"));

        for (var i = 0; i < 2; i++)
            _ = (await _world.StartAsync("shop", options)).Collections.Map<string, List<string>>("carts");
        await carts.When.Online();
        await carts.SetAsync("ann", ["apple"]);
        carts["ann"].Add("never saved");
        Assert.Equal(["apple"], carts["ann"]);
        await _world.DelayAsync(TimeSpan.FromMinutes(2));
        Assert.Contains(_log.Lines, static line => line.Text.StartsWith("Health finding cluster-id-missing", StringComparison.Ordinal));
    });

    [Fact]
    public void A_rust_compatible_node_needs_no_key_or_disk_and_keeps_all_other_checks() => _world.Run(async () =>
    {
        var options = new NetworkOptions { RustCompatible = true, LoggerFactory = _log };
        var node = await _world.StartAsync("shop", options);
        Assert.Equal((Safety.Available, DatumFormat.Postcard), (node.Groups.DefaultSafety, node.Groups.Context.DefaultFormat));
        var carts = node.Collections.Map<string, List<string>>("carts");
        Assert.ThrowsAny<CollectionOfflineException>(() => carts.ContainsKey("ann"));
        await carts.SetAsync("ann", ["apple"]);
        Assert.NotSame(carts["ann"], carts["ann"]);

        var chosen = await _world.StartAsync("other", options with { Replicas = 1, Format = DatumFormat.Json() });
        Assert.Equal((Safety.Majority(1), DatumFormat.Json()), (chosen.Groups.DefaultSafety, chosen.Groups.Context.DefaultFormat));
        await chosen.Collections.Table<int, int>("stock").SetAsync(1, 1);
    });

    [Theory, InlineData(false), InlineData(true)]
    public void A_node_reports_rust_peers_unless_it_is_rust_compatible(bool isCompatible) => _world.Run(async () =>
    {
        await _world.StartAsync("shop", new NetworkOptions { Allow = Allowances.OpenNetwork, RustCompatible = isCompatible, LoggerFactory = _log });
        await _world.StartAsync("shop", new NetworkOptions { RustCompatible = true, ReportsHealth = false });
        await _world.DelayAsync(TimeSpan.FromMinutes(2));
        Assert.False(HasReported());

        await _world.StartAsync(
            "shop", new NetworkOptions { RustCompatible = true, ReportsHealth = false, Discovery = new() { Gossip = new GossipOptions { EmulatesRust = true } } });
        await _world.DelayAsync(TimeSpan.FromMinutes(2));
        Assert.Equal(!isCompatible, HasReported());

        bool HasReported() => _log.Lines.Exists(static line => line.Text.StartsWith("Health finding rust-peers", StringComparison.Ordinal));
    });

    [Fact]
    public void A_node_that_stays_on_its_machine_names_the_remedy_for_a_remote_peer()
    {
        using var world = Worlds.CreateAsShipped();
        world.Run(async () =>
        {
            var single = await world.StartAsync("shop", new NetworkOptions { Replicas = 1, Allow = Allowances.NoPersistence });
            var remote = await world.StartAsync("shop");
            var error = await Assert.ThrowsAsync<MosaikConfigurationException>(async () => await single.SyncWithAsync(remote.Local.Address));
            Assert.Equal("NetworkOptions.Key", error.Property);
        });
    }

    [Fact]
    public void Simulated_nodes_need_no_settings()
    {
        using var world = Worlds.CreateAsShipped();
        world.Run(async () =>
        {
            foreach (var (name, options) in ((string, NetworkOptions?)[])[("bare", null), ("one", new() { Replicas = 1 }), ("two", new() { Replicas = 2 })])
            {
                var (first, second) = (await world.StartAsync(name, options), await world.StartAsync(name, options));
                var (here, there) = (first.Collections.Map<int, int>("stock"), second.Collections.Map<int, int>("stock"));
                await there.When.Online();
                await there.When.Reaches(await here.SetAsync(1, 2));
                Assert.Equal(2, there[1]);
            }
        });
    }

    private static IEnumerable<string> GetMissing(Func<object> action)
    {
        var message = Assert.Throws<MosaikConfigurationException>(action).Message;
        Assert.DoesNotContain("Mosaik:", message, StringComparison.Ordinal);
        return message.Split("- NetworkOptions.")[1..].Select(static line => line.Split(' ')[0]);
    }
}
