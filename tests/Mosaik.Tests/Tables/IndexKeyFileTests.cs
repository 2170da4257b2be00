using System.Text;
using Mosaik.Collections;
using Mosaik.FileSystem;
using Mosaik.Groups;
using Mosaik.Storage.Protocol;
using Mosaik.Tables.Protocol;
using Mosaik.Tables.Protocol.Databases;
using Mosaik.Tests.Groups.Restarts;

namespace Mosaik.Tests.Tables;

/// <summary>The disposable file from which a restarted replica loads its indexes.</summary>
public sealed class IndexKeyFileTests
{
    private const int KeysSkippedEvent = 4251, KeysNotSavedEvent = 4252;

    public enum Damage
    {
        None,
        Missing,
        Empty,
        Truncated,
        Corrupted,
        Outdated,
    }

    [Theory]
    [InlineData(Damage.None), InlineData(Damage.Missing), InlineData(Damage.Empty), InlineData(Damage.Truncated), InlineData(Damage.Corrupted), InlineData(Damage.Outdated)]
    public void A_damaged_file_changes_no_index(Damage damage) => RunAlone(async (world, host, shop) =>
    {
        var folder = host.FolderOf(shop.GroupId);
        var earlierKeys = Read(folder, IndexKeyFile.FileName);
        await shop.Orders.SetAsync(3, new Order("changed", 99));
        await CompactAsync(shop);
        await world.StopAsync(host);
        Inflict(damage, folder, earlierKeys, new Random(1));

        await world.StartAsync(host);
        shop = Open(host.Node, voters: 1);
        await shop.When.Online();
        Assert.Equal(damage > Damage.Missing ? 1 : 0, host.Log.Lines.Count(static line => line.Id == KeysSkippedEvent));
        Assert.Equal(damage == Damage.None, HasKeys(folder));
        AssertIndexesEqualRebuild(shop);
        Assert.Equal(3, shop.ByReference.Find("changed")?.Key);
        await Assert.ThrowsAsync<DuplicateKeyException>(async () => await shop.Orders.SetAsync(1000, new Order("R-7", 0)));
    });

    // Only a bug can write such a file, because its checksums are right.
    [Fact]
    public void A_wrong_key_stops_the_group_and_the_restart_rebuilds_the_index() => RunAlone(async (world, host, shop) =>
    {
        await world.StopAsync(host);
        var folder = host.FolderOf(shop.GroupId);
        ChangeKeys(folder, static chunk => "R-9z"u8.CopyTo(chunk.AsSpan(chunk.AsSpan().IndexOf("R-99"u8))));

        await world.StartAsync(host);
        shop = Open(host.Node, voters: 1);
#if CHECKED
        var error = await Assert.ThrowsAnyAsync<Exception>(async () => await shop.When.Online());
        Assert.Contains("an index from saved keys equals a rebuilt one", $"{error}", StringComparison.Ordinal);
#else
        await shop.When.Online();
        await Assert.ThrowsAnyAsync<Exception>(async () => await shop.Orders.RemoveAsync(99));
#endif
        await world.StopAsync(host);
        Assert.False(HasKeys(folder));

        await world.StartAsync(host);
        shop = Open(host.Node, voters: 1);
        await shop.When.Online();
        AssertIndexesEqualRebuild(shop);
    });

    // Such an entry would fail only reads, which do not stop the group, so each checkpoint would save it again.
    [Fact]
    public void An_index_with_an_entry_of_another_row_is_rebuilt() => RunAlone(async (world, host, shop) =>
    {
        await world.StopAsync(host);
        ChangeKeys(host.FolderOf(shop.GroupId), static chunk => chunk[^1]++);

        await world.StartAsync(host);
        shop = Open(host.Node, voters: 1);
        await shop.When.Online();
        Assert.Equal(99, shop.ByReference.Find("R-99")?.Key);
        AssertIndexesEqualRebuild(shop);
    });

    [Theory, InlineData(true), InlineData(false)]
    public void A_large_snapshot_without_keys_is_saved_again_once(bool stops) => RunAlone(async (world, host, shop) =>
    {
        var folder = host.FolderOf(shop.GroupId);
        await shop.TransactAsync(transaction => Enumerable.Range(100, 3000).ToList().ForEach(key => transaction.Set(shop.Orders, key, new Order($"R-{key}", 0))));
        await CompactAsync(shop);
        await world.StopAsync(host);
        folder.Delete(IndexKeyFile.FileName);

        var snapshots = new List<string>();
        for (var start = 0; start < 2; start++)
        {
            await world.StartAsync(host);
            await Open(host.Node, voters: 1).When.Online();
            await (stops ? world.StopAsync(host) : world.World.DelayAsync(310));
            Assert.True(HasKeys(folder));
            snapshots.Add(folder.ListFiles().Last(JournalFiles.IsSnapshot));
            if (!stops)
                await world.StopAsync(host);
        }

        Assert.Equal(snapshots[0], snapshots[1]);
    });

    [Fact]
    public void A_compaction_erases_indexed_values_from_every_file() => RunAlone(async (_, host, shop) =>
    {
        var folder = host.FolderOf(shop.GroupId);
        Assert.True(Contains(IndexKeyFile.FileName, "R-42"));
        await shop.Orders.RemoveAsync(42);
        await CompactAsync(shop);
        Assert.True(HasKeys(folder));
        Assert.DoesNotContain(folder.ListFiles(), name => Contains(name, "R-42"));

        await shop.Orders.ClearAsync();
        await CompactAsync(shop);
        Assert.DoesNotContain(folder.ListFiles(), name => Contains(name, "R-43"));

        bool Contains(string name, string text) => Read(folder, name).AsSpan().IndexOf(Encoding.UTF8.GetBytes(text)) >= 0;
    });

    [Fact]
    public void A_disk_without_room_for_the_keys_still_gets_its_snapshot()
    {
        using var world = new StoredWorld();
        var disk = world.NewDisk();
        using var keys = new IndexKeyFile(disk.Root);
        keys.Write([new byte[100]], snapshotDigest: 1);
        keys.Publish();
        Assert.True(HasKeys(disk.Root));

        disk.Capacity = disk.Used + 100_000;
        keys.Write([new byte[70_000], new byte[70_000]], snapshotDigest: null);
        keys.Write([new byte[10]], snapshotDigest: 2);
        Assert.IsType<IOException>(keys.TakeError(), exactMatch: false);
        keys.Publish();
        Assert.Empty(disk.Root.ListFiles());
    }

    [Theory, InlineData(1), InlineData(2), InlineData(3), InlineData(4)]
    public void Every_index_equals_a_rebuild_after_random_writes_checkpoints_crashes_and_rollbacks(int seed)
    {
        using var world = new StoredWorld();
        world.Run(async () =>
        {
            var (random, model, startsWithKeys) = (new Random(seed), new SortedDictionary<int, Order>(), 0);
            var hosts = await world.StartAsync(3);
            var shops = Array.ConvertAll(hosts, static host => Open(host.Node, voters: 3));
            var earlierKeys = new byte[3][] { [], [], [] };
            await UntilReadyAsync();
            for (var round = 0; round < 14; round++)
            {
                await WriteAsync(shops[random.Next(3)], model, random);
                var victim = random.Next(3);
                var (host, folder) = (hosts[victim], hosts[victim].FolderOf(shops[0].GroupId));
                var compaction = random.Next(2) == 0 ? TryCompactAsync(shops[victim]) : Task.CompletedTask;
                await world.World.DelayAsync(random.NextDouble() * 0.03); // the stop may interrupt the checkpoint at any step
                await (random.Next(2) == 0 ? world.CutPowerAsync(host) : world.StopAsync(host));
                await Task.WhenAny(compaction);

                // A rollback to an earlier release deletes the file, and a restored volume snapshot can have an older one.
                var keys = HasKeys(folder) ? Read(folder, IndexKeyFile.FileName) : [];
                if (keys.Length > 0 && random.Next(3) == 0)
                    Inflict((Damage)random.Next(1, 6), folder, earlierKeys[victim], random);
                earlierKeys[victim] = keys;
                await WriteAsync(shops[(victim + 1) % 3], model, random);
                var (hadKeys, skips) = (HasKeys(folder), host.Log.Lines.Count(static line => line.Id == KeysSkippedEvent));
                await world.StartAsync(host);
                shops[victim] = Open(host.Node, voters: 3);
                await UntilReadyAsync();
                startsWithKeys += hadKeys && skips == host.Log.Lines.Count(static line => line.Id == KeysSkippedEvent) ? 1 : 0;

                // Most replicas are checked only later, so that writes and checkpoints meet their packed leaves.
                if (random.Next(3) == 0)
                    await CheckAsync(shops[victim]);
            }

            foreach (var shop in shops)
                await CheckAsync(shop);
            Assert.True(startsWithKeys >= 3, $"Only {startsWithKeys} starts used the file.");
            Assert.DoesNotContain(hosts.SelectMany(static host => host.Log.Lines), static line => line.Id == KeysSkippedEvent && line.Text.Contains("cannot be read", StringComparison.Ordinal));

            async Task UntilReadyAsync()
            {
                await world.DiscoverAllAsync();
                await world.World.UntilAsync(() => hosts.All(static host => host.Node.CheckReadiness().IsReady), 120, "all replicas are ready");
            }

            async Task CheckAsync(Shop shop)
            {
                await shop.CatchUpAsync();
                AssertIndexesEqualRebuild(shop);
                Assert.Equal(model.Values, shop.Orders.Select(static row => row.Value));
            }
        });
    }

    private static void RunAlone(Func<StoredWorld, StoredWorld.Host, Shop, Task> scenario)
    {
        using var world = new StoredWorld();
        world.Run(async () =>
        {
            var host = (await world.StartAsync(1))[0];
            var shop = Open(host.Node, voters: 1);
            await shop.When.Online();
            for (var key = 0; key < 100; key++)
                await shop.Orders.SetAsync(key, new Order($"R-{key}", key % 7));
            await CompactAsync(shop);
            await scenario(world, host, shop);
            Assert.DoesNotContain(host.Log.Lines, static line => line.Id == KeysNotSavedEvent);
        });
    }

    private static async Task WriteAsync(Shop shop, SortedDictionary<int, Order> model, Random random)
    {
        for (var count = random.Next(5, 40); count > 0; count--)
        {
            var (key, length) = (random.Next(300), random.Next(30) == 0 ? 40 : 1);
            var order = new Order($"R-{random.Next()}", random.Next(20));
            if (random.Next(6) > 0)
            {
                await shop.Orders.SetAsync(key, model[key] = order);
                continue;
            }

            await shop.Orders.RemoveRangeAsync(key, key + length);
            foreach (var removedKey in Enumerable.Range(key, length))
                model.Remove(removedKey);
        }
    }

    private static void AssertIndexesEqualRebuild(Shop shop)
    {
        var state = DatabaseState.From(shop.Instance.State);
        Assert.Equal(2, state.Indexes.Count);
        foreach (var index in state.Indexes)
        {
            var rebuilt = state.GetTree(index.Definition.TableId).Peek().Select(row => IndexEntry.Create(index.Definition, (TableItem)row)).ToList();
            Assert.Equal(rebuilt.Select(Describe).Order(StringComparer.Ordinal), index.Entries.Peek().Select(static entry => Describe((IndexEntry)entry)));
            Assert.Equal(rebuilt.Sum(static entry => entry.HeapBytes), index.HeapBytes);
        }

        static string Describe(IndexEntry entry) => $"{Convert.ToHexString(entry.KeyBytes)} {entry.KeyKind} {entry.Row.Revision} {Convert.ToHexString(entry.Bytes)}";
    }

    /// <summary>Changes the saved keys of the unique index, whose last entry is that of R-99.</summary>
    private static void ChangeKeys(IDisk folder, Action<byte[]> change)
    {
        var snapshot = StoredSnapshot.Read(folder, folder.ListFiles().Last(JournalFiles.IsSnapshot))!;
        var chunks = IndexKeyFile.Open(folder, snapshot, out _)!.Select(static chunk => chunk.ToArray()).ToList();
        change(Assert.Single(chunks, static chunk => chunk.AsSpan().IndexOf("R-99"u8) >= 0));
        using var file = new IndexKeyFile(folder);
        file.Write([.. chunks.Select(static bytes => new ArraySegment<byte>(bytes))], snapshot.Digest);
        file.Publish();
    }

    private static void Inflict(Damage damage, IDisk folder, byte[] earlierKeys, Random random)
    {
        var bytes = Read(folder, IndexKeyFile.FileName);
        if (damage == Damage.Corrupted)
            bytes[random.Next(JournalBlock.Size, bytes.Length)] ^= 1;
        using (var file = folder.CreateFile(IndexKeyFile.FileName))
        {
            file.Write(0, damage switch { Damage.Empty => [], Damage.Truncated => bytes[..random.Next(bytes.Length - 8)], Damage.Outdated => earlierKeys, _ => bytes });
            file.Flush();
        }

        if (damage == Damage.Missing)
            folder.Delete(IndexKeyFile.FileName);
        folder.FlushDirectory();
    }

    private static bool HasKeys(IDisk folder) => folder.ListFiles().Contains(IndexKeyFile.FileName, StringComparer.Ordinal);

    private static byte[] Read(IDisk folder, string name)
    {
        using var file = folder.OpenFile(name);
        var bytes = new byte[file.Length];
        file.Read(0, bytes);
        return bytes;
    }

    private static async Task CompactAsync(Shop shop) => Assert.Null(await TryCompactAsync(shop));

    private static Task<string?> TryCompactAsync(Shop shop)
    {
        var driver = shop.Instance.Group.NodeContext.Definitions.Find(shop.GroupId)!;
        return driver.RepairAsync(driver.Context.LocalId);
    }

    private static Shop Open(Network node, int voters) =>
        node.Collections.Database("main", static schema => new Shop(schema), new CollectionOptions { Safety = Safety.Majority(voters) });

    private sealed record Order(string Reference, int Customer);

    private sealed class Shop : Database
    {
        public Shop(DatabaseSchema schema)
            : base(schema)
        {
            Orders = schema.Table<int, Order>("orders");
            ByReference = schema.UniqueIndex(Orders, static order => order.Reference);
            _ = schema.Index(Orders, static order => order.Customer);
        }

        public Table<int, Order> Orders { get; }

        public UniqueIndex<string, int, Order> ByReference { get; }
    }
}
