using Microsoft.Extensions.DependencyInjection;
using Microsoft.Extensions.Diagnostics.HealthChecks;
using Microsoft.Extensions.Hosting;
using Microsoft.Extensions.Logging;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Streams;

namespace Mosaik.Hosting.Tests;

public sealed class HostTests
{
    [Fact]
    public async Task Hosts_that_name_a_peer_share_a_map_and_a_stream()
    {
        const string Safety = "Collections:stock:Safety=Majority:2";
        using var first = Hosts.Build(static s => s.AddMosaik("shop").AddMap<string, int>("stock").AddProducer<Sale>(), Safety);
        await first.StartAsync(TestContext.Current.CancellationToken);
        using var second = Hosts.Build(
            static s => s.AddMosaik("shop").AddMap<string, int>("stock").AddConsumer<Sale>(), Safety, "Peers:0=" + Hosts.AddressOf(first));
        await second.StartAsync(TestContext.Current.CancellationToken);

        var writer = first.Services.GetRequiredService<Map<string, int>>();
        await writer.When.Online();
        var stock = second.Services.GetRequiredService<Map<string, int>>();
        await stock.When.Reaches(await writer.SetAsync("apple", 3));
        Assert.Equal(3, stock["apple"]);

        await first.Services.GetRequiredService<Producer<Sale>>().When.Subscribed();
        await first.Services.GetRequiredService<Producer<Sale>>().WriteAsync(new Sale("apple", 2), TestContext.Current.CancellationToken);
        Assert.Equal(new Sale("apple", 2), await second.Services.GetRequiredService<Consumer<Sale>>().ReadAsync(TestContext.Current.CancellationToken));

        await Hosts.StopAsync(second);
        await Hosts.StopAsync(first);
    }

    [Fact]
    public async Task A_service_created_before_the_host_starts_gets_a_working_group()
    {
        using var host = Hosts.Build(
            static s =>
            {
                s.AddSingleton<CountingService>();
                s.AddHostedService(static p => p.GetRequiredService<CountingService>()); // before the node
                s.AddMosaik("shop").AddGroup("counter", static _ => new Counter());
            },
            "Groups:counter:Key=" + Hosts.GroupKey);
        await host.StartAsync(TestContext.Current.CancellationToken);

        Assert.Equal(5, await host.Services.GetRequiredService<CountingService>().Total.Task.WaitAsync(BusyMachine.Timeout));
        await Hosts.StopAsync(host);
    }

    [Fact]
    public async Task A_group_needs_no_key_on_a_node_that_reaches_only_this_machine()
    {
        var home = Directory.CreateTempSubdirectory();
        using var host = Hosts.Build(
            s => s.AddMosaik("shop", o => o with { RendezvousLocation = Path.Combine(home.FullName, "nodes") }).AddGroup("counter", static _ => new Counter()),
            "Reach=ThisMachine",
            "Replicas=1");
        await host.StartAsync(TestContext.Current.CancellationToken);
        var group = host.Services.GetRequiredService<Group<int, Unit, int, int>>();
        await group.When.Online();
        Assert.Equal(host.Services.GetRequiredService<Network>().Local.Id, group.Leader);
        await Hosts.StopAsync(host);
        home.Delete(recursive: true);
    }

    [Fact]
    public async Task Ready_means_that_the_group_has_a_leader_and_live_that_the_node_runs()
    {
        using var host = Hosts.Build(
            static s => s.AddMosaik("shop").AddGroup("counter", static _ => new Counter()),
            "Groups:counter:Key=" + Hosts.GroupKey,
            "Groups:counter:Safety=Majority:2");
        await host.StartAsync(TestContext.Current.CancellationToken);
        var lonely = await Hosts.CheckAsync(host, "ready");
        Assert.Equal(HealthStatus.Unhealthy, lonely.Status);
        Assert.StartsWith("The group \"counter\" has no leader", lonely.Entries["mosaik-ready"].Description, StringComparison.Ordinal);
        Assert.Equal(HealthStatus.Healthy, (await Hosts.CheckAsync(host, "live")).Status);

        using var other = Hosts.Build(
            static s => s.AddMosaik("shop").AddGroup("counter", static _ => new Counter()),
            "Groups:counter:Key=" + Hosts.GroupKey,
            "Groups:counter:Safety=majority: 2",
            "Peers:0=" + Hosts.AddressOf(host));
        await other.StartAsync(TestContext.Current.CancellationToken);
        await host.Services.GetRequiredService<Group<int, Unit, int, int>>().When.Online();

        // Readiness also needs a settled voter set, which can follow in a later step. An election interrupts readiness.
        await BusyMachine.UntilAsync(async () => (await Hosts.CheckAsync(host, "ready")).Status == HealthStatus.Healthy);

        await host.Services.GetRequiredService<Network>().DisposeAsync();
        Assert.Equal(HealthStatus.Unhealthy, (await Hosts.CheckAsync(host, "live")).Status);
        await Hosts.StopAsync(other);
        await Hosts.StopAsync(host);
    }

    [Fact]
    public async Task A_failed_state_machine_is_reported_as_stopped_and_not_as_waiting_for_a_leader()
    {
        using var host = Hosts.Build(
            static s => s.AddMosaik("shop").AddGroup("counter", static _ => new Counter { Fails = true }),
            "Groups:counter:Key=" + Hosts.GroupKey);
        await host.StartAsync(TestContext.Current.CancellationToken);
        var group = host.Services.GetRequiredService<Group<int, Unit, int, int>>();
        await group.When.Online().WaitAsync(TestContext.Current.CancellationToken);
        await Assert.ThrowsAsync<GroupTerminatedException>(async () => await group.ExecuteAsync(1, TestContext.Current.CancellationToken));
        await Assert.ThrowsAsync<GroupTerminatedException>(() => group.Completion);

        var ready = await Hosts.CheckAsync(host, "ready");
        Assert.StartsWith(
            "The group \"counter\" has stopped on this node: it failed with ", ready.Entries["mosaik-ready"].Description, StringComparison.Ordinal);
        Assert.Equal(HealthStatus.Healthy, (await Hosts.CheckAsync(host, "live")).Status); // a restart would apply the same command
        await Hosts.StopAsync(host);
    }

    [Fact]
    public async Task A_host_that_is_stopped_while_its_node_starts_leaves_none_behind()
    {
        var lines = new CapturedLog();
        using var stop = new CancellationTokenSource();
        using var mute = new System.Net.Sockets.TcpListener(System.Net.IPAddress.Loopback, 0);
        mute.Start();
        var host = Hosts.Build(
            s =>
            {
                s.AddSingleton<ILoggerProvider>(lines);
                s.AddMosaik("shop", options =>
                {
                    stop.Cancel();
                    return options with { OnlineTimeout = TimeSpan.FromMinutes(5) }; // the start waits for the relay, which never responds
                });
            },
            $"Relays:0=http://{mute.LocalEndpoint}");
        await Assert.ThrowsAnyAsync<OperationCanceledException>(() => host.StartAsync(stop.Token));
        host.Dispose();

        Assert.Contains(lines, static line => line.StartsWith("Network ", StringComparison.Ordinal) && line.EndsWith(" stopped", StringComparison.Ordinal));
    }

    [Fact]
    public async Task A_leader_only_service_runs_on_one_node_and_moves_with_the_leadership()
    {
        var runs = new JobTracker();
        var first = Build();
        await first.StartAsync(TestContext.Current.CancellationToken);
        await runs.RunsInAsync(first);
        var second = Build("Peers:0=" + Hosts.AddressOf(first));
        await second.StartAsync(TestContext.Current.CancellationToken);
        await second.Services.GetRequiredService<Group<Unit, Unit, Unit>>().When.Online();

        // On a busy machine, leadership may already have moved.
        var leader = await runs.RunsInOneAsync();
        var follower = leader == first ? second : first;
        await Hosts.StopAsync(leader);
        await runs.RunsInAsync(follower);
        await Hosts.StopAsync(follower);
        await runs.RunsInAsync();

        IHost Build(params string[] settings)
        {
            IHost? host = null;
            host = Hosts.Build(
                s =>
                {
                    s.AddSingleton(runs);
                    s.AddSingleton(_ => new Owner(host!)); // resolved only after the host has started
                    s.AddMosaik("shop").AddGroup("jobs").AddLeaderOnly<Job>("jobs");
                },
                [.. settings, "Groups:jobs:Key=" + Hosts.GroupKey]);
            return host;
        }
    }

    [Fact]
    public async Task A_leader_only_service_cancels_its_start_when_leadership_is_lost()
    {
        var starting = new StartSignals();
        using var host = Hosts.Build(
            s =>
            {
                s.AddSingleton(starting);
                s.AddMosaik("shop").AddGroup("jobs").AddLeaderOnly<SlowStart>("jobs");
            },
            "Groups:jobs:Key=" + Hosts.GroupKey);
        await host.StartAsync(TestContext.Current.CancellationToken);
        await starting.HasBegun.Task;
        await host.Services.GetRequiredService<Group<Unit, Unit, Unit>>().DisposeAsync();
        await starting.HasEnded.Task;
        await Hosts.StopAsync(host);
    }

    [Fact]
    public async Task Several_networks_live_in_one_host()
    {
        using var host = Hosts.Build(
            static s =>
            {
                s.AddMosaik("shop");
                s.AddKeyedMosaik("audit").AddMap<string, int>("log");
            },
            "Networks:audit:Listen=127.0.0.1:0",
            "Networks:audit:Tags:0=auditor");
        await host.StartAsync(TestContext.Current.CancellationToken);

        var audit = host.Services.GetRequiredKeyedService<Network>("audit");
        Assert.Equal(Primitives.NetworkId.From("audit"), audit.NetworkId);
        Assert.Equal(Primitives.NetworkId.From("shop"), host.Services.GetRequiredService<Network>().NetworkId);
        Assert.Equal([Primitives.Tag.From("auditor")], audit.Discovery.Catalog.Local.Entry.Tags);
        var log = host.Services.GetRequiredService<Map<string, int>>();
        await log.When.Online();
        await log.SetAsync("opened", 1);
        await Hosts.StopAsync(host);
    }

    [Fact]
    public async Task Two_networks_have_a_collection_of_the_same_name()
    {
        using var host = Hosts.Build(
            static s =>
            {
                s.AddKeyedMosaik("audit").AddMap<string, int>("stock");
                s.AddMosaik("shop").AddMap<string, int>("stock");
            },
            "Networks:audit:Listen=127.0.0.1:0");
        await host.StartAsync(TestContext.Current.CancellationToken);

        var shop = host.Services.GetRequiredKeyedService<Map<string, int>>("stock");
        var audit = host.Services.GetRequiredKeyedService<Map<string, int>>("audit:stock");
        await shop.When.Online();
        await audit.When.Online();
        await shop.SetAsync("apple", 1);
        await audit.SetAsync("apple", 2);
        Assert.Equal((1, 2), (shop["apple"], audit["apple"]));
        await Hosts.StopAsync(host);
    }

    [Fact]
    public void Two_services_of_one_type_are_told_apart_by_name()
    {
        using var host = Hosts.Build(static s => s.AddMosaik("shop").AddMap<string, int>("stock").AddMap<string, int>("orders"));

        Assert.NotSame(
            host.Services.GetRequiredKeyedService<Map<string, int>>("stock"),
            host.Services.GetRequiredKeyedService<Map<string, int>>("orders"));
        var error = Assert.Throws<InvalidOperationException>(() => host.Services.GetRequiredService<Map<string, int>>());
        Assert.Contains("[FromKeyedServices", error.Message, StringComparison.Ordinal);
    }
}
