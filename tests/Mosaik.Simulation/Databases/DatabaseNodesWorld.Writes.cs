using Mosaik.Collections;
using Mosaik.Primitives;
using Mosaik.Simulation.Deployments;
using Mosaik.Tables.Protocol;

namespace Mosaik.Simulation.Databases;

// The scripts about writes: refusals, chains on a hot row, and fairness between tables.
internal sealed partial class DatabaseNodesWorld
{
    private const string Counter = "a counter equals its acknowledged increments";

    private static Dictionary<string, Func<Task>> GetSetters<TKey, TValue>(Database database, Table<TKey, TValue> table, TKey newKey, TKey oldKey, Revision revision, TValue value)
        where TKey : notnull => new(StringComparer.Ordinal)
        {
            ["SetAsync of a new row"] = async () => await table.SetAsync(newKey, value),
            ["SetAsync of an ephemeral row"] = async () => await table.SetAsync(oldKey, value, RowLifetime.ThisProcess),
            ["TryAddAsync"] = async () => await table.TryAddAsync(newKey, value),
            ["GetOrAddAsync"] = async () => await table.GetOrAddAsync(newKey, (_, _) => new(value)),
            ["CompareAndSetAsync"] = async () => await table.CompareAndSetAsync(oldKey, revision, value),
            ["Table.TransactAsync"] = async () => await table.TransactAsync(t => t.Set(oldKey, value)),
            ["Database.TransactAsync"] = async () => await database.TransactAsync(t =>
            {
                t.Remove(table, oldKey);
                t.Set(table, newKey, value);
                return true;
            }),
        };

    // Both releases and the CLI write a taken value. After a rollback, the CLI drops a table and keeps writing to it.
    private async Task RefuseWritesAsync()
    {
        var database = _random.Pick(await DeployAsync(OpenOld));
        var next = OpenNew(_random.Pick(_pods));
        await next.Customers.SetAsync(1, new("taken"));
        var (customerRevision, orderRevision) = (await next.Customers.SetAsync(2, new("free")), await next.Orders.SetAsync(2, 2));
        await using var cli = _random.Pick(_pods).Node.Collections.OpenRawDatabase(DatabaseName, _options);
        await cli.CatchUpAsync();
        (Database Database, Table<int, Customer> Table)[] writers =
            [(database, database.Customers), (next, next.Customers), (cli, cli.OpenTable<int, Customer>("customers", DatumFormat.Json()))];
        var writer = _random.Pick(writers);
        await ExpectRefusalsAsync<DuplicateKeyException>(GetSetters(writer.Database, writer.Table, 3, 2, customerRevision, new Customer(_random.Pick("taken", "TAKEN"))));

        var orders = cli.OpenTable<long, int>("orders", DatumFormat.Json());
        await next.DisposeAsync();
        Require(await cli.DropAsync([orders.View.TableId], default), Occurs, "the table was not dropped");
        await ExpectRefusalsAsync<CollectionOfflineException>(new(GetSetters(cli, orders, 3, 2, orderRevision, 3), StringComparer.Ordinal)
        {
            ["RemoveAsync"] = async () => await orders.RemoveAsync(2),
            ["TryRemoveAsync"] = async () => await orders.TryRemoveAsync(2),
            ["CompareAndRemoveAsync"] = async () => await orders.CompareAndRemoveAsync(2, orderRevision),
            ["TouchAsync"] = async () => await orders.TouchAsync(2, TimeSpan.FromHours(1)),
            ["RemoveRangeAsync"] = async () => await orders.RemoveRangeAsync(0, 9),
            ["RemoveStartingWithAsync"] = async () => await orders.RemoveStartingWithAsync(2L),
            ["ClearAsync"] = async () => await orders.ClearAsync(),
        });
        Require((await OpenNew(_random.Pick(_pods)).Orders.GetSnapshotAsync()).Count == 0, Outcome, "a table that was declared again has rows");

        async Task ExpectRefusalsAsync<TError>(Dictionary<string, Func<Task>> writes)
        {
            var before = await database.CatchUpAsync();
            foreach (var concurrentWrites in _random.Shuffled(writes).Chunk(_random.Pick(1, 3, 20)))
            {
                foreach (var (write, error) in concurrentWrites.Zip(await Task.WhenAll(concurrentWrites.Select(static write => CatchAsync(write.Value)))))
                    Require(error is TError, Outcome, $"{write.Key} must throw {typeof(TError).Name}, but {error?.ToString() ?? "returns"}");
            }

            Require(await database.CatchUpAsync() == before, Outcome, "a refused write has changed the database");
        }
    }

    // Each transaction increments hot counters, and inserts a customer with one of a few addresses. Half of the callers look the address up first.
    private async Task RaceAsync()
    {
        const int Calls = 24, Addresses = 14;
        _hasVolumes = _replicas == 1; // a commit must take time, or else no calls overlap
        var databases = await DeployAsync(OpenNew);
        if (_replicas > 1)
            await RaceOnStandaloneTableAsync(Calls);
        var usesSequence = _random.OneIn(2); // a sequence becomes the hot row, and would survive the loss of that row
        var victim = _replicas > 1 && _random.OneIn(2) ? databases.FindIndex(static database => database.Instance.Group.IsLeader) : -1;
        Dictionary<int, long> acknowledged = [];
        List<int> inDoubt = [];
        var (nextCall, refusals, chainedAttempts) = (0, 0, 0);
        for (var round = 0; refusals == 0 || chainedAttempts == 0; round++)
        {
            Require(round < 10, Occurs, $"{refusals} calls were refused, and {chainedAttempts} attempts were chained");
            var calls = Task.WhenAll(Enumerable.Range(0, Calls).Select(_ => CallAsync(_random.Pick(databases), nextCall++, $"{round}.{_random.NextBelow(Addresses)}")));
            if (victim >= 0 && round == 0)
            {
                await DelayAsync(_random.Milliseconds(11, 80));
                databases.RemoveAt(victim);
                await StopAsync(_pods[victim], crashes: true);
            }

            await ExpectAsync(calls, 60, Outcome, "the calls return");
        }

        foreach (var database in databases)
        {
            var snapshot = await database.GetSnapshotAsync();
            var orders = snapshot.Of(database.Orders).ToList();
            Require(
                CountTransfers(database, snapshot) == orders.Count && orders.Select(static row => (int)row.Key).SequenceEqual(Enumerable.Range(1, orders.Count))
                    && orders.Where(row => !inDoubt.Contains(row.Value)).Select(static row => KeyValuePair.Create(row.Value, row.Key)).SequenceEqual(acknowledged.OrderBy(static call => call.Value))
                    && orders.Select(static row => row.Value).Order().SequenceEqual(snapshot.Of(database.Customers).Select(static row => row.Key)),
                Counter, $"the acknowledged calls {string.Join(' ', acknowledged)} have left the orders {string.Join(' ', orders.Select(static row => (row.Value, row.Key)))}");
            RequireIndex(database, snapshot);
        }

        async Task CallAsync(NewRelease database, int number, string email)
        {
            await DelayAsync(_random.Milliseconds(0, 10));
            var looksUp = _random.OneIn(2);
            var error = await CatchAsync(async () =>
            {
                var (id, count) = await database.TransactAsync(t =>
                {
                    if (looksUp && t.Find(database.CustomerByEmail, email) is not null)
                        return default;
                    chainedAttempts += t.Find(database.Credits, 0)?.Item is PendingItem ? 1 : 0;
                    var transfers = database.Transfer(t);
                    var order = (Id: usesSequence ? t.Next(database.OrderIds) : transfers, Count: transfers);
                    t.Set(database.Orders, order.Id, number);
                    t.Set(database.Customers, number, new Customer(email));
                    return order;
                });
                Require(id == count, Counter, $"the transfer {count} has the id {id}");
                if (id > 0)
                    acknowledged[number] = id;
            });
            Require(error is DuplicateKeyException ? !looksUp : error is null || victim >= 0, Outcome, $"a call that looks up ({looksUp}) fails with {error}");
            refusals += error is DuplicateKeyException ? 1 : 0;
            if (error is { IsSafeToRepeat: false } and not DuplicateKeyException)
                inDoubt.Add(number);
            else if (error is null && databases.Contains(database))
                CountTransfers(database, database.Snapshot());
        }
    }

    // A standalone table shares the code of chains, but does not understand a database's form of them.
    private async Task RaceOnStandaloneTableAsync(int calls)
    {
        var tables = _pods.ConvertAll(static pod => pod.Node.Collections.Table<int, int>("visits"));
        await ExpectReadyAsync();
        await Task.WhenAll(Enumerable.Range(0, calls).Select(_ => _random.Pick(tables).TransactAsync(static t => t.Set(0, (t.Find(0)?.Value ?? 0) + 1)).AsTask()));
        Require((await tables[0].GetAsync(0))?.Value == calls, Counter, "the standalone table has lost an increment");
    }

    private void RequireIndex(NewRelease database, DatabaseSnapshot snapshot)
    {
        var rows = snapshot.Of(database.Customers).OrderBy(static row => row.Value.Email, StringComparer.OrdinalIgnoreCase).ToList();
        Require(
            rows.Select(static row => row.Key).SequenceEqual(snapshot.Of(database.CustomerByEmail).Select(static row => row.Key))
                && rows.TrueForAll(row => snapshot.Find(database.CustomerByEmail, row.Value.Email)?.Key == row.Key),
            "an index equals a rebuild", $"the index is wrong or not unique for {string.Join(' ', rows.Select(static row => (row.Key, row.Value.Email)))}");
    }

    // Virtual time does not measure work, so the delay of a write is the number of revisions that overtake the write.
    private async Task DisturbNeighborAsync()
    {
        const string Isolated = "neighbors do not interfere";
        const int Burst = 3 * TableLimits.MaxBatchProposals;
        var database = _random.Pick(await DeployAsync(OpenOld));
        var (busy, quiet) = _random.OneIn(2) ? (database.Debits, database.Credits) : (database.Credits, database.Debits);
        await quiet.SetAsync(1, 1);
        var checkpoint = quiet.Snapshot().Checkpoint;
        await quiet.RemoveAsync(1);
        await WriteBesideAsync(() => Task.WhenAll(Enumerable.Range(0, Burst).Select(key => busy.SetAsync(key, key).AsTask())), 2 * TableLimits.MaxBatchProposals);
        await Task.WhenAll(Enumerable.Range(0, 2 * MaxTombstones).Select(key => busy.RemoveAsync(key).AsTask()));
        await WriteBesideAsync(() => busy.ClearAsync().AsTask(), maxRevisions: 2);
        Require((await busy.WatchAsync(checkpoint).FirstAsync()).Kind == TableChangeKind.Reset && busy.Count == 0, Occurs, "the busy table was not reset");
        Require((await quiet.WatchAsync(checkpoint).FirstAsync()).Kind == TableChangeKind.Removed, Isolated, "a resumed feed does not continue with its removal");

        async Task WriteBesideAsync(Func<Task> startLoad, ulong maxRevisions)
        {
            var (before, load) = (await database.CatchUpAsync(), startLoad());
            var delay = (await (_random.OneIn(2) ? quiet.SetAsync(2, 2) : database.TransactAsync(t => t.Set(quiet, 2, 2)))).Value - before.Value;
            Require(delay <= maxRevisions, Isolated, $"a write has waited for {delay} changes of another table");
            await load;
        }
    }
}
