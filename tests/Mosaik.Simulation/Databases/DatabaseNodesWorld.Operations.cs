using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Quotas.Driver;
using Mosaik.Quotas.Protocol;
using Mosaik.Simulation.Backups;
using Mosaik.Simulation.Deployments;
using Mosaik.Tables.Protocol.Databases;
using Mosaik.Waiting;

namespace Mosaik.Simulation.Databases;

// The scripts about operations: rollouts, rollbacks, quotas and restores.
internal sealed partial class DatabaseNodesWorld
{
    private const string Url = "s3://main", Exact = "a restore yields the requested time";

    // Duplicates stop a rollout until they are corrected. The index outlives a rollback.
    private async Task RollOutAsync()
    {
        const string Stops = "duplicates stop the rollout";
        const int Rows = 20;
        (_hasVolumes, _expectedError) = (true, "rows have duplicate keys");
        var old = (await DeployAsync(OpenOld))[^1];
        var (first, second) = (_random.NextBelow(Rows / 2), (Rows / 2) + _random.NextBelow(Rows / 2));
        await Task.WhenAll(Enumerable.Range(0, Rows).Select(key => old.Customers.SetAsync(key, new(key == second ? $"C{first}" : $"c{key}")).AsTask()));
        Faults.Count(FaultKind.RollingUpdate);
        var pod = await RestartAsync(_pods[0]);
        var next = OpenNew(pod);
        old = _replicas == 1 ? OpenOld(pod) : old;
        while (!pod.Reports("index-duplicates", $"{first} and {second}") && Violation is null)
        {
            Require(!pod.Node.CheckReadiness().IsReady && Now.TotalMinutes < 1, Stops, "the new release is ready, or does not name the duplicates");
            await old.Customers.SetAsync(-1 - _random.NextBelow(Rows), new($"d{Scheduler.Steps}"));
            await DelayAsync(next.Instance.Group.IsOnline ? _random.Milliseconds(1, 20) : TimeSpan.FromMilliseconds(100));
        }

        await old.Customers.SetAsync(Rows, new($"c{first}")); // an index that is not enforced must not affect the old release
        await old.Customers.RemoveAsync(first);
        await next.CatchUpAsync();
        Require(!pod.Node.CheckReadiness().IsReady, Stops, "the new release is ready although a duplicate remains");
        await old.Customers.SetAsync(second, new("corrected"));
        await ExpectOnlineAsync(next);
        RequireIndex(next, await next.GetSnapshotAsync());

        Faults.Count(FaultKind.Rollback);
        old = OpenOld(pod = await RestartAsync(pod));
        await ExpectOnlineAsync(old);
        Require(await CatchAsync(async () => await old.Customers.SetAsync(first, new("Corrected"))) is DuplicateKeyException, Outcome, "a rollback has lifted the constraint");
        await old.Customers.SetAsync(first, new("written by the old release"));
        next = OpenNew(pod);
        RequireIndex(next, await next.GetSnapshotAsync());
    }

    // The index needs 10% of the quota, of which 5% are free.
    private async Task FillQuotaAsync()
    {
        const string Fits = "an index fits the quota";
        const int Quota = 1 << 20, Rows = 170, BallastBytes = 40_000;
        (_settings, _expectedError) = (_settings with { MemoryQuota = "1MiB" }, "does not fit the quota");
        var old = _random.Pick(await DeployAsync(OpenOld));
        await old.TransactAsync(t =>
        {
            for (var key = 0; key < Rows; key++)
                t.Set(old.Customers, key, new Customer($"{key}".PadRight(500, 'x')));
        });
        for (var key = -1; GetFreeBytes() - (Quota / 20) is > 0 and var excess; key--)
            await old.Customers.SetAsync(key, new($"{key}", new string('b', (int)Math.Min(excess, BallastBytes))));
        var pod = _random.Pick(_pods);
        var next = OpenNew(pod);
        await EventuallyAsync(() => pod.Reports("schema-refused", "quota") || old.ReadState().Indexes.Count > 0, Fits, "the index is refused");
        Require(old.ReadState().Indexes.Count == 0 && !pod.Node.CheckReadiness().IsReady, Fits, "the index was declared, so every restart would build it again");
        await old.TransactAsync(old.Transfer);

        await old.Customers.RemoveRangeAsync(-4, 0);
        await ExpectOnlineAsync(next);
        RequireIndex(next, await next.GetSnapshotAsync());
        await old.CatchUpAsync();
        var error = await CatchAsync(async () => await old.Customers.SetAsync(-1, new("", new string('b', 4 * BallastBytes))));
        Require(error is QuotaExceededException, Fits, "the index does not count against the quota");

        long GetFreeBytes() => old.Instance.Group.Quota.GetFreeBytes(QuotaReserve.None);
    }

    // The new release keeps writing to its table while the database returns to a time at which that table did not exist.
    private async Task RestoreBeforeTableAsync()
    {
        _settings = _settings with { Backup = Url };
        var old = (await DeployAsync(OpenOld))[0];
        await old.TransactAsync(old.Transfer);
        var point = await MarkAsync();
        var databases = _pods.ConvertAll(OpenNew);
        await ExpectOnlineAsync(databases);
        List<long> ids = [];
        await OrderAsync(databases[0]);
        await MarkAsync();
        var isRestoring = true;
        var clients = databases.Select(database => Spawn("a client", async () =>
        {
            while (isRestoring)
            {
                var errors = await Task.WhenAll(CatchAsync(() => OrderAsync(database)), CatchAsync(async () => await database.Orders.SetAsync(-1, 1)));
                Require(Array.TrueForAll(errors, static error => error is null or { IsTransient: true }), Outcome, string.Concat(errors.AsEnumerable()));
                await DelayAsync(_random.Milliseconds(1, 150 * _replicas));
            }
        })).ToList();
        var failure = await RestoreInPlaceAsync(point);
        Require(failure is null, Exact, $"{failure}");
        isRestoring = false;
        await ExpectAsync(Task.WhenAll(clients), 60, Outcome, "the calls return");
        await ExpectOnlineAsync(databases);
        foreach (var database in databases)
        {
            await OrderAsync(database);
            var snapshot = await database.GetSnapshotAsync();
            var orders = snapshot.Of(database.Orders).After(0).Select(static row => row.Key).ToList();
            Require(ids.Distinct().Count() == ids.Count, "a sequence repeats no id", string.Join(' ', ids));
            Require(
                !orders.Contains(ids[0]) && ids.TrueForAll(id => id < orders[0] || orders.Contains(id)) && CountTransfers(database, snapshot) == 1 + orders.Count
                    && snapshot.Of(database.Customers).Count == orders.Count,
                Exact, $"the orders are {string.Join(' ', orders)}, and {string.Join(' ', ids)} were acknowledged");
            RequireIndex(database, snapshot);
        }

        async Task OrderAsync(NewRelease database) => ids.Add(await database.TransactAsync(t =>
        {
            var (id, count) = (t.Next(database.OrderIds), database.Transfer(t));
            t.Set(database.Orders, id, count);
            t.Set(database.Customers, count, new Customer($"{id}"));
            return id;
        }));
    }

    // Stalled disks hold a copy after its first row, while the backup continues. A neighbor has raised the revision beyond the number of rows.
    private async Task RestoreWithinCopyAsync()
    {
        const string Complete = "no partial copy is served";
        const int Rows = 3;
        (_settings, _hasVolumes) = (_settings with { Backup = Url }, true);
        var sources = await StartClusterAsync(pod => (Database: OpenOld(pod), Table: pod.Node.Collections.Table<int, int>("photos")));
        await ExpectReadyAsync();
        for (var key = 0; key < Rows; key++)
        {
            await sources[0].Table.SetAsync(key, key);
            await sources[0].Database.TransactAsync(sources[0].Database.Transfer);
        }

        await MarkAsync();
        List<MovingRelease> databases = [];
        var update = Task.CompletedTask;
        foreach (var pod in _pods.ToArray())
        {
            await update;
            await ExpectReadyAsync();
            update = UpdateAsync(pod);
        }

        // The copy can start as soon as the last old replica has stopped, before its successor runs.
        await ExpectPartialCopyAsync();
        var stall = new Completion(Scheduler);
        _pods.ForEach(pod => pod.Disk?.StalledUntil = stall);
        await PassAsync(0.2);
        var point = Time.GetUtcNow();
        await PassAsync(0.2);
        stall.TrySetResult();
        await update;
        await ExpectCompleteCopyAsync();
        await databases[0].Photos.RemoveAsync(0);
        await MarkAsync();

        if (_random.OneIn(4))
        {
            // A running cluster does not restore the sealed source, so it must refuse the time.
            var failure = await RestoreInPlaceAsync(point);
            Require(failure?.Contains("precedes the migration", StringComparison.Ordinal) == true, Exact, $"the restore was not refused: {failure}");
            Require((await databases[0].Photos.GetSnapshotAsync()).Count == Rows - 1, Exact, "a refused restore has changed the table");
            return;
        }

        Faults.Count(FaultKind.TotalLoss);
        await Task.WhenAll(_pods.ToArray().Select(pod => StopAsync(pod, crashes: true)));
        _settings = _settings with { RestoreFrom = $"{Url}@{BackupLocation.FormatTime(point.ToUnixTimeMilliseconds())}" };
        databases = await StartClusterAsync(Open);
        await ExpectPartialCopyAsync();
        await ExpectCompleteCopyAsync();

        MovingRelease Open(Pod pod) => pod.Node.Collections.Database(DatabaseName, static schema => new MovingRelease(schema), _options);

        async Task UpdateAsync(Pod pod)
        {
            await StopAsync(pod, crashes: false);
            databases.Add(Open(await StartAsync(pod.Disk)));
        }

        async Task ExpectPartialCopyAsync()
        {
            await UntilAsync(() => databases.Exists(IsPartial), 60, Occurs, "a replica has a partial copy", TimeSpan.FromMilliseconds(1));
            foreach (var database in databases.Where(IsPartial))
            {
                foreach (var read in (Func<int>[])[() => database.Photos.Snapshot().Count, () => database.Snapshot().Of(database.Photos).Count])
                    Require(await CatchAsync(() => Task.FromResult(read())) is CollectionOfflineException, Complete, "a read succeeds");
            }
        }

        async Task ExpectCompleteCopyAsync()
        {
            await ExpectOnlineAsync(databases);
            foreach (var database in databases)
                Require(database.Photos.Count == Rows && CountTransfers(database, database.Snapshot()) == Rows, Complete, $"the table has {database.Photos.Count} rows");
        }

        static bool IsPartial(MovingRelease database) => DatabaseState.From(database.Instance.PublishedState) is var state
            && state.Catalog.FindTable("photos") is { Access: TableAccess.Filling } table && state.FindTable(table.Id)?.Items.Count is > 0 and < Rows;
    }

    /// <summary>Waits until the backup has all writes, and returns a time after them. The margins allow for the error of the agreed time.</summary>
    private async Task<DateTimeOffset> MarkAsync()
    {
        await PassAsync(0.1);
        await EventuallyAsync(
            () => _pods.TrueForAll(static pod => pod.Node.Groups.Context.Backup?.GetStatus(pod.Node.Groups.Drivers).Groups.Max(static group => group.Lag) is null or { Ticks: 0 }),
            "the backup catches up", "no pod reports a lag");
        var time = Time.GetUtcNow();
        await PassAsync(0.1);
        return time;
    }

    /// <summary>Returns null, or why the restore has failed.</summary>
    private async Task<string?> RestoreInPlaceAsync(DateTimeOffset time)
    {
        Faults.Count(FaultKind.Recovery);
        await using var node = await StartNodeAsync("operator", new NetworkOptions(), []);
        await SyncAsync(node, _pods[0].Node);
        return await new RestoreOperator(node, _pods.Select(static pod => pod.Node)).RestoreAsync(time);
    }
}
