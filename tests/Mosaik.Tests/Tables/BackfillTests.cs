using Mosaik.Collections;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

public sealed class BackfillTests : IDisposable
{
    private const int RowCount = 600;

    private readonly SimulatedWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Concurrent_and_interrupted_calls_update_each_row_once() => _world.Run(async () =>
    {
        var shops = await StartAsync(replicas: 3);
        var expiresAt = shops[0].Rows.Select(static row => row.ExpiresAt).ToList();
        await Assert.ThrowsAsync<FormatException>(async () =>
            await shops[0].BackfillAsync("add", shops[0].Rows, static (_, row) => row.Key == 300 ? throw new FormatException() : row.Value + 1));
        Assert.Equal(256, shops[0].Rows.Sum(static row => row.Value));

        var counts = await Task.WhenAll(shops.Select(static shop => shop.BackfillAsync("add", shop.Rows, static (_, row) => row.Value + 1).AsTask()));

        Assert.Equal(RowCount - 256, counts.Sum());
        Assert.Equal(0, await shops[1].BackfillAsync("add", shops[1].Rows, static (_, row) => row.Value + 1));
        var rows = await shops[0].Rows.GetSnapshotAsync();
        Assert.All(rows, static row => Assert.Equal(1, row.Value));
        Assert.Equal(expiresAt, rows.Select(static row => row.ExpiresAt));
    });

    [Fact]
    public void A_backfill_loses_no_concurrent_write() => _world.Run(async () =>
    {
        var shops = await StartAsync(replicas: 3);
        _world.Links.Default = new() { MinLatency = TimeSpan.FromMilliseconds(4), MaxLatency = TimeSpan.FromMilliseconds(6) };
        var backfill = shops[0].BackfillAsync("add", shops[0].Rows, static (_, row) => row.Value + 1).AsTask();
        var (other, writes) = (shops[1], 0);
        for (; !backfill.IsCompleted; writes++)
            await other.TransactAsync(t => t.Set(other.Rows, writes * 97 % RowCount, (t.Find(other.Rows, writes * 97 % RowCount)?.Value ?? 0) + 1000));
        Assert.Equal(RowCount, await backfill);
        Assert.Equal(RowCount + (1000 * writes), (await other.Rows.GetSnapshotAsync()).Sum(static row => row.Value));
    });

    [Fact]
    public void A_function_can_keep_or_remove_its_row_and_exceed_the_limits_of_a_full_batch() => _world.Run(async () =>
    {
        var shop = (await StartAsync(replicas: 1))[0];
        var revision = shop.Rows.Find(1)?.Revision;
        Assert.Equal(RowCount, await shop.BackfillAsync("prune", shop.Rows, (t, row) =>
        {
            for (var i = 0; row.Key < 100 && i < 101; i++)
                t.ContainsKey(shop.Rows, RowCount + (101 * row.Key) + i);
            if (row.Key % 2 == 0)
                t.Remove(shop.Rows, row.Key);
            return row.Key % 2 == 0 ? 7 : row.Value;
        }));
        Assert.Equal((RowCount / 2, revision), (shop.Rows.Count, shop.Rows.Find(1)?.Revision));
    });

    private async Task<List<Shop>> StartAsync(int replicas)
    {
        List<Shop> shops = [];
        for (var i = 0; i < replicas; i++)
            shops.Add((await _world.StartAsync("shop", new NetworkOptions { Replicas = replicas })).Collections.Database("main", static schema => new Shop(schema)));
        foreach (var shop in shops)
            await shop.When.Online();
        await shops[0].Rows.TransactAsync(static t =>
            Enumerable.Range(0, RowCount).ToList().ForEach(key => t.Set(key, 0, key % 2 == 0 ? RowLifetime.Unlimited : TimeSpan.FromDays(1))));
        return shops;
    }

    private sealed class Shop(DatabaseSchema schema) : Database(schema)
    {
        public Table<int, int> Rows { get; } = schema.Table<int, int>("rows");
    }
}
