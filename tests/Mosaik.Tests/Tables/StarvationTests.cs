using Mosaik.Collections;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

/// <summary>A large transaction on a follower, beside writers on all nodes that never read.</summary>
public sealed class StarvationTests : IDisposable
{
    private const int RowCount = 300;

    private readonly SimulatedWorld _world = new();

    public enum Write
    {
        Set,
        BlindTransaction,
        CompareAndSet,
        Burst,
    }

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(true, true, Write.Set), InlineData(true, false, Write.BlindTransaction), InlineData(true, false, Write.Burst)]
    [InlineData(false, true, Write.CompareAndSet), InlineData(false, false, Write.Burst)]
    public void Plain_writes_do_not_starve_a_transaction(bool isDatabase, bool readsRange, Write write) => _world.Run(async () =>
    {
        List<Table<int, int>> tables = [];
        for (var i = 0; i < 3; i++)
        {
            var collections = (await _world.StartAsync("shop", new NetworkOptions { Replicas = 3 })).Collections;
            tables.Add(isDatabase ? collections.Database("main", static schema => new Numbers(schema)).Rows : collections.Table<int, int>("rows"));
        }

        foreach (var table in tables)
            await table.When.Online();
        var follower = tables.First(static table => !table.SharedInstance.Group.IsLeader);
        await follower.TransactAsync(static t => Enumerable.Range(0, RowCount).ToList().ForEach(key => t.Set(key, 0)));
        _world.Links.Default = new() { MinLatency = TimeSpan.FromMilliseconds(4), MaxLatency = TimeSpan.FromMilliseconds(6) };
        var (isDone, runs) = (false, 0);
        var writers = Task.WhenAll(tables.Select(WriteAsync));
        await _world.DelayAsync(TimeSpan.FromMilliseconds(100));

        await follower.TransactAsync(t =>
        {
            runs++;
            var keys = readsRange ? t.Range(0, RowCount).Select(static row => row.Key) : Enumerable.Range(0, RowCount).Where(t.ContainsKey);
            keys.ToList().ForEach(key => t.Set(key, -1));
        });

        isDone = true;
        await writers;
        Assert.InRange(runs, 2, 10);

        async Task WriteAsync(Table<int, int> table, int node)
        {
            for (var step = 1; !isDone; step++)
            {
                var key = ((step * 37) + (node * 100)) % RowCount;
                if (write == Write.Set)
                    await table.SetAsync(key, step);
                else if (write == Write.BlindTransaction)
                    await table.TransactAsync(t => t.Set(key, step));
                else if (write == Write.CompareAndSet)
                    await table.CompareAndSetAsync(key, table.Find(key)?.Revision ?? default, step);
                else
                    await WriteBurstAsync(table, key, RowCount + node);
            }
        }
    });

    // The calls that follow a paused write must not overtake it, even if they have no reason to pause themselves.
    private static async Task WriteBurstAsync(Table<int, int> table, int contendedKey, int ownKey)
    {
        var revisions = await Task.WhenAll(
            table.TransactAsync(t =>
            {
                t.Set(contendedKey, 1);
                t.Set(ownKey, 1);
            }).AsTask(),
            table.SetAsync(ownKey, 2).AsTask());
        Assert.True(revisions[0] < revisions[1]);
    }

    private sealed class Numbers(DatabaseSchema schema) : Database(schema)
    {
        public Table<int, int> Rows { get; } = schema.Table<int, int>("rows");
    }
}
