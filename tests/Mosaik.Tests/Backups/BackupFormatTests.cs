using System.IO.Compression;
using System.Text;
using Mosaik.Backups.Driver;
using Mosaik.Backups.Protocol;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Testing;
using Mosaik.Tests.Groups;
using Mosaik.Tests.Groups.Restarts;

namespace Mosaik.Tests.Backups;

/// <summary>The settings, the stored format and the directory store of the continuous backup. The simulation tests uploads and restores under faults.</summary>
public sealed class BackupFormatTests : IDisposable
{
    private const string Key = "the key of the sample backup, format 1";

    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("mosaik-backup-");
    private readonly GroupWorld _world = new();

    private string Url => new Uri(_folder.FullName).AbsoluteUri;

    public void Dispose()
    {
        _world.Dispose();
        _folder.Delete(recursive: true);
    }

    [Theory]
    [InlineData("@2025-10-09T08:54:55Z", 2)]
    [InlineData("", 6)]
    public void The_sample_of_format_1_is_restored(string time, int count)
    {
        ZipFile.ExtractToDirectory(Repository.PathOf("tests", "vectors", "backup-format-1.zip"), _folder.FullName);
        _world.Run(async () =>
        {
            await using var node = await StartAsync(options => options with { RestoreFrom = Url + time, BackupKey = Key });
            var (map, table, queue) = (node.Collections.Map<int, string>("map"), node.Collections.Table<int, string>("table"), node.Jobs.WorkQueue<int>("queue"));
            var lines = node.Groups.Join(StoredWorld.Key, new Lines(usesSnapshots: false));
            await _world.UntilAsync(() => node.CheckReadiness().IsReady, 60, "the node is ready");
            string[] expected = [.. Enumerable.Range(1, count).Select(static number => $"{number}")];
            Assert.Equal(expected, map.Values.Order(StringComparer.Ordinal));
            Assert.Equal(expected, table.Select(static row => row.Value));
            Assert.Equal(expected, (await lines.QueryAsync(default, Consistency.Strong)).Result.Split('\n'));
            Assert.Equal(count, queue.GetStatistics().ConsumerGroups.Single().Waiting);
        });
    }

    [Fact]
    public void A_backup_is_refused_by_another_network_and_by_incompatible_types() => _world.Run(async () =>
    {
        await using (var node = await StartAsync(options => options with { Backup = Url }))
            await node.Collections.Map<int, Price>("prices").SetAsync(1, new Price(1));
        await using var changed = await StartAsync(options => options with { RestoreFrom = Url });
        changed.Collections.Map<int, ChangedPrice>("prices");
        await UntilUnreadyAsync(changed, "incompatible types");

        var owner = new BackupOwner(UniqueId.From("backup"), UniqueId.From("production"), 0, []);
        await Assert.IsType<BackupReader>(changed.Groups.Context.Backup?.Source).Client.WriteAsync(BackupNames.OwnerObject, owner.Encode(), default);
        await using var staging = await StartAsync(options => options with { Backup = Url, RestoreFrom = Url });
        staging.Collections.Map<int, Price>("prices");
        await UntilUnreadyAsync(staging, "a network with another name");
    });

    [Fact]
    public void A_collection_is_empty_before_its_first_write_and_stays_so_after_another_restore() => _world.Run(async () =>
    {
        var node = await StartAsync(options => options with { Backup = Url });
        await node.Collections.Map<int, int>("early").SetAsync(1, 1);
        var time = BackupLocation.FormatTime(_world.Time.GetUtcNow().AddSeconds(5).ToUnixTimeMilliseconds());
        await _world.DelayAsync(10);
        await node.Collections.Map<int, int>("late").SetAsync(1, 1);
        foreach (var source in (string[])[$"{Url}@{time}", Url])
        {
            await node.DisposeAsync();
            node = await StartAsync(options => (options with { Backup = Url }).Restoring(source));
            var (early, late) = (node.Collections.Map<int, int>("early"), node.Collections.Map<int, int>("late"));
            await _world.UntilAsync(() => node.CheckReadiness().IsReady, 60, "the node is ready");
            Assert.Equal((1, 0), (early.Count, late.Count));
        }
    });

    [Fact]
    public void Revisions_keep_increasing_if_the_clock_goes_back_between_restores()
    {
        // The clock of each world starts at the same time.
        List<ulong> revisions = [];
        var (source, restoreTime) = (default(string), default(DateTimeOffset));
        foreach (var seconds in (int[])[0, 600, 60, 60])
        {
            using var world = new GroupWorld();
            world.Run(async () =>
            {
                await world.DelayAsync(seconds);
                await using var node = await world.Discovery.StartAsync(configure: options =>
                {
                    options = options with { Replicas = 1, Backup = Url, Random = new SimulationRandom((ulong)revisions.Count) };
                    return source is null ? options : options.Restoring(source);
                });
                var table = node.Collections.Table<int, int>("table");
                await world.UntilAsync(() => node.CheckReadiness().IsReady, 60, "the node is ready");
                revisions.Add((await table.SetAsync(1, revisions.Count)).Value);
                await world.DelayAsync(source is null ? 10 : 2);
                await table.SetAsync(2, 0);
                await world.DelayAsync(2);

                // Each restore returns to the first history. The times differ, because a setting acts only once.
                restoreTime = source is null ? world.Time.GetUtcNow().AddSeconds(-10) : restoreTime.AddSeconds(1);
                source = $"{Url}@{BackupLocation.FormatTime(restoreTime.ToUnixTimeMilliseconds())}";
            });
        }

        Assert.Equal(revisions.Distinct().Order(), revisions);
    }

    [Fact]
    public void The_entries_of_two_logs_are_never_combined() => _world.Run(async () =>
    {
        await using var node = await StartAsync(options => options with { Backup = Url });
        await node.Collections.Map<int, int>("map").SetAsync(1, 1);
        await _world.DelayAsync(2);
        var reader = Assert.IsType<BackupReader>(node.Groups.Context.Backup?.Destination);
        var snapshot = (await reader.ReadIndexAsync((await reader.ListAsync(default)).Single().GroupDirectory, default)).Snapshots.Single();
        var (foreign, time) = (new ObjectBodyBuffer(), snapshot.Time + 1);
        foreign.AddEntry(new Term(77), [1], time);
        await reader.Client.WriteAsync(new LogObjectName(snapshot.Index + 1, snapshot.Index + 1, time, time, IsLinked: true, 0).Format(snapshot.Epoch), foreign.WrittenMemory, default);
        Assert.Contains("continues another log", (await reader.VerifyAsync(default)).Single().Problems.Single().Message, StringComparison.Ordinal);
    });

    [Fact]
    public void The_status_names_what_is_not_backed_up() => _world.Run(async () =>
    {
        await using var node = await StartAsync(options => options with { Backup = Url });
        await node.Collections.Map<int, int>("presence", new() { Safety = Safety.Available }).SetAsync(1, 1);
        var finding = Assert.Single(Assert.IsType<NodeBackup>(node.Groups.Context.Backup).GetFindings());
        Assert.Equal(("backup-excluded", "\"presence\": it has no quorum (Safety.Available)."), (finding.Code, finding.Cause));
    });

    [Theory]
    [InlineData("backups/shop", null, null, 168, "Backup cannot be used")]
    [InlineData("file:///backups/c#/shop", null, null, 168, "must not contain #")]
    [InlineData("ftp://127.0.0.1/shop", null, null, 168, "must start with file://")]
    [InlineData("s3://bucket/shop@2026-12-27T10:00Z", null, null, 168, "must not contain a time")]
    [InlineData(null, "s3://bucket/shop@2026-12-27T10:00", null, 168, "time zone")]
    [InlineData(null, null, "short", 168, "BackupKey must have")]
    [InlineData(null, null, null, 0.5, "BackupRetention must be")]
    public void An_invalid_setting_is_named(string? backup, string? source, string? key, double hours, string problem) => _world.Run(async () =>
    {
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(
            () => StartAsync(options => options with { Backup = backup, RestoreFrom = source, BackupKey = key, BackupRetention = TimeSpan.FromHours(hours) }));
        Assert.Contains(problem, error.Message, StringComparison.Ordinal);
    });

    [Theory]
    [InlineData(null), InlineData(Key)]
    public void Every_change_to_an_object_or_its_name_is_detected(string? key)
    {
        var (codec, stored) = (new ObjectCodec(key, null), new byte[100]);
        Array.Resize(ref stored, codec.Encode("name", "customer data"u8, stored, RandomSource.Cryptographic));
        Assert.Equal("customer data"u8.ToArray(), codec.Decode("name", stored)?.Bytes.ToArray());
        Assert.Equal(key is null, Encoding.Latin1.GetString(stored).Contains("customer", StringComparison.Ordinal));
        Assert.Null(codec.Decode("other", stored));
        for (var i = 0; i < stored.Length; i++)
        {
            Assert.Null(codec.Decode("name", stored.AsMemory(0, i)));
            Assert.Null(codec.Decode("name", (byte[])[.. stored[..i], (byte)~stored[i], .. stored[(i + 1)..]]));
        }
    }

    [Fact]
    public async Task The_directory_store_lists_in_order_creates_once_and_needs_its_parent()
    {
        using var store = new DirectoryBackupStore(Path.Combine(_folder.FullName, "volume", "shop"), TaskScheduler.Default);
        await Assert.ThrowsAsync<DirectoryNotFoundException>(() => store.ReadAsync("a/b", default));
        _folder.CreateSubdirectory("volume");
        Assert.Null(await store.ReadAsync("a/b", default));
        string[] names = ["a/b-c", "a/b/c", "a/b0"];
        foreach (var name in names)
            Assert.Single(await Task.WhenAll(Enumerable.Range(0, 4).Select(i => store.TryCreateAsync(name, new byte[i], default))), true);
        Assert.Equal(names, await store.ListAsync("a/", default).Select(static item => item.Name).ToArrayAsync());
        foreach (var name in names.Concat(names))
            await store.DeleteAsync(name, default);
        Assert.False(Directory.Exists(Path.Combine(_folder.FullName, "volume", "shop", "a")));
    }

    private Task<Network> StartAsync(Func<NetworkOptions, NetworkOptions> configure) =>
        _world.Discovery.StartAsync(configure: options => configure(options with { Replicas = 1 }));

    private Task UntilUnreadyAsync(Network node, string cause) => _world.UntilAsync(
        () => node.CheckReadiness() is { IsReady: false } readiness && readiness.Reasons.Any(reason => reason.Contains(cause, StringComparison.Ordinal)), 60, cause);

    [WireName("price")]
    public sealed record Price(int Amount);

    [WireName("price")]
    public sealed record ChangedPrice(string Amount);
}
