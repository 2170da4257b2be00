using System.Text.Json;
using System.Text.Json.Serialization;
using Mosaik.Collections;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Tables;

public sealed class BackfillTests : IDisposable
{
    private const int RowCount = 600;

    private readonly SimulatedWorld _world = new();
    private readonly List<Network> _nodes = [];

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

    [Fact]
    public void A_backfill_encodes_a_changed_row_once() => _world.Run(async () =>
    {
        var converter = new CountingConverter();
        var options = new CollectionOptions { Format = DatumFormat.Json(new JsonSerializerOptions { Converters = { converter } }) };
        var shop = (await _world.StartAsync("shop", new NetworkOptions { Replicas = 1 })).Collections.Database("main", static schema => new Shop(schema), options);
        await shop.Rows.SetAsync(1, 0);
        var (writesBefore, runs) = (converter.Writes, 0);
        await shop.BackfillAsync("add", shop.Rows, (_, _) => ++runs);
        Assert.Equal(runs, converter.Writes - writesBefore);
    });

    [Fact]
    public void Dropping_a_table_forgets_only_its_own_backfills() => _world.Run(async () =>
    {
        var node = await _world.StartAsync("shop", new NetworkOptions { Replicas = 1 });
        await using var raw = node.Collections.OpenRawDatabase("main", options: null);
        Assert.Equal((1, 1), (await BackfillAsync("rows"), await BackfillAsync("rows0")));
        Assert.True(await raw.DropAsync([Assert.Single(raw.ReadState().Catalog.Tables, static table => table.Name == "rows").Id], default));
        Assert.Equal((1, 0), (await BackfillAsync("rows"), await BackfillAsync("rows0")));

        async Task<int> BackfillAsync(string table)
        {
            await using var shop = node.Collections.Database("main", schema => new Shop(schema, table));
            await shop.Rows.SetAsync(1, 0);
            return (int)await shop.BackfillAsync("add", shop.Rows, static (_, row) => row.Value + 1);
        }
    });

    [Fact, Slow]
    public void The_survivors_complete_a_backfill_whose_leader_crashes() => _world.Run(async () =>
    {
        var shops = await StartAsync(replicas: 3);
        _world.Links.Default = new() { MinLatency = TimeSpan.FromMilliseconds(4), MaxLatency = TimeSpan.FromMilliseconds(6) };
        var leader = shops.FindIndex(static shop => shop.Instance.Group.When.Status.Current.IsLeader);
        var calls = shops.ConvertAll(static shop => shop.BackfillAsync("add", shop.Rows, static (_, row) => row.Value + 1).AsTask());
        while (shops[leader].Rows.Find(0)?.Value != 1)
            await _world.DelayAsync(TimeSpan.FromMilliseconds(1));
        _world.Crash(_nodes[leader]);
        await Task.WhenAll(calls.Where((_, i) => i != leader));
        Assert.All(await shops[(leader + 1) % 3].Rows.GetSnapshotAsync(), static row => Assert.Equal(1, row.Value));
    });

    private async Task<List<Shop>> StartAsync(int replicas)
    {
        for (var i = 0; i < replicas; i++)
            _nodes.Add(await _world.StartAsync("shop", new NetworkOptions { Replicas = replicas }));
        var shops = _nodes.ConvertAll(static node => node.Collections.Database("main", static schema => new Shop(schema)));
        foreach (var shop in shops)
            await shop.When.Online();
        await shops[0].Rows.TransactAsync(static t =>
            Enumerable.Range(0, RowCount).ToList().ForEach(key => t.Set(key, 0, key % 2 == 0 ? RowLifetime.Unlimited : TimeSpan.FromDays(1))));
        return shops;
    }

    private sealed class CountingConverter : JsonConverter<int>
    {
        public int Writes { get; private set; }

        public override int Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => reader.GetInt32();

        public override void Write(Utf8JsonWriter writer, int value, JsonSerializerOptions options)
        {
            Writes++;
            writer.WriteNumberValue(value);
        }
    }

    private sealed class Shop(DatabaseSchema schema, string table = "rows") : Database(schema)
    {
        public Table<int, int> Rows { get; } = schema.Table<int, int>(table);
    }
}
