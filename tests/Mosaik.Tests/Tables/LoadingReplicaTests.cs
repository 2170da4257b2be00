using Mosaik.Collections;
using Mosaik.Discovery.Protocol.Readiness;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Definitions;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Readiness;
using Mosaik.Monitoring.Protocol.Analysis;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Driver;
using Mosaik.Storage.Protocol;
using Mosaik.Tables.Protocol;
using Mosaik.Testing;
using Mosaik.Tests.Groups.Restarts;
using Mosaik.Tests.Monitoring;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Tables;

/// <summary>Replicas that load a database from their disks or from a peer.</summary>
public sealed class LoadingReplicaTests
{
    private const int RowCount = 120;

    private static readonly CollectionOptions ShortLog = new() { Safety = Safety.Majority(3), StateMachineSettings = new TableLimits(MaxRetainedCommands: 2) };

    public enum Interruption
    {
        None,
        PowerCut,
        SourceStops,
    }

    [Theory, InlineData(Interruption.None), InlineData(Interruption.PowerCut), InlineData(Interruption.SourceStops)]
    public void A_new_replica_saves_a_snapshot_during_its_transfer(Interruption interruption)
    {
        using var world = new StoredWorld { Latency = 0.0001 };
        world.Run(async () =>
        {
            var hosts = await world.StartAsync(3);
            var shops = Array.ConvertAll(hosts, static host => Open(host.Node));
            await world.DiscoverAllAsync();
            await UntilReadyAsync();
            await world.StopAsync(hosts[2]);
            await FillAsync(shops[0], textLength: 33_000);

            hosts[2].Disk = world.NewDisk();
            world.World.Transports.Links.Default = new LinkConditions { Bandwidth = 2_000_000 };
            await RestartAsync(2);
            var id = shops[2].GroupId;
            for (var i = 0; !IsSaving(); i++)
            {
                Assert.True(i < 3000 && CountRows(shops[2]) == 0, "The snapshot was not saved during its transfer.");
                await world.World.DelayAsync(0.01);
            }

            Assert.Equal(0, CountRows(shops[2])); // the load has its own state until it is complete
            if (interruption != Interruption.None)
            {
                var victim = interruption == Interruption.PowerCut ? 2 : Array.FindIndex(shops, static shop => !shop.Instance.Group.IsLeader);
                await world.CutPowerAsync(hosts[victim]);
                await RestartAsync(victim);
            }

            await UntilReadyAsync();
            await shops[2].Orders.SetAsync(RowCount, new Order(RowCount, "last"));
            await world.World.DelayAsync(3);
            if (interruption == Interruption.None)
                Assert.InRange(hosts[2].Disk!.BytesWritten, RowCount * 33_000, RowCount * 33_000 * 3 / 2); // the snapshot was written once

            // Alone, the replica can have its rows only from its own disk.
            await world.CutPowerAsync(hosts);
            await RestartAsync(2);
            await world.World.DelayAsync(3);
            Assert.Equal(RowCount + 1, CountRows(shops[2]));
            await RestartAsync(0);
            await shops[2].When.Online();
            Assert.Equal(Enumerable.Range(0, RowCount + 1), shops[2].Orders.Select(static row => row.Value.Number));
            Assert.Equal(7, (await shops[2].GetSnapshotAsync()).Find(shops[2].ByNumber, 7)?.Key);

            bool IsSaving() => hosts[2].Disk!.Used > 0 && hosts[2].FolderOf(id).ListFiles().Contains(SnapshotWriter.TempFileName, StringComparer.Ordinal);

            Task UntilReadyAsync() => world.World.UntilAsync(() => hosts.All(static host => host.Node.CheckReadiness().IsReady), 120, "all replicas are ready");

            async Task RestartAsync(int replica)
            {
                await world.StartAsync(hosts[replica]);
                shops[replica] = Open(hosts[replica].Node);
                await world.DiscoverAllAsync();
            }
        });
    }

    [Fact]
    public void A_large_load_logs_its_progress()
    {
        using var world = new StoredWorld { Limits = new() };
        world.Run(async () =>
        {
            var hosts = await world.StartAsync(2);
            var options = ShortLog with { Safety = Safety.Majority(1) };
            await FillAsync(Open(hosts[0].Node, options), textLength: 150_000);
            var newcomer = Open(hosts[1].Node, options);
            await world.DiscoverAllAsync();
            await newcomer.When.Online();
            await world.World.DelayAsync(3);
            await world.StopAsync(hosts[1]);
            await world.StartAsync(hosts[1]);
            await Open(hosts[1].Node, options).When.Online();
            Assert.Collection(
                hosts[1].Log.Lines.Where(static line => line.Id is 9490 or 9491).Select(static line => line.Text),
                static text => Assert.EndsWith("is loading its data: it has received 16 MiB of a peer's snapshot.", text, StringComparison.Ordinal),
                static text => Assert.Contains("this node has loaded", text, StringComparison.Ordinal),
                static text => Assert.EndsWith("is loading its data: it is reading its snapshot, and has read 0% of 17 MiB.", text, StringComparison.Ordinal),
                static text => Assert.Contains("has loaded 17 MiB in", text, StringComparison.Ordinal));
        });
    }

    [Theory]
    [InlineData(1, false), InlineData(2, false), InlineData(3, false), InlineData(1, true), InlineData(2, true), InlineData(3, true)]
    public void Loading_replicas_are_reported_as_such_and_get_no_other_advice(int loadingCount, bool addsTable)
    {
        using var shop = new WatchedShop(1);
        using var log = new ListLogger();
        shop.World.Run(async () =>
        {
            string[] names = ["web-1", "web-2", "web-3"];
            var slowNodes = new HashSet<string>(StringComparer.Ordinal);
            foreach (var name in names)
            {
                var disk = new DiskOverrides { Disk = new FakeDisk(new SimulationRandom(1)).Root, Latency = () => shop.DelayAsync(slowNodes.Contains(name) ? 40 : 0.002) };
                await shop.StartAsync(name, configure: options => options with { Disk = disk, LoggerFactory = log, Replicas = 3 });
            }

            await FillAsync(Array.ConvertAll(names, name => Open(shop[name]))[0], textLength: 1);
            await shop.WatchAsync();
            await shop.WaitForHeadlineAsync("The network is healthy.", 30);
            await Task.WhenAll(names.Select(name => shop[name].DisposeAsync().AsTask()));
            foreach (var name in names)
                await shop.RestartAsync(name);
            await shop.DelayAsync(5);
            log.Lines.Clear();
            slowNodes.UnionWith(names[..loadingCount]);
            Array.ForEach(names, name => Open(shop[name]));
            if (addsTable)
            {
                await shop.DelayAsync(1);
                slowNodes.Clear(); // only the disk operations of the database, which have begun, stay slow
                Array.ForEach(names, name => shop[name].Collections.Table<int, string>("news"));
                Array.ForEach(names, name => shop[name].Collections.Map<int, string>("links"));
            }

            await shop.DelayAsync(30);
            var problem = Assert.Single(shop.Overview.Health.Problems);
            Assert.Equal(("loading", loadingCount == 1 ? Level.Degraded : Level.Unhealthy, loadingCount), (problem.Code, problem.Level, problem.Nodes.Count));
            Assert.Contains("is loading 'main': it is checking its files.", problem.Cause, StringComparison.Ordinal);
            Assert.Contains("is loading its data: it is checking its files", shop["web-1"].CheckReadiness().ToString(), StringComparison.Ordinal);
            Assert.True(loadingCount == 1 || shop["web-3"].CheckReadiness().ToString().Contains("is loading its data", StringComparison.Ordinal));
            Assert.DoesNotContain(log.Lines, static line => line.Id is 5004 or 5005);
            Assert.Equal(addsTable, problem.Impact.Contains("'news'", StringComparison.Ordinal));

            slowNodes.Clear();
            await shop.WaitForHeadlineAsync("The network is healthy.", 90);
        });
    }

    [Theory, InlineData(true), InlineData(false)]
    public void A_suspension_hides_the_progress_unless_it_makes_room_for_the_snapshot(bool isUnloaded)
    {
        var status = new RaftStatus { State = RaftState.Running, Suspension = isUnloaded ? GroupSuspension.Unloaded : GroupSuspension.Restoring };
        var inputs = new GroupReadinessInputs(status, TimeSpan.Zero) { LoadProgress = "it has received 20 MiB" };
        var result = ReadinessRule.Evaluate(inputs, new ReadinessContext(PeerCoverage.Complete, TimeSpan.Zero));
        Assert.Equal((ComponentState.NotReady, isUnloaded), (result.State, result.Reason == "is loading its data: it has received 20 MiB"));
    }

    [Fact]
    public void A_snapshot_that_fails_to_load_leaves_the_previous_state()
    {
        using var world = new SimulatedWorld();
        world.Run(async () =>
        {
            var shop = Open(await world.StartAsync("shop"), ShortLog with { Safety = Safety.Majority(1) });
            await FillAsync(shop, textLength: 2000);
            var driver = shop.Driver;
            var chunks = driver.ReadLocked(static core => core.Save()).ToArray();
            await shop.Orders.RemoveAsync(7);
            Assert.Throws<InvalidDataException>(() => driver.BeginLoad().Consume(new(chunks[..^1])));
            Assert.Equal((RowCount - 1, RowCount - 1), (shop.Orders.Count, CountRows(shop)));
        });
    }

    private static Shop Open(Network node, CollectionOptions? options = null) => node.Collections.Database("main", static schema => new Shop(schema), options ?? ShortLog);

    private static int CountRows(Shop shop) => shop.Driver.ReadLocked(static core => core.Count);

    private static async Task FillAsync(Shop shop, int textLength)
    {
        await shop.When.Online();
        for (var number = 0; number < RowCount; number++)
            await shop.Orders.SetAsync(number, new Order(number, new string('x', textLength)));
    }

    private sealed record Order(int Number, string Text);

    private sealed class Shop : Database
    {
        public Shop(DatabaseSchema schema)
            : base(schema)
        {
            Orders = schema.Table<int, Order>("orders");
            ByNumber = schema.UniqueIndex(Orders, static order => order.Number);
        }

        public Table<int, Order> Orders { get; }

        public UniqueIndex<int, int, Order> ByNumber { get; }
    }
}
