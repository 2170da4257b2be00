using Mosaik.Groups;
using Mosaik.Monitoring.Driver;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Monitoring.Protocol.Details;
using Mosaik.Monitoring.Protocol.Watching;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Monitoring;

/// <summary>A slow node or a starved watcher is not mistaken for an outage.</summary>
public sealed class SlownessTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    [Theory, InlineData(0, 3), InlineData(30, 8)]
    public void A_late_node_is_slow_and_a_silent_node_is_down(int patience, int roundTrip)
    {
        using var shop = new WatchedShop(1);
        shop.World.Run(async () =>
        {
            await shop.StartAsync("web-1");
            await shop.WatchAsync(new WatchSettings { Patience = patience * Second });
            shop.World.Links.Default = new LinkConditions { MinLatency = roundTrip * Second / 2, MaxLatency = roundTrip * Second / 2 };
            await shop.DelayAsync(patience == 0 ? 10 : 0); // without patience, the watcher learns from the first late response
            for (var i = 0; i < 60; i++)
                Assert.Empty((await shop.Watcher.WaitForNextAsync(default)).Health.Problems);
            Assert.Equal("web-1 is running, but answers slowly.", Assert.Single(shop.Overview.Health.Notices).Summary);

            shop.World.Links.Default = new LinkConditions();
            await shop.DelayAsync(20);
            Assert.Empty(shop.Overview.Health.Notices);

            shop.Partition(["web-1"], ["laptop"]);
            await shop.DelayAsync(5);
            Assert.False(shop.Overview is { IsSettled: true, Health.Level: Level.Healthy });
            Assert.Contains("requests time out", (await shop.WaitForHeadlineAsync("web-1 does not answer.", patience))?.Cause, StringComparison.Ordinal);
            await shop.DelayAsync(30);
            Assert.Equal(OutageReason.NoResponse, shop.Overview.Nodes[0].Outage?.Why);
        });
    }

    [Theory, InlineData("orders-1"), InlineData("copy")]
    public void A_node_behind_a_snapshot_transfer_is_not_down_until_it_fails(string watching)
    {
        using var shop = new WatchedShop(1);
        shop.World.Run(async () =>
        {
            var source = (await shop.StartAsync("orders-1")).Collections.Table<int, string>("rows", new() { Safety = Safety.Majority(1) });
            await source.When.Online();
            for (var key = 0; key < 600; key++)
                await source.SetAsync(key, new string('x', 10_000));
            await shop.StartAsync("copy");
            shop.World.Links.Default = new LinkConditions { Bandwidth = 100_000 };
            await using var watcher = shop[watching].Monitor.CreateWatcher(new WatchSettings { IncludesSelf = true });
            _ = shop["copy"].Collections.Table<int, string>("rows", new() { Safety = Safety.Majority(1) });
            for (var i = 0; i < 80; i++)
                Assert.DoesNotContain((await watcher.WaitForNextAsync(default)).Nodes, static node => node.Outage is not null);
            Assert.Contains(watcher.Overview.Nodes, static node => node.SlowResponse is not null);

            // The link still delivers the data that it has queued.
            shop.Partition(["orders-1"], ["copy"]);
            await shop.DelayAsync(20);
            Assert.Contains(watcher.Overview.Nodes, static node => node.Outage is not null);
        });
    }

    [Fact]
    public void Only_bulk_traffic_postpones_an_outage()
    {
        var pending = new PollReachability(3 * Second).WithResponse(default).WithRequest(default).WithTraffic(1_000_000, default);

        Assert.NotNull(pending.WithTraffic(1_005_000, 3 * Second).GetOutageReason(3 * Second));
        Assert.NotNull(pending.WithTraffic(1_100_000, 60 * Second).GetOutageReason(60 * Second));
        Assert.NotNull(pending.WithTraffic(0, 3 * Second).GetOutageReason(3 * Second));
        var busy = pending.WithTraffic(2_000_000, 10 * Second);
        Assert.Null(busy.GetOutageReason(12 * Second));
        Assert.NotNull(busy.GetOutageReason(13 * Second));
    }

    [Fact]
    public void A_stall_of_the_watcher_neither_causes_nor_hides_an_outage()
    {
        var stalled = new PollReachability(3 * Second).WithResponse(default).WithRequest(default).WithLocalStall(60 * Second, 61 * Second);

        Assert.Null(stalled.GetOutageReason(62 * Second));
        Assert.Null(stalled.WithResponse(61 * Second).SlowResponse);
        Assert.NotNull(stalled.GetOutageReason(63 * Second));
        Assert.NotNull(stalled.WithLocalStall(60 * Second, 124 * Second).GetOutageReason(124 * Second));
    }

    [Theory, InlineData(1), InlineData(3)]
    public void A_starved_watcher_says_so_instead_of_advising_a_restart(int nodeCount)
    {
        var nodes = Enumerable.Range(1, nodeCount).Select(static i => CreateNode(i, NodeState.Unresponsive) with { Outage = (default, OutageReason.NoResponse) });

        var problem = Assert.Single(HealthAnalyzer.Analyze(new NetworkOverview("shop", default) { Nodes = [.. nodes], WatcherStall = 8 * Second }).Problems);

        Assert.Contains("was itself stalled for 8 s", problem.Cause, StringComparison.Ordinal);
        Assert.StartsWith("Before you restart a node", problem.Fix, StringComparison.Ordinal);
    }

    [Fact]
    public void Timeouts_between_slow_nodes_are_not_called_a_partition()
    {
        NodeView[] nodes = [CreateNode(1, NodeState.Up), CreateNode(2, NodeState.Up) with { SlowResponse = 6 * Second }];
        var overview = new NetworkOverview("shop", default) { Nodes = nodes, Paths = [new(nodes[0].Id, nodes[1].Id, PeerProbeState.Unresponsive)] };

        Assert.Equal("node-slow", Assert.Single(HealthAnalyzer.Analyze(overview).Problems).Code);
    }

    private static NodeView CreateNode(int number, NodeState state) => new(SecretKey.FromText($"node {number}").PeerId, $"web-{number}", state);
}
