using System.Globalization;
using Mosaik.Collections;
using Mosaik.Collections.Protocol;
using Mosaik.Groups;
using Mosaik.Tests.Groups.Restarts;

namespace Mosaik.Tests.Collections;

/// <summary>Keys that are equal in .NET are one key, although their bytes differ.</summary>
public sealed class EqualKeyTests : IDisposable
{
    private static readonly DateTime Day = new(2030, 1, 5, 0, 0, 0, DateTimeKind.Unspecified);
    private static readonly DateTime UtcDay = DateTime.SpecifyKind(Day, DateTimeKind.Utc), LocalDay = DateTime.SpecifyKind(Day, DateTimeKind.Local);

    private readonly CollectionWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Theory, InlineData(0), InlineData(100)]
    public void A_set_treats_all_scales_as_one_element_and_keeps_the_first(int otherCount) => _world.Run(async () =>
    {
        var set = (await _world.JoinAsync()).Collections.Set<decimal>("prices");
        await set.AddManyAsync(Enumerable.Range(1000, otherCount).Select(static i => (decimal)i));
        (decimal First, decimal Second)[] pairs =
            [(1.0m, 1.00m), (0.00m, 0m), (-2.50m, -2.5m), (100m, 100.0m), (7.0000000000000000000000000000m, 7m), (7922816251426433759354395033.0m, 7922816251426433759354395033m)];
        foreach (var (first, second) in pairs)
        {
            Assert.True(await set.TryAddAsync(first));
            Assert.True(set.Contains(second) && await set.ContainsAsync(second) && set.IsSupersetOf([second]), $"{second}");
            Assert.False(await set.TryAddAsync(second));
            Assert.Equal(first.Scale, Assert.Single(set, element => element == first).Scale);
            Assert.True(await set.TryRemoveAsync(second));
            Assert.False(await set.ContainsAsync(first));
        }

        Assert.Equal(otherCount, set.Count);
    });

    [Fact]
    public void Every_call_of_a_map_a_queue_and_a_cache_finds_a_time_of_another_kind() => _world.Run(async () =>
    {
        var collections = (await _world.JoinAsync()).Collections;
        var map = collections.Map<DateTime, int>("visits");
        await map.SetAsync(Day, 1);
        await map.SetAsync(UtcDay, 2);
        Assert.Equal(3, await map.UpdateAsync(LocalDay, static count => count + 1));
        Assert.True(await map.TryCompareExchangeAsync(UtcDay, 3, 4));
        Assert.Equal((4, 4, 4), (map[LocalDay], (await map.GetAsync(UtcDay)).Value, await map.GetOrAddAsync(UtcDay, static _ => 9)));
        Assert.Equal(DateTimeKind.Unspecified, Assert.Single(map.Keys).Kind);

        var queue = collections.PriorityQueue<int, Shift, int>("shifts");
        await queue.SetAsync(1, new("1.0", Day, 1.0m), 1);
        await queue.SetAsync(1, new("1.00", Day, 1.0m), 1);
        await queue.UpdatePriorityAsync(new("1.0", UtcDay, 1m), 2);
        await queue.UpdateValueAsync(new("1.0", LocalDay, 1.00m), 3);
        Assert.Equal([("1.00", 1, 1), ("1.0", 2, 3)], queue.Ascending().Select(static entry => (entry.Key.Worker, entry.Priority, entry.Value)));

        var cache = collections.Cache<(decimal, DateTime), int>("rates");
        await cache.SetAsync((1.50m, Day), 1);
        Assert.True(cache.TryGetValue((1.5m, LocalDay), out _));
        await cache.RemoveAsync((1.500m, UtcDay));
        Assert.False(cache.TryGetValue((1.50m, Day), out _));
    });

    [Fact]
    public void Writes_that_overlap_keep_their_order_and_use_one_form() => _world.Run(async () =>
    {
        var map = (await _world.JoinAsync()).Collections.Map<decimal, int>("prices");
        await Task.WhenAll(
            map.SetAsync(1.0m, 1).AsTask(), map.SetManyAsync([new(2m, 1), new(1m, 2), new(2.0m, 3)]).AsTask(), map.SetAsync(3m, 1).AsTask(),
            map.RemoveAsync(3.0m).AsTask(), map.SetAsync(1.00m, 4).AsTask());
        Assert.Equal(["1.0=4", "2=3"], map.Select(static entry => string.Create(CultureInfo.InvariantCulture, $"{entry.Key}={entry.Value}")).Order(StringComparer.Ordinal));
    });

    [Fact]
    public void A_write_sees_the_keys_of_other_nodes_and_of_the_disk()
    {
        using var stored = new StoredWorld();
        stored.Run(async () =>
        {
            var hosts = await stored.StartAsync(3);
            var sets = Array.ConvertAll(hosts, Open);
            for (var i = 0; i < 6; i++)
            {
                Assert.True(await sets[i % 3].TryAddAsync(i + 0.0m));
                Assert.False(await sets[(i + 1) % 3].TryAddAsync(i));
            }

            await stored.StopAsync(hosts[0]);
            await stored.StartAsync(hosts[0]);
            var added = Open(hosts[0]).TryAddAsync(1.000m);
            await stored.DiscoverAllAsync();
            Assert.False(await added);

            // Two simultaneous first writes cannot see each other, but they do not both succeed.
            Task[] race = [sets[1].AddAsync(9.0m).AsTask(), sets[2].AddAsync(9.00m).AsTask()];
            var error = await Record.ExceptionAsync(() => Task.WhenAll(race));
            await sets[1].CatchUpAsync();
            Assert.Equal(sets[1].Count == 8, error is InvalidOperationException);
        });

        static Set<decimal> Open(StoredWorld.Host host) => host.Node.Collections.Set<decimal>("prices", new() { Safety = Safety.Majority(3) });
    }

    [Fact]
    public void Equal_keys_that_an_earlier_release_has_stored_stay_readable_and_removable() => _world.Run(async () =>
    {
        var map = (await _world.JoinAsync()).Collections.Map<decimal, int>("prices");
        await map.SetAsync(2m, 0);
        await map.SharedInstance.Group.ExecuteAsync(MapCommands<decimal, int>.EncodeSetMany([new(1.0m, 1), new(1.00m, 2)]));
        Assert.Equal((1, 2), (map[1.0m], map[1.00m]));

        var error = await Assert.ThrowsAsync<InvalidOperationException>(async () => await map.SetAsync(1.0m, 3));
        Assert.Contains("Remove all but one", error.Message, StringComparison.Ordinal);
        await map.SetAsync(2.0m, 3);
        await map.RemoveAsync(1.00m);
        Assert.Equal(1, map[1.00m]);
        await map.SetAsync(1m, 3);
        Assert.Equal([3, 3], map.Values);
    });

    [Fact]
    public void A_removal_must_name_one_of_several_stored_forms() => _world.Run(async () =>
    {
        var map = (await _world.JoinAsync()).Collections.Map<decimal, int>("prices");
        await map.SetAsync(2m, 0);
        await map.SharedInstance.Group.ExecuteAsync(MapCommands<decimal, int>.EncodeSetMany([new(1.0m, 1), new(1.00m, 2), new(1.000m, 3)]));

        var error = await Assert.ThrowsAsync<InvalidOperationException>(async () => await map.RemoveAsync(1m));
        Assert.Contains("was refused", error.Message, StringComparison.Ordinal);
        await map.RemoveAsync(1.00m);
        Assert.Equal([0, 1, 3], map.Values.Order());
    });

    [Fact]
    public void A_write_without_a_quorum_fails_with_its_arguments() => _world.Run(async () =>
    {
        var set = (await _world.JoinAsync()).Collections.Set<decimal>("prices", new() { Safety = Safety.Majority(3) });
        var error = await Assert.ThrowsAsync<CollectionOfflineException<decimal>>(async () => await set.AddAsync(1.5m));
        Assert.Equal((1.5m, OfflineOutcome.NotSubmitted), (error.Arguments, error.Outcome));
    });

    [Fact]
    public void A_write_that_precedes_the_disposal_of_its_handle_is_applied()
    {
        using var stored = new StoredWorld();
        stored.Run(async () =>
        {
            var sets = Array.ConvertAll(await stored.StartAsync(3), static host => host.Node.Collections.Set<decimal>("prices", new() { Safety = Safety.Majority(3) }));
            foreach (var set in sets)
                await set.CatchUpAsync();

            var write = sets[1].AddAsync(1.5m);
            await sets[1].DisposeAsync();
            await write;
            Assert.True(await sets[0].ContainsAsync(1.5m));
        });
    }

    [Fact]
    public void A_write_without_a_quorum_delays_the_disposal_only_briefly() => _world.Run(async () =>
    {
        var set = (await _world.JoinAsync()).Collections.Set<decimal>("prices", new() { Safety = Safety.Majority(3) });
        var write = set.AddAsync(1.5m);
        await set.DisposeAsync();
        await Assert.ThrowsAsync<CollectionClosedException>(async () => await write); // not the error of its timeout
    });

    [Fact]
    public void The_work_for_a_key_with_several_decimals_does_not_grow_with_the_collection() => _world.Run(async () =>
    {
        var map = (await _world.JoinAsync()).Collections.Map<CountedKey, int>("boxes");
        await FillAsync(0, 10);
        var early = await FillAsync(10, 10);
        await FillAsync(20, 300);
        Assert.InRange(await FillAsync(320, 10), 1, 2 * early);

        async Task<long> FillAsync(int start, int count)
        {
            var before = CountedKey.Created;
            foreach (var i in Enumerable.Range(start, count))
            {
                Assert.False(map.ContainsKey(new(i, 2m, 3m)));
                await map.SetAsync(new(i + 0.0m, 2.00m, 3m), i);
                Assert.Equal(i, map[new(i, 2.0m, 3.000m)]);
            }

            return CountedKey.Created - before;
        }
    });

    [Fact]
    public void Each_snapshot_finds_the_forms_and_values_that_it_has() => _world.Run(async () =>
    {
        var map = (await _world.JoinAsync()).Collections.Map<decimal, int>("prices");
        var (random, model) = (new Random(1), new Dictionary<decimal, int>());
        List<(MapSnapshot<decimal, int> Snapshot, Dictionary<decimal, int> Model)> versions = [];
        for (var step = 0; step < 400; step++)
        {
            var key = PickKey();
            if (step % 150 == 149)
            {
                await map.ClearAsync();
                model.Clear();
            }
            else if (random.Next(3) == 0 && model.Remove(key))
            {
                await map.RemoveAsync(key);
            }
            else
            {
                await map.SetAsync(key, model[key] = step);
            }

            versions.Add((map.Snapshot(), new(model)));
            var (snapshot, expected) = versions[random.Next(versions.Count)];
            key = PickKey();
            Assert.Equal((expected.Count, expected.GetValueOrDefault(key, -1)), (snapshot.Count, snapshot.TryGetValue(key, out var value) ? value : -1));
        }

        decimal PickKey() => random.Next(60) + new decimal(0, 0, 0, isNegative: false, (byte)random.Next(3));
    });

    /// <summary>Counts how often keys are created or decoded. Only one test may use it.</summary>
    public sealed record CountedKey(decimal Width, decimal Height, decimal Depth)
    {
        public static long Created { get; private set; }

        public decimal Width { get; } = Count(Width);

        private static decimal Count(decimal width)
        {
            Created++;
            return width;
        }
    }

    public sealed record Shift(string Worker, DateTime? Day, decimal Hours);
}
