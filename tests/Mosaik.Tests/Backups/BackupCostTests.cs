using System.Runtime.CompilerServices;
using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Testing;

namespace Mosaik.Tests.Backups;

/// <summary>The objects and requests of a group that is written once per second. The manual's cost table follows from these rates.</summary>
public sealed class BackupCostTests(ITestOutputHelper output) : IDisposable
{
    private const int Hour = 3600, Day = 24 * Hour;

    private readonly SimulatedWorld _world = new();
    private readonly CountingStore _store = new();

    public void Dispose()
    {
        _world.Dispose();
        _store.Dispose();
    }

    [Theory, Slow]
    [InlineData(Hour, 1, 950), InlineData(Hour, 60, 40), InlineData(7 * Day, 1, 5000, Explicit = true)]
    public void The_cost_is_bounded_and_every_second_is_a_restore_point(int seconds, int interval, int maxObjects) => _world.Run(
        async () =>
        {
            await using var node = await _world.StartAsync("shop", new()
            {
                Replicas = 1,
                Backup = "file:///unused",
                BackupInterval = TimeSpan.FromSeconds(interval),
                AdjustBackup = backup => backup with { StoreFactory = _ => _store },
            });
            var backup = Assert.IsType<NodeBackup>(node.Groups.Context.Backup);
            var map = node.Collections.Map<int, int>("map");
            List<long> times = [];
            for (var i = 0; i < seconds; i++)
            {
                await map.SetAsync(1, i);
                times.Add(_world.Time.GetUtcNow().ToUnixTimeMilliseconds());
                await _world.DelayAsync(TimeSpan.FromSeconds(1));
                Assert.InRange(_store.Count, 0, maxObjects);
                if (i < Hour)
                    Assert.Empty(backup.GetFindings());
            }

            var lastIndex = node.Groups.Drivers.Single().Status.Current.Core.Committed.Index.Value;
            await _world.DelayAsync(TimeSpan.FromSeconds(interval));
            output.WriteLine($"{_store.Count} objects, {_store.Writes} writes, {_store.Reads} reads, {_store.Listings} listings");
            Assert.InRange(_store.Writes, seconds / interval, (seconds / interval) + (seconds / 150));
            Assert.InRange(_store.Listings, 1, seconds / 60 * 4);

            var reader = Assert.IsType<BackupReader>(backup.Destination);
            var earlierRequests = _store.Reads + _store.Listings;
            var group = Assert.Single(await reader.ListAsync(default));
            var requests = _store.Reads + _store.Listings - earlierRequests;
            output.WriteLine($"the listing needs {requests} requests");
            Assert.InRange(requests, 1, 20);
            Assert.Empty(group.Problems);
            var (from, to) = Assert.Single(group.Ranges);
            Assert.Equal((times[0], times[^1]), (from.ToUnixTimeMilliseconds(), to.ToUnixTimeMilliseconds()));

            // Each write after the first snapshot has kept its own time, and a sample of the restores ends exactly at its write.
            var epoch = (await reader.ReadIndexAsync(group.GroupDirectory, default)).Epochs.Single().Name;
            List<long> storedTimes = [];
            foreach (var log in await reader.ListLogsAsync(epoch, afterIndex: 0, default))
            {
                var entries = log.ReadEntries(Assert.IsType<ObjectBody>((await reader.Client.ReadAsync(log.Format(epoch), default)).Body)) ?? [];
                storedTimes.AddRange(entries.Where(static item => item.Entry.Bytes.Span[0] == (byte)EntryKind.Command).Select(static item => item.Time));
            }

            Assert.Equal(times[1..], storedTimes);
            for (var i = 1; i < seconds; i += (seconds / 20) + 1)
            {
                var time = DateTimeOffset.FromUnixTimeMilliseconds(times[i] + 999);
                var point = Assert.IsType<RestorePoint>(await reader.FindRestorePointAsync(group.GroupDirectory, time, default));
                var entryCount = (await reader.ReadEntriesAsync(point, default).ToListAsync()).Sum(static batch => batch.Count);
                Assert.Equal(lastIndex - (ulong)(seconds - 1 - i), point.Snapshot?.Name.Index + (ulong)entryCount);
                Assert.Null(point.TimeWarning);
            }
        },
        TimeSpan.FromDays(8));

    [Theory, Slow, InlineData(1), InlineData(40)]
    public void An_idle_cluster_makes_at_most_one_request_per_five_seconds(int groups) => _world.Run(
        async () =>
        {
            await using var node = await _world.StartAsync("shop", new()
            {
                Replicas = 1,
                Backup = "file:///unused",
                AdjustBackup = backup => backup with { StoreFactory = _ => _store },
            });
            for (var i = 0; i < groups; i++)
                await node.Collections.Map<int, int>($"map-{i}").SetAsync(1, 1);
            await _world.DelayAsync(TimeSpan.FromMinutes(5));
            var (writes, earlierRequests) = (_store.Writes, _store.Reads + _store.Listings);
            await _world.DelayAsync(TimeSpan.FromHours(4)); // includes one periodic check of each group
            var requests = _store.Reads + _store.Listings - earlierRequests;
            output.WriteLine($"{requests} requests in four hours");
            Assert.InRange(requests, 4 * Hour / 8, 4 * Hour / 5);
            Assert.Equal(writes, _store.Writes);
        },
        TimeSpan.FromDays(1));

    [Fact]
    public void A_group_merges_only_while_its_node_runs_fewer_than_four_merges() => _world.Run(async () =>
    {
        await using var node = await _world.StartAsync("shop", new()
        {
            Replicas = 1,
            Backup = "file:///unused",
            AdjustBackup = backup => backup with { StoreFactory = _ => _store, Limits = new() { MergePeriod = TimeSpan.FromMinutes(1) } },
        });
        var backup = Assert.IsType<NodeBackup>(node.Groups.Context.Backup);
        var otherMerges = Task.WhenAll(Enumerable.Range(0, 4).Select(_ => backup.TryMergeAsync(() => _world.DelayAsync(TimeSpan.FromSeconds(300)))));
        var map = node.Collections.Map<int, int>("map");
        for (var i = 0; i < 50; i++)
        {
            await map.SetAsync(1, i);
            await _world.DelayAsync(TimeSpan.FromSeconds(10));
            Assert.True(otherMerges.IsCompleted || _store.Count > i);
        }

        Assert.InRange(_store.Count, 1, 35);
    });

    private sealed class CountingStore : BackupStore
    {
        private const int PageSize = 1000;

        private readonly SortedList<string, byte[]> _objects = new(StringComparer.Ordinal);

        public int Count => _objects.Count;

        public int Writes { get; private set; }

        public int Reads { get; private set; }

        public int Listings { get; private set; }

        public override Task<bool> TryCreateAsync(string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken)
        {
            Writes++;
            return Task.FromResult(_objects.TryAdd(name, content.ToArray()));
        }

        public override Task<byte[]?> ReadAsync(string name, CancellationToken cancellationToken)
        {
            Reads++;
            return Task.FromResult(_objects.GetValueOrDefault(name));
        }

        public override async IAsyncEnumerable<StoredObject> ListAsync(string prefix, [EnumeratorCancellation] CancellationToken cancellationToken)
        {
            foreach (var page in _objects.Where(item => item.Key.StartsWith(prefix, StringComparison.Ordinal)).Chunk(PageSize).DefaultIfEmpty([]))
            {
                Listings++;
                foreach (var (name, content) in page)
                    yield return new StoredObject(name, content.Length);
            }
        }

        public override Task DeleteAsync(string name, CancellationToken cancellationToken) => Task.FromResult(_objects.Remove(name));

        public override void Dispose()
        {
            // The store outlives the node.
        }
    }
}
