using System.Globalization;
using Mosaik.Diagnostics;
using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Streams;

namespace Mosaik.Tests.Monitoring;

/// <summary>
/// Full nodes with one fault per test. The health report must name the fault and its fix within 5 s, and clear once it is fixed.
/// </summary>
/// <remarks><c>MOSAIK_WATCH_SEEDS=50</c> runs each test with 50 seeds.</remarks>
public sealed class PreparedNetworkTests
{
    private const string Healthy = "The network is healthy.";

    private static readonly ulong Seeds = ulong.Parse(Environment.GetEnvironmentVariable("MOSAIK_WATCH_SEEDS") ?? "1", CultureInfo.InvariantCulture);

    [Fact]
    public void A_healthy_network_stays_healthy_and_shows_names_voters_and_paths() => Run(async shop =>
    {
        await shop.StartOrdersAsync();
        await shop.StartAsync("shy", configure: static options => options with { SharesStatus = false });
        await shop.DelayAsync(3);
        var overview = await shop.WatchAsync();
        var carts = Assert.Single(overview.Groups);
        Assert.Equal(("carts", 3, 3, 2), (carts.Name, carts.PresentVoterCount, carts.Voters.Count, carts.Quorum));
        Assert.InRange(carts.WriteLatency.GetValueOrDefault().TotalMilliseconds, 1, 20);
        Assert.Equal(["ams", "ams", "fra"], overview.Nodes.SelectMany(static node => node.Tags).Select(static tag => tag.Name).Order(StringComparer.Ordinal));
        Assert.Equal(NodeState.UpWithoutStatus, overview.Nodes.Single(node => node.Id == shop["shy"].Local.Id).State);
        Assert.Equal(6, overview.Paths.Count(path => path.To != shop["shy"].Local.Id && path.Rtt > TimeSpan.Zero));
        for (var i = 0; i < 60; i++)
            Assert.Equal(Healthy, (await shop.Watcher.WaitForNextAsync(default)).Health.Headline);
    });

    [Fact]
    public void A_node_is_killed() => Run(async shop =>
    {
        await shop.StartOrdersAsync();
        await shop.WatchAsync();
        var killedAt = shop.World.Time.GetUtcNow();
        shop.World.Crash(shop["orders-2"]);
        var problem = await shop.WaitForHeadlineAsync("orders-2 does not answer.");
        Assert.Equal("'carts' still accepts writes with 2 of 3 voters, but cannot lose another one.", problem?.Impact);
        Assert.InRange(problem?.Since ?? default, killedAt.AddSeconds(-1), killedAt.AddSeconds(1));
        var dead = shop.Overview.Nodes.Single(static node => node.Name == "orders-2");
        Assert.Equal((NodeState.Unresponsive, null, null, null), (dead.State, dead.Rtt, dead.Uptime, dead.Path));
        await shop.DelayAsync(20);
        Assert.Single(shop.Overview.Events, static item => item.Text == "orders-2 stopped answering");

        // A watcher that starts later learns the name and the time from the remaining nodes.
        var late = await shop.WatchAsync(name: "late");
        Assert.Equal("orders-2 does not answer.", late.Health.Headline);
        Assert.InRange(late.Health.Problems[0].Since ?? default, killedAt.AddSeconds(-20), killedAt.AddSeconds(6));

        (await shop.RestartAsync("orders-2")).Collections.Map<string, int>("carts", WatchedShop.ThreeVoters);
        await shop.WaitForHeadlineAsync(Healthy);
    });

    [Theory, InlineData(3), InlineData(45), InlineData(120)]
    public void A_watcher_that_starts_during_an_outage_gives_a_range_that_contains_its_start(int secondsLater) => Run(async shop =>
    {
        await shop.StartOrdersAsync();
        await shop.DelayAsync(25);
        var crashedAt = shop.World.Time.GetUtcNow();
        shop.World.Crash(shop["orders-2"]);
        await shop.DelayAsync(secondsLater);

        var problem = Assert.Single((await shop.WatchAsync()).Health.Problems);
        Assert.InRange(problem.Since.GetValueOrDefault(), crashedAt.AddSeconds(-25), crashedAt);
        Assert.InRange(problem.LatestStart.GetValueOrDefault(), crashedAt, crashedAt.AddSeconds(40));
    });

    [Fact]
    public void A_node_comes_back_with_a_new_key() => Run(async shop =>
    {
        await shop.StartAsync("web-1");
        await shop.StartAsync("web-2");
        await shop.WatchAsync();
        shop.World.Crash(shop["web-2"]);
        Assert.Equal("No group depends on it.", (await shop.WaitForHeadlineAsync("web-2 does not answer."))?.Impact);
        await shop.StartAsync("web-3");
        await shop.DelayAsync(5);
        await shop.WaitForHeadlineAsync("web-2 does not answer.", 0);
        await shop.RestartAsync("web-2", keepsKey: false);
        await shop.WaitForHeadlineAsync(Healthy);
        Assert.Equal(["web-1", "web-2", "web-3"], shop.Overview.Nodes.Select(static node => node.Name).Order(StringComparer.Ordinal));
    });

    [Fact]
    public void A_leader_that_leaves_is_an_event_with_a_reason() => Run(async shop =>
    {
        await shop.StartAsync("first");
        await shop.StartOrdersAsync();
        var leader = (await shop.WatchAsync()).GetNodeName(shop.Overview.Groups[0].Leader.GetValueOrDefault());
        await shop.DelayAsync(20);
        await shop[leader].DisposeAsync();
        await shop.WaitForHeadlineAsync("'carts' has 2 of 3 voters.");
        await shop.DelayAsync(2);
        Assert.Contains(shop.Overview.Events, item => (item.Text, item.Reason) == ($"{leader} left", "It shut down gracefully."));
        Assert.Equal($"The previous leader, {leader}, left.", shop.Overview.Events.First(static item => item.Text.EndsWith(" became the leader of 'carts'", StringComparison.Ordinal)).Reason);
    });

    [Fact]
    public void A_member_that_starts_later_reports_no_old_election_or_roster_change() => Run(async shop =>
    {
        await shop.StartOrdersAsync();
        await shop["orders-3"].DisposeAsync();
        await (await shop.StartAsync("orders-4")).Collections.Map<string, int>("carts", WatchedShop.ThreeVoters).When.Online();
        await shop.DelayAsync(30);
        var startedAt = shop.World.Time.GetUtcNow();
        await (await shop.StartAsync("orders-5")).Collections.Map<string, int>("carts", WatchedShop.ThreeVoters).When.Online();

        var events = (await shop.WatchAsync()).Events.Where(static item => item.Data.Kind is NodeEventKind.NewLeader or NodeEventKind.VoterRemoved).ToList();
        Assert.Contains(events, static item => item.Data.Kind == NodeEventKind.NewLeader);
        Assert.Contains(events, static item => item.Data.Kind == NodeEventKind.VoterRemoved);
        Assert.DoesNotContain(events, item => item.At >= startedAt);
    });

    [Fact]
    public void A_watcher_that_starts_after_an_outage_counts_the_quiet_time_from_its_end() => Run(async shop =>
    {
        await shop.StartOrdersAsync(hasDisks: true);
        await shop.DelayAsync(15);
        shop.Partition(["orders-3"], ["orders-1", "orders-2"]);
        await shop.DelayAsync(90);
        var endedAt = shop.World.Time.GetUtcNow();
        shop.World.Heal();
        await shop.DelayAsync(60);

        var overview = await shop.WatchAsync();
        Assert.Equal(Healthy, overview.Health.Headline);
        Assert.InRange(overview.LastProblemAt.GetValueOrDefault(), endedAt, endedAt.AddSeconds(50));
    });

    [Fact]
    public void The_same_event_in_several_groups_is_displayed_once() => Run(async shop =>
    {
        var node = await shop.StartAsync("web-1");
        string[] names = ["carts", "notes", "stock"];
        await Task.WhenAll(names.Select(async name => await node.Collections.Map<string, int>(name).When.Online()));
        var overview = await shop.WatchAsync();
        Assert.Equal(3, overview.Events.Count);
        Assert.Equal("web-1 became the leader of 'carts', 'notes' and 'stock'", Assert.Single(overview.MergedEvents).Text);
    });

    [Fact]
    public void A_node_is_not_reported_as_failed_if_discovery_misses_its_leave_notification() => Run(async shop =>
    {
        await shop.StartAsync("web-1");
        await shop.WatchAsync(isObserver: false);
        var visitor = await shop.StartAsync("visitor");
        await shop.DelayAsync(2);
        var entry = visitor.Discovery.Me.Entry;
        await visitor.DisposeAsync();
        await shop.DelayAsync(1);
        Assert.True(await shop["laptop"].Discovery.InsertAsync(entry));
        for (var i = 0; i < 20; i++)
            Assert.Equal(Healthy, (await shop.Watcher.WaitForNextAsync(default)).Health.Headline);
        Assert.NotNull(shop["laptop"].Discovery.Catalog.Get(entry.Id));
        Assert.Equal(["web-1"], shop.Overview.Nodes.Select(static node => node.Name));
        Assert.Empty(shop.Overview.Events);
        Assert.Contains(shop.Overview.TransientEvents, static item => item.Text == "visitor left");
    });

    [Fact]
    public void The_network_is_split() => Run(async shop =>
    {
        await shop.StartOrdersAsync();
        foreach (var (name, place) in new[] { ("web-1", "ams"), ("web-2", "fra") })
            await (await shop.StartAsync(name, place)).Collections.Map<string, int>("sessions").When.Online();
        await shop.WatchAsync();
        shop.Partition(["orders-1", "orders-3", "web-1"], ["orders-2", "web-2"]);
        var problem = await shop.WaitForHeadlineAsync("The network is partitioned: ams and fra cannot reach each other.");
        await shop.DelayAsync(45);
        Assert.Equal(problem?.Since, Assert.Single(shop.Overview.Health.Problems).Since);
        Assert.Equal("'sessions' accepts writes on each side; they are merged when the partition heals. 'carts' accepts writes only on the side that has a quorum.", shop.Overview.Health.Problems[0].Impact);
        Assert.StartsWith("Allow UDP between ams and fra", problem?.Fix, StringComparison.Ordinal);
        Assert.Equal(problem?.Summary, (await shop.WatchAsync(name: "late")).Health.Headline);
        shop.World.Heal();
        await shop.WaitForHeadlineAsync(Healthy, 10);
    });

    [Fact]
    public void Two_nodes_do_not_reach_each_other() => Run(async shop =>
    {
        await shop.StartOrdersAsync();
        var overview = await shop.WatchAsync();
        string[] followers = [.. overview.Nodes.Where(node => node.Id != overview.Groups[0].Leader).Select(static node => node.Name).Order(StringComparer.Ordinal)];
        shop.Partition([followers[0]], [followers[1]]);
        await shop.WaitForHeadlineAsync($"{followers[0]} and {followers[1]} cannot reach each other.");
        shop.World.Heal();
        await shop.WaitForHeadlineAsync(Healthy);
    });

    [Theory]
    [InlineData(LagPolicy.Skip), InlineData(LagPolicy.Disconnect)]
    public void A_consumer_is_too_slow(LagPolicy policy) => Run(async shop =>
    {
        var prices = (await shop.StartAsync("prices-1")).Streams.Produce("prices", new ProducerOptions<byte[]> { Lagging = policy, BufferSize = 8 });
        var options = new ConsumerOptions<byte[]> { QueueSize = 4, MaxReadAheadBytes = 256 * 1024 };
        var (quick, slow) = ((await shop.StartAsync("web-1")).Streams.Consume("prices", options), (await shop.StartAsync("audit-1")).Streams.Consume("prices", options));
        await shop.WatchAsync();
        var (pause, isOver) = (0.0, false);
        Task[] work = [WriteAsync(), ReadAsync(quick, static () => 0), ReadAsync(slow, () => pause)];
        await shop.DelayAsync(3);
        await shop.WaitForHeadlineAsync(Healthy, 0);

        pause = 0.1;
        while (prices.Consumers.Count == 2 && prices.Consumers.All(static consumer => consumer.Dropped == 0))
            await shop.DelayAsync(0.1); // buffers on the way fill first
        const string sentence = "audit-1 is too slow for 'prices' and misses messages.";
        await shop.WaitForHeadlineAsync(sentence);
        await shop.DelayAsync(3);
        for (var i = 0; i < 20; i++)
            Assert.Equal(sentence, (await shop.Watcher.WaitForNextAsync(default)).Health.Headline);
        Assert.Contains("LagPolicy.SlowProducer", shop.Overview.Health.Problems[0].Fix, StringComparison.Ordinal);
        Assert.Equal(["audit-1"], shop.Overview.Streams[0].Consumers.Where(static c => c.MissedCount > 0).Select(c => shop.Overview.GetNodeName(c.Node)));
        Assert.Single(shop.Overview.Events, static item => item.Text == "audit-1 missed messages of 'prices'");

        pause = 0;
        await shop.WaitForHeadlineAsync(Healthy);
        isOver = true;
        await work[0];
        await quick.DisposeAsync();
        await slow.DisposeAsync();
        await Task.WhenAll(work);

        async Task WriteAsync()
        {
            for (var datum = new byte[32 * 1024]; !isOver; await shop.DelayAsync(0.02))
                await prices.WriteAsync(datum);
        }

        async Task ReadAsync(Consumer<byte[]> consumer, Func<double> pauseNow)
        {
            await foreach (var _ in consumer.ReadAllAsync())
                await shop.DelayAsync(pauseNow());
        }
    });

    [Fact]
    public void Two_of_three_voters_are_gone() => Run(async shop =>
    {
        await shop.StartOrdersAsync(hasDisks: true);
        await shop.WatchAsync();
        shop.World.Crash(shop["orders-2"]);
        shop.World.Crash(shop["orders-3"]);
        var problem = await shop.WaitForHeadlineAsync("'carts' has lost its quorum: 2 of 3 voters are unavailable.");
        Assert.Equal(
            (Level.Unhealthy, "Writes wait or fail. Local reads still work on orders-1. orders-2 and orders-3 had a data directory."),
            (problem?.Level, problem?.Impact));
        Assert.EndsWith("A restarted voter needs its data directory.", problem?.Fix, StringComparison.Ordinal);
        await shop.DelayAsync(20);
        Assert.Single(shop.Overview.Health.Problems);
        foreach (var name in new[] { "orders-2", "orders-3" })
            (await shop.RestartAsync(name)).Collections.Map<string, int>("carts", WatchedShop.ThreeVoters);
        await shop.WaitForHeadlineAsync(Healthy);
    });

    [Fact]
    public void Two_voters_restart_without_their_state() => Run(async shop =>
    {
        await shop.StartOrdersAsync();
        await shop.WatchAsync();
        shop.World.Crash(shop["orders-2"]);
        shop.World.Crash(shop["orders-3"]);
        await shop.DelayAsync(8);
        foreach (var name in new[] { "orders-2", "orders-3" })
            (await shop.RestartAsync(name)).Collections.Map<string, int>("carts", WatchedShop.ThreeVoters);
        var problem = await shop.WaitForHeadlineAsync("'carts' has lost its quorum: 2 of 3 voters have restarted without their state.");
        Assert.Contains("keep orders-1 running, and run 'mosaik cluster recover'", problem?.Fix, StringComparison.Ordinal);
    });

    [Fact]
    public void A_disk_is_full() => Run(async shop =>
    {
        var maps = await shop.StartOrdersAsync(hasDisks: true);
        await shop.WatchAsync();
        var victim = Enumerable.Range(1, 3).Last(i => shop[$"orders-{i}"].Local.Id != shop.Overview.Groups[0].Leader);
        var name = $"orders-{victim}";
        shop.Disks[name].Capacity = 0;
        for (var i = 0; i < 200 && maps[victim - 1].MissingVoters is null; i++)
            await maps[0].SetAsync(new string('x', 50_000) + i, i);
        var problem = await shop.WaitForHeadlineAsync($"{name} is waiting to rejoin 'carts'.");
        Assert.Contains("free up space", problem?.Fix, StringComparison.Ordinal);
        shop.Disks[name].Capacity = long.MaxValue;
        await shop.WaitForHeadlineAsync(Healthy);
    });

    [Fact]
    public void Only_readers_run() => Run(async shop =>
    {
        (await shop.StartAsync("web-1")).Collections.MapReader<string, int>("settings");
        await shop.DelayAsync(10);
        await shop.WatchAsync();
        Assert.StartsWith("If only readers are running, start a writer.", (await shop.WaitForHeadlineAsync("'settings' has no leader and cannot accept writes.", 0))?.Fix, StringComparison.Ordinal);
        await (await shop.StartAsync("admin")).Collections.Map<string, int>("settings").When.Online();
        await shop.WaitForHeadlineAsync(Healthy);
    });

    [Fact]
    public void Types_do_not_match() => Run(async shop =>
    {
        var prices = (await shop.StartAsync("prices-1")).Streams.Produce<byte>("prices");
        (await shop.StartAsync("audit-1")).Streams.Consume<string>("prices");
        await shop.WatchAsync();
        await prices.WriteAsync(100);
        Assert.Equal("The messages from prices-1 do not match the consumer's type.", (await shop.WaitForHeadlineAsync("audit-1 cannot deserialize messages of 'prices'."))?.Cause);
        await shop["audit-1"].DisposeAsync();
        (await shop.RestartAsync("audit-1")).Streams.Consume<byte>("prices");
        await shop.WaitForHeadlineAsync(Healthy);
    });

    [Fact]
    public void A_node_was_started_in_another_network() => Run(async shop =>
    {
        await shop.StartAsync("web-1");
        await shop.WatchAsync();
        var stranger = await shop.World.StartAsync("Shop");
        await Assert.ThrowsAsync<Mosaik.Discovery.DiscoveryException>(async () => await shop["web-1"].SyncWithAsync(stranger.Local.Address));
        var problem = await shop.WaitForHeadlineAsync($"{stranger.Local.Id:S} uses a different network name.");
        Assert.StartsWith("It is a configured peer of web-1", problem?.Cause, StringComparison.Ordinal);
    });

    [Fact]
    public void The_watcher_is_cut_off() => Run(async shop =>
    {
        await shop.StartOrdersAsync();
        await shop.WatchAsync();
        shop.Partition(["laptop"], ["orders-2"]);
        await shop.WaitForHeadlineAsync("orders-2 cannot be reached from this host.");
        shop.Partition(["laptop"], ["orders-1", "orders-3"]);
        await shop.WaitForHeadlineAsync("No node answers.");
        await shop.DelayAsync(330);
        Assert.Empty(shop["laptop"].Discovery.Catalog.Peers);
        await shop.WaitForHeadlineAsync("No node answers.", 0);
        shop.World.Heal();
        await shop.WaitForHeadlineAsync(Healthy, 120);
    });

    [Fact]
    public void Nodes_probe_each_other_only_while_a_watcher_is_active() => Run(async shop =>
    {
        await shop.StartOrdersAsync();
        await shop.WatchAsync();
        Assert.Equal(6, shop.Overview.Paths.Count);
        await shop.Watcher.DisposeAsync();
        await shop.DelayAsync(10);
        Assert.Empty((await shop.WatchAsync(new WatchSettings { ProbesPeers = false }, "late")).Paths);
    });

    [Fact]
    public void A_node_beyond_the_polling_limit_is_polled_when_another_leaves() => Run(async shop =>
    {
        await shop.StartAsync("web-1");
        await shop.StartAsync("web-2");
        var first = Assert.Single((await shop.WatchAsync(new WatchSettings { MaxPolledNodes = 1 })).Nodes, static node => node.State == NodeState.Up);
        await shop[first.Name].DisposeAsync();
        await shop.DelayAsync(8);
        Assert.Equal(NodeState.Up, Assert.Single(shop.Overview.Nodes).State);
    });

    private static void Run(Func<WatchedShop, Task> scenario)
    {
        for (var seed = 1UL; seed <= Seeds; seed++)
        {
            using var shop = new WatchedShop(seed);
            TestContext.Current.TestOutputHelper?.WriteLine($"seed {seed}");
            shop.World.Run(() => scenario(shop));
        }
    }
}
