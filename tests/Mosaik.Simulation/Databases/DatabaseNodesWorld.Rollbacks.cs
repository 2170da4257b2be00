using Mosaik.Collections;
using Mosaik.Simulation.Deployments;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Simulation.Databases;

// The script of the world database/rollbacks. An orchestrator that ignores readiness deploys a rename and a migration, and then rolls both back.
internal sealed partial class DatabaseNodesWorld
{
    private const string Whole = "a rollback tears no transaction", Unique = "a sequence repeats no id";

    private enum Stage
    {
        Original,
        Renamed,
        Migrating,
        Migrated,
    }

    private async Task RollBackAsync()
    {
        (_hasVolumes, _expectedError) = (true, "is outdated");
        var shops = await DeployAsync(pod => Open(pod, Stage.Original));
        SortedSet<long> ids = [];
        var (isTargetWritten, isDecided) = (false, false);
        await PlaceAsync(shops[0]);
        if (_random.OneIn(2))
            await ReplacePodsAsync(Stage.Renamed, writes: true);
        await ReplacePodsAsync(Stage.Migrating, writes: _random.OneIn(2));
        await ExpectOnlineAsync(shops);
        if (_random.OneIn(2))
            await ReplacePodsAsync(Stage.Migrated, writes: _random.OneIn(2));
        if (_random.OneIn(3))
            await PlaceAsync(shops[^1]);

        Faults.Count(FaultKind.Rollback);
        var earlier = _random.Pick(Stage.Original, Stage.Renamed);
        await ReplacePodsAsync(earlier, writes: _random.OneIn(2));
        if (isTargetWritten)
        {
            await PassAsync(5);
            Require(_pods.TrueForAll(static pod => !pod.Node.CheckReadiness().IsReady && pod.Reports("schema-refused", "is outdated")), Whole, "the rollback does not wait");
            isDecided = true;
            await ReplacePodsAsync(earlier, writes: true);
        }

        await EventuallyAsync(() => shops.TrueForAll(static shop => shop.IsWritable), Ready, "the rollback completes");
        Require(await PlaceAsync(shops[0]), Ready, "the earlier release cannot write");

        OrdersRelease Open(Pod pod, Stage stage, bool acceptsRollback = false) =>
            pod.Node.Collections.Database(DatabaseName, schema => new OrdersRelease(schema, stage), _options with { IgnoreLateWrites = acceptsRollback });

        async Task ReplacePodsAsync(Stage stage, bool writes)
        {
            Faults.Count(FaultKind.RollingUpdate);
            for (var i = 0; i < _replicas; i++)
            {
                shops.RemoveAt(0);
                shops.Add(Open(await RestartAsync(_pods[0]), stage, isDecided));
                await EventuallyAsync(() => shops.TrueForAll(static shop => shop.Instance.Group.IsOnline), Ready, "the database has a leader");
                await PassAsync(_random.Pick(0, 1, 5));
                foreach (var shop in shops)
                {
                    if (writes && _random.OneIn(2))
                        await PlaceAsync(shop);
                    await CatchAsync(async () => RequireWhole(shop, await shop.GetSnapshotAsync()));
                }
            }
        }

        async Task<bool> PlaceAsync(OrdersRelease shop) => await CatchAsync(async () =>
        {
            var id = await shop.TransactAsync(shop.Place);
            Require(ids.Add(id), Unique, $"the id {id} was issued twice");
            isTargetWritten |= shop.Stage >= Stage.Migrating;
        }) is null;

        // Only the operator's decision may hide an order.
        void RequireWhole(OrdersRelease shop, DatabaseSnapshot snapshot)
        {
            var (orders, lines) = (snapshot.Of(shop.Orders).Select(static row => row.Key).ToList(), snapshot.Of(shop.Lines).Select(static row => row.Key).ToList());
            Require(isDecided || (orders.SequenceEqual(lines) && ids.IsSubsetOf(orders)), Whole, $"{shop.Stage} has the orders {string.Join(' ', orders)} and {lines.Count} lines");
        }
    }

    internal sealed class RollbacksKind : IWorld
    {
        public string Name => "database/rollbacks";

        public int Plan => 1;

        public string Summary => "1 or 3 complete nodes rename and migrate a table with a sequence, and roll back before or after the first write";

        public int SeedsAmongAll(int seeds) => (seeds + 23) / 24;

        public RunResult Run(ulong seed, RunOptions options)
        {
            using var world = new DatabaseNodesWorld(seed, options, rollsBack: true);
            return world.Run(seed);
        }
    }

    private sealed class OrdersRelease : Database
    {
        private readonly TableSequence _ids;

        public OrdersRelease(DatabaseSchema schema, Stage stage)
            : base(schema)
        {
            var migration = TableMigration.FromDatabase<long, int, KeyValuePair<long, int>>(DatabaseName, "orders", static row => [new(row.Key, row.Value)]);
            Orders = stage switch
            {
                Stage.Original => schema.Table<long, int>("orders"),
                Stage.Renamed => schema.Table<long, int>("purchases", new() { FormerName = "orders" }),
                _ => schema.Table<long, int>("orders-2", new() { Migration = stage == Stage.Migrating ? migration : null }),
            };
            (Stage, Lines, _ids) = (stage, schema.Table<long, int>("lines"), schema.Sequence(Orders));
        }

        public Stage Stage { get; }

        public Table<long, int> Orders { get; }

        public Table<long, int> Lines { get; }

        public bool IsWritable => When.Online().IsMet && ReadState().Catalog.FindTable(Orders.View.TableId)?.Access == TableAccess.Open;

        public long Place(DatabaseTransaction transaction)
        {
            var id = transaction.Next(_ids);
            transaction.Set(Orders, id, 1);
            transaction.Set(Lines, id, 1);
            return id;
        }
    }
}
