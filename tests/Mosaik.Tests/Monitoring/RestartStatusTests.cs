using Mosaik.Collections;
using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Tests.Codecs;

namespace Mosaik.Tests.Monitoring;

/// <summary>The status while replicas stop, restart, and deploy a release that is refused.</summary>
public sealed class RestartStatusTests : IDisposable
{
    private static readonly string[] Replicas = ["orders-1", "orders-2", "orders-3"];

    private readonly WatchedShop _shop = new(seed: 5);

    public void Dispose() => _shop.Dispose();

    [Theory]
    [InlineData(0.0, true), InlineData(0.2, true), InlineData(1.0, true), InlineData(3.0, true), InlineData(8.0, true), InlineData(12.0, true)]
    [InlineData(0.0, false), InlineData(0.2, false), InlineData(1.0, false), InlineData(3.0, false), InlineData(8.0, false), InlineData(12.0, false)]
    public void A_graceful_stop_soon_after_a_restart_is_no_crash(double uptimeSeconds, bool isObserver) => _shop.World.Run(async () =>
    {
        await _shop.StartOrdersAsync();
        await _shop.StartAsync("reports");
        await _shop.WatchAsync(isObserver: isObserver);
        await _shop.DelayAsync(20);
        for (var round = 0; round < 2; round++)
        {
            await _shop["reports"].DisposeAsync();
            await _shop.DelayAsync(1);
            await _shop.RestartAsync("reports");
            await _shop.DelayAsync(uptimeSeconds);
        }

        await _shop["reports"].DisposeAsync();

        for (var i = 0; i < 200; i++, await _shop.DelayAsync(0.1))
            Assert.True(_shop.Overview.Health.Level == Level.Healthy, $"{i / 10.0} s after the stop: {_shop.Overview.Health.Headline}");
        Assert.DoesNotContain(_shop.Overview.Nodes, static node => node.Name == "reports");
    });

    [Fact]
    public void A_crash_soon_after_a_restart_is_reported() => _shop.World.Run(async () =>
    {
        await _shop.StartOrdersAsync();
        await _shop.StartAsync("reports");
        await _shop.WatchAsync();
        await _shop["reports"].DisposeAsync();
        await _shop.RestartAsync("reports");
        await _shop.DelayAsync(4);

        _shop.World.Crash(_shop["reports"]);

        await _shop.WaitForHeadlineAsync("reports does not answer.", withinSeconds: 10);
    });

    [Theory, InlineData(true), InlineData(false)]
    public void Replicas_that_have_all_restarted_are_not_healthy_before_they_have_a_leader(bool isGraceful) => _shop.World.Run(async () =>
    {
        await _shop.StartOrdersAsync(hasDisks: true);
        await _shop.DelayAsync(20);
        foreach (var name in isGraceful ? [] : Replicas)
            _shop.World.Crash(_shop[name]);
        await Task.WhenAll(Replicas.Select(name => _shop[name].DisposeAsync().AsTask()));
        List<Map<string, int>> maps = [];
        foreach (var name in Replicas)
            maps.Add((await _shop.RestartAsync(name)).Collections.Map<string, int>("carts", WatchedShop.ThreeVoters));
        await using var watcher = _shop[Replicas[0]].Monitor.CreateWatcher(new WatchSettings { IncludesSelf = true });

        List<NetworkOverview> overviews = [];
        for (var i = 0; i < 1000; i++, await _shop.DelayAsync(0.01))
            overviews.Add(watcher.Overview);

        var withoutLeader = overviews.Distinct().Where(static overview => overview.Groups is [{ Leader: null, Voters.Count: > 0 }]).ToList();
        Assert.NotEmpty(withoutLeader);
        Assert.All(withoutLeader, static overview => Assert.NotEqual(Level.Healthy, overview.Health.Level));
        Assert.Equal(Level.Healthy, watcher.Overview.Health.Level);
        Assert.All(maps, static map => Assert.Single(map));
    });

    [Fact]
    public void Removing_data_is_not_advised_while_a_release_is_refused() => _shop.World.Run(async () =>
    {
        var node = await _shop.StartAsync("web", hasDisk: true, configure: static options => options with { Replicas = 1 });
        await node.Jobs.WorkQueue<string>("jobs", new() { ConsumerGroups = ["mail"] }).EnqueueAsync("job");
        var first = node.Collections.Database("main", static schema => new FirstRelease(schema));
        await first.When.Online();
        await first.Customers.SetAsync(1, new("ann", 250));
        await node.DisposeAsync();

        // This release has retired a table, which its rollback needs again.
        node = await _shop.RestartAsync("web");
        node.Jobs.WorkQueue<string>("jobs", new() { ConsumerGroups = ["mail"] });
        var refused = node.Collections.Database("main", static schema => new RefusedRelease(schema));
        await _shop.DelayAsync(20);
        var health = (await _shop.WatchAsync()).Health;

        Assert.Contains(health.Problems, static problem => problem.Code == "schema-refused");
        Assert.Contains("refused release", Assert.Single(health.Problems, static problem => problem.Code == "no-worker").Fix, StringComparison.Ordinal);
        Assert.DoesNotContain(health.Notices, static notice => notice.Code == "schema-unused");

        await refused.DisposeAsync();
        await _shop.DelayAsync(10);
        Assert.Contains("remove-group", Assert.Single(_shop.Overview.Health.Problems, static problem => problem.Code == "no-worker").Fix, StringComparison.Ordinal);
    });

    private sealed class FirstRelease(DatabaseSchema schema) : Database(schema)
    {
        public Table<int, JsonChanges.Customer> Customers { get; } = schema.Table<int, JsonChanges.Customer>("customers");

        public Table<int, string> Notes { get; } = schema.Table<int, string>("notes");
    }

    private sealed class RefusedRelease(DatabaseSchema schema) : Database(schema)
    {
        public Table<int, JsonChanges.Retyped> Customers { get; } = schema.Table<int, JsonChanges.Retyped>("customers");
    }
}
