using Mosaik.Collections;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Collections;

/// <summary>Keys that the application can modify.</summary>
public sealed class KeyObjectTests : IDisposable
{
    private readonly SimulatedWorld _world = Worlds.CreateAsShipped();
    private readonly ListLogger _log = new();

    private NetworkOptions Safe => NetworkOptions.SafeDefaults with { Replicas = 1, Allow = Allowances.NoPersistence, LoggerFactory = _log };

    public void Dispose()
    {
        _world.Dispose();
        _log.Dispose();
    }

    [Theory, InlineData(false), InlineData(true)]
    public void The_safe_defaults_copy_mutable_keys_unless_sharing_is_allowed(bool isShared) => _world.Run(async () =>
    {
        var options = isShared ? Safe with { Allow = Safe.Allow | Allowances.SharedValues } : Safe;
        var reads = await FillAsync<byte[]>((await _world.StartAsync("shop", options)).Collections, [1]);
        Assert.All(reads, read =>
        {
            read()[0] = 2;
            Assert.Equal(isShared ? 2 : 1, read()[0]);
        });
    });

    [Fact]
    public void Immutable_keys_are_decoded_only_once() => _world.Run(async () =>
        Assert.All(await FillAsync((await _world.StartAsync("shop", Safe)).Collections, "apple"), static read => Assert.Same(read(), read())));

    /// <summary>Writes a key to each kind of collection, and returns functions that read the key.</summary>
    private static async Task<Func<T>[]> FillAsync<T>(NetworkCollections collections, T key)
        where T : notnull
    {
        var (set, map, queue) = (collections.Set<T>("set"), collections.Map<T, int>("map"), collections.PriorityQueue<int, T, int>("queue"));
        var (table, rows) = (collections.Table<T, int>("table"), collections.Database("main", static schema => new Shop<T>(schema)).Rows);
        await set.AddAsync(key);
        await map.SetAsync(key, 1);
        await queue.SetAsync(1, key, 1);
        await table.SetAsync(key, 1);
        await rows.SetAsync(key, 1);
        return [() => set.First(), () => map.Keys.First(), () => queue.Ascending().First().Key, () => table.First().Key, () => rows.First().Key];
    }

    private sealed class Shop<T>(DatabaseSchema schema) : Database(schema)
        where T : notnull
    {
        public Table<T, int> Rows { get; } = schema.Table<T, int>("rows");
    }
}
