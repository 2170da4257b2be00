using Mosaik.Backups.Protocol;
using Mosaik.Collections;
using Mosaik.Jobs;
using Mosaik.Simulation.Deployments;

namespace Mosaik.Simulation.Backups;

/// <summary>A shop with a database and a queue is restored to an earlier time, and loses all volumes again while it uploads the result.</summary>
internal static class RestoreCommitScenarios
{
    private const string Whole = "an uncommitted restore is repeated for all groups", Agree = "the restored orders and jobs agree";
    private const string Late = "a restore is committed after all first snapshots", Kept = "a committed restore keeps later writes";
    private const int Steps = 26, RestoredOrders = 3, FirstNewOrder = 100, RestoreRepeatedEvent = 9251;

    public static IWorld World { get; } = new BackupWorldKind(
        "restore-commits", "a restore of a database and a queue crashes twice, after each number of uploaded objects",
        [CommitWithoutDatabaseAsync, .. Enumerable.Range(0, Steps).Select(CrashAfter), OpenLate("main"), OpenLate("mails"), CommitElsewhereAsync]);

    private static bool IsUploaded(string name) => !name.StartsWith(ChallengeRules.Prefix, StringComparison.Ordinal);

    private static Func<BackupWorld, Task> CrashAfter(int objects)
    {
        return CrashTwiceAsync;

        async Task CrashTwiceAsync(BackupWorld world)
        {
            var store = await PrepareAsync(world);
            var (next, kept) = (FirstNewOrder, new List<int>());
            for (var attempt = 0; attempt < 2; attempt++)
            {
                var (before, wasCommitted) = (store.Objects.Keys.ToHashSet(), IsCommitted(store));
                var shop = await Shop.StartAsync(world);
                var slowPrefix = attempt == 0 && objects < Steps - 1 && world.Random.OneIn(3) ? shop.GetUploadPrefix(world.Random.Pick("main", "mails")) : "none";
                store.IsDown = name => HasStopped() || IsObjectBelow(name, slowPrefix);
                List<(int Number, TimeSpan At)> orders = [];
                for (var deadline = world.Now + TimeSpan.FromSeconds(60); !HasStopped() && world.Now < deadline; await world.PassAsync(0.2))
                {
                    if (shop.Pods[0].IsReady)
                        orders.Add((await shop.OrderAsync(next++), world.Now));
                }

                kept.AddRange(orders.Where(order => IsCommitted(store) && order.At < world.Now - TimeSpan.FromSeconds(3)).Select(static order => order.Number));
                await world.PassAsync(world.Random.NextDouble());
                await world.StopAsync(shop.Pods, crashes: true);
                await world.PassAsync(1);
                var snapshots = store.Objects.Keys.Except(before).Where(static name => name.Contains("/state-", StringComparison.Ordinal));
                world.Require(wasCommitted || !IsCommitted(store) || snapshots.DistinctBy(static name => name.Split('/')[1]).Count() == 2, Late, "a snapshot is missing");
                world.Require(objects < Steps - 1 || IsCommitted(store), Late, "the steps do not reach the commit");
                store.IsDown = static _ => false;

                bool HasStopped() => store.Objects.Keys.Count(IsUploaded) >= before.Count(IsUploaded) + objects;
            }

            var isCommitted = IsCommitted(store);
            var restored = await VerifyAsync(world);
            world.Require(isCommitted || restored.Count == RestoredOrders, Whole, $"the orders are {string.Join(' ', restored)}");
            world.Require(!kept.Except(restored).Any(), Kept, $"the orders {string.Join(' ', kept.Except(restored))} are lost");
        }
    }

    /// <summary>The database cannot upload, so the queue commits alone. The next restore must not compare it with the discarded orders.</summary>
    private static async Task CommitWithoutDatabaseAsync(BackupWorld world)
    {
        var store = await PrepareAsync(world);
        var shop = await Shop.StartAsync(world);
        var slowPrefix = shop.GetUploadPrefix("main");
        store.IsDown = name => IsObjectBelow(name, slowPrefix);
        await world.PassAsync(280);
        world.Require(!IsCommitted(store) && !shop.Pods.Exists(static pod => pod.IsReady), Late, "the database has no snapshot");
        await world.EventuallyAsync(() => IsCommitted(store), Kept, "the commit no longer waits");
        await world.StopAsync(shop.Pods, crashes: true);
        store.IsDown = static _ => false;
        await VerifyAsync(world);
    }

    /// <summary>The first attempt uploads everything except its commit. In the second attempt, one group is opened only after the commit.</summary>
    private static Func<BackupWorld, Task> OpenLate(string group)
    {
        return OpenAfterCommitAsync;

        async Task OpenAfterCommitAsync(BackupWorld world)
        {
            var store = await PrepareAsync(world);
            await OrderAndCrashAsync(world, await Shop.StartAsync(world), FirstNewOrder);
            foreach (var commit in store.Objects.Keys.Where(static name => IsObjectBelow(name, "restores/")).ToList())
                store.Objects.Remove(commit);
            var shop = await Shop.StartAsync(world, group, () => world.EventuallyAsync(() => IsCommitted(store), Late, "the open group commits"));
            await OrderAndCrashAsync(world, shop, FirstNewOrder + 1);
            var restored = await VerifyAsync(world);
            world.Require(!restored.Contains(FirstNewOrder) && world.Events.Contains(RestoreRepeatedEvent), Whole, $"the orders are {string.Join(' ', restored)}");
            world.Require(restored.Contains(FirstNewOrder + 1), Kept, "the order of the second attempt is lost");
        }
    }

    /// <summary>A node that has other groups open commits the restore first, so its commit lists neither the database nor the queue.</summary>
    private static async Task CommitElsewhereAsync(BackupWorld world)
    {
        var store = await PrepareAsync(world);
        var epochs = CountEpochs();
        var shop = await Shop.StartAsync(world);
        await world.UntilAsync(() => CountEpochs() == epochs + 2, 60, Late, "both groups start an epoch");
        world.Require(!IsCommitted(store), Late, "the commit precedes the snapshots");
        if (shop.Pods[0].Backup is { Destination: { } destination, Committer.Digest: { } digest })
            await destination.Client.UnencryptedClient.CreateIfAbsentAsync(BackupNames.GetCommitName(RestoreCommit.GetId(digest)), new RestoreCommit(1, [2]).Encode(), default);
        await OrderAndCrashAsync(world, shop, FirstNewOrder);
        world.Require((await VerifyAsync(world)).Contains(FirstNewOrder), Kept, "the order after the commit is lost");

        int CountEpochs() => store.Objects.Keys.Count(static name => name.EndsWith("/history", StringComparison.Ordinal));
    }

    private static async Task OrderAndCrashAsync(BackupWorld world, Shop shop, int number)
    {
        await world.ExpectReadyAsync(shop.Pods);
        await shop.OrderAsync(number);
        await world.PassAsync(5);
        await world.StopAsync(shop.Pods, crashes: true);
        await world.PassAsync(1);
    }

    // Listings must keep working, because the restore of the queue lists the database's log.
    private static bool IsObjectBelow(string name, string prefix) => name.StartsWith(prefix, StringComparison.Ordinal) && !name.EndsWith('/');

    private static bool IsCommitted(SimulatedStore store) => store.Objects.Keys.Any(static name => name.StartsWith("restores/", StringComparison.Ordinal));

    /// <summary>Creates a backup with wanted and unwanted orders, sets <c>RestoreFrom</c>, and returns the destination.</summary>
    private static async Task<SimulatedStore> PrepareAsync(BackupWorld world)
    {
        (world.Kind, world.Limits, world.Settings) = (ServiceKind.Map, new(), world.Settings with { Replicas = world.Random.Pick(1, 1, 3) });
        var shop = await Shop.StartAsync(world);
        await world.ExpectReadyAsync(shop.Pods);
        for (var number = 0; number < 2 * RestoredOrders; number++)
        {
            await shop.OrderAsync(number);
            await world.PassAsync(1);
            if (number == RestoredOrders - 1)
                world.SetRestoreFrom(BackupWorld.MainUrl, world.Time.GetUtcNow().AddSeconds(-0.5));
        }

        await world.StopAsync(shop.Pods, crashes: false);
        if (!world.Random.OneIn(3))
            return world.Store;
        world.Settings = world.Settings with { Backup = BackupWorld.OtherUrl };
        return world.OtherStore;
    }

    private static async Task<List<int>> VerifyAsync(BackupWorld world)
    {
        var shop = await Shop.StartAsync(world);
        await world.ExpectReadyAsync(shop.Pods);
        List<int> jobs = [];
        _ = shop.Mails.ProcessAsync((job, _) =>
        {
            jobs.Add(job.Value);
            return Task.CompletedTask;
        });
        await world.PassAsync(8);
        List<int> orders = [.. shop.Database.Orders.Snapshot().Select(static row => row.Key)];
        world.Require(
            orders.SequenceEqual(jobs.Order()) && orders.Where(static number => number < FirstNewOrder).SequenceEqual(Enumerable.Range(0, RestoredOrders)),
            Agree, $"orders {string.Join(' ', orders)}, jobs {string.Join(' ', jobs)}");
        return orders;
    }

    private sealed class OrderDatabase(DatabaseSchema schema) : Database(schema)
    {
        public Table<int, int> Orders { get; } = schema.Table<int, int>("orders");
    }

    private sealed record Shop(BackupWorld World, List<BackupPod> Pods, OrderDatabase Database, WorkQueue<int> Mails)
    {
        /// <summary>Starts the replicas, which open <paramref name="lateGroup"/> only after <paramref name="waitAsync"/> has completed.</summary>
        public static async Task<Shop> StartAsync(BackupWorld world, string? lateGroup = null, Func<Task>? waitAsync = null)
        {
            List<BackupPod> pods = [];
            List<(OrderDatabase? Database, WorkQueue<int>? Mails)> opened = [];
            while (pods.Count < world.Settings.Replicas)
            {
                await world.StartPodAsync(pods);
                opened.Add((lateGroup == "main" ? null : OpenDatabase(pods[^1]), lateGroup == "mails" ? null : OpenMails(pods[^1])));
            }

            await (waitAsync?.Invoke() ?? Task.CompletedTask);
            return pods.Zip(opened, (pod, own) => new Shop(world, pods, own.Database ?? OpenDatabase(pod), own.Mails ?? OpenMails(pod))).ToList()[0];

            static OrderDatabase OpenDatabase(BackupPod pod) => pod.Node.Collections.Database("main", static schema => new OrderDatabase(schema));

            static WorkQueue<int> OpenMails(BackupPod pod) => pod.Node.Jobs.WorkQueue<int>("mails", new() { ConsumerGroups = ["default"] });
        }

        /// <summary>Returns the prefix of the data that a group uploads after its first restore.</summary>
        public string GetUploadPrefix(string name) =>
            $"data/{Pods[0].Backup?.GetOpenGroups().Single(group => group.Name == name).GroupDirectory}/{(World.Settings.Backup == BackupWorld.MainUrl ? "00000002" : "")}";

        public async Task<int> OrderAsync(int number)
        {
            await Database.TransactAsync(transaction =>
            {
                transaction.Set(Database.Orders, number, number);
                transaction.Enqueue(Mails, number);
            });
            return number;
        }
    }
}
