using Mosaik.Collections;
using Mosaik.Primitives;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Driver;
using Mosaik.Storage.Protocol;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>The snapshots that only shorten the next start: before a graceful stop, and every five minutes. The nodes run in virtual time.</summary>
public sealed class EarlySnapshotTests : IDisposable
{
    private const int SavesEvent = 9477, AbandonsEvent = 9478, NotBackedUpEvent = 9481, TimedOutEvent = 1007;

    // A snapshot of that many rows is large, and needs two write jobs.
    private const int Rows = 128;

    private static readonly string Value = new('x', 10_000);
    private static readonly JournalLimits Limits = new() { SnapshotAfterBytes = 1 << 20, Segments = new(64 << 10, 128 << 10) };

    private readonly SimulatedWorld _world = new();
    private readonly List<Replica> _replicas = [];
    private readonly DirectoryInfo _directory = Directory.CreateTempSubdirectory("mosaik-early-snapshot");
    private NetworkOptions _options = new();

    private Replica Leader => _replicas.Single(static replica => replica.IsLeader);

    private string Store => Path.Combine(_directory.FullName, "store");

    public void Dispose()
    {
        _world.Dispose();
        _directory.Delete(recursive: true);
    }

    [Theory]
    [InlineData(Rows, 5, true), InlineData(Rows, 3, false), InlineData(Rows / 2, 20, false)]
    public void A_stop_saves_a_large_state_if_the_log_exceeds_a_32nd_of_it(int rows, int loggedRows, bool saves) => Run(async () =>
    {
        var replica = await FillAsync(replicas: 1, rows, loggedRows);
        var snapshot = replica.NewestSnapshot;

        await replica.Node.DisposeAsync();

        Assert.Equal((saves, saves), (replica.NewestSnapshot != snapshot, replica.HasLogged(SavesEvent)));
        await RestartAsync(replica);
        Assert.Equal(rows + loggedRows, replica.Table.Count);

        // The restarted member knows the size of its log.
        snapshot = replica.NewestSnapshot;
        await WriteAsync(replica, rows: 2);
        await replica.Node.DisposeAsync();
        Assert.Equal(rows == Rows && !saves, replica.NewestSnapshot != snapshot);
    });

    [Fact]
    public void Disposing_the_last_handle_saves_a_snapshot() => Run(async () =>
    {
        var replica = await FillAsync(replicas: 1);
        var snapshot = replica.NewestSnapshot;
        await replica.Table.DisposeAsync();
        Assert.NotEqual(snapshot, replica.NewestSnapshot);
    });

    [Fact]
    public void A_running_member_saves_a_log_above_a_16th_at_most_every_five_minutes() => Run(async () =>
    {
        var replica = await FillAsync(replicas: 1, loggedRows: 7);
        var first = replica.NewestSnapshot;
        await DelayAsync(600);
        Assert.Equal(first, replica.NewestSnapshot);

        await WriteAsync(replica, rows: 2);
        await DelayAsync(1);
        var second = replica.NewestSnapshot;
        Assert.NotEqual(first, second);

        await WriteAsync(replica, rows: 20);
        await DelayAsync(295);
        Assert.Equal(second, replica.NewestSnapshot);
        await DelayAsync(5); // the group is idle
        Assert.NotEqual(second, replica.NewestSnapshot);
    });

    [Fact]
    public void A_leader_hands_over_before_it_saves_and_still_votes_meanwhile() => Run(async () =>
    {
        await FillAsync(replicas: 3);
        var stopping = Leader;
        var snapshot = stopping.NewestSnapshot;
        stopping.Node.SetHostTimeout(TimeSpan.FromSeconds(28), mayBorrow: true);
        stopping.SlowDownAfter(SavesEvent, seconds: 2);

        var stop = stopping.Node.DisposeAsync().AsTask();
        await DelayAsync(0.3);
        var successor = Leader;
        Assert.NotSame(stopping, successor);
        _world.Crash(_replicas.Single(replica => replica != stopping && replica != successor).Node);
        await WriteAsync(successor, rows: 1);
        Assert.False(stop.IsCompleted);

        await stop;
        Assert.NotEqual(snapshot, stopping.NewestSnapshot);
        Assert.False(stopping.HasLogged(AbandonsEvent) || stopping.HasLogged(TimedOutEvent));
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void Replicas_that_stop_together_all_save(bool hasBackup) => Run(async () =>
    {
        if (hasBackup)
            UseBackup();
        await FillAsync(replicas: 3);
        var snapshots = _replicas.ConvertAll(static replica => replica.NewestSnapshot);

        await Task.WhenAll(_replicas.Select(static replica => replica.Node.DisposeAsync().AsTask()));

        Assert.Empty(snapshots.Zip(_replicas).Where(static pair => pair.First == pair.Second.NewestSnapshot).ToList());
        await RestartAsync([.. _replicas]);
        Assert.All(_replicas, static replica => Assert.Equal(Rows + 10, replica.Table.Count));
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_rolling_update_with_a_working_backup_saves_on_every_replica(bool isWriting) => Run(async () =>
    {
        UseBackup();
        await FillAsync(replicas: 3);
        foreach (var replica in _replicas.OrderBy(static replica => replica.IsLeader).ToList())
        {
            var (snapshot, writer) = (replica.NewestSnapshot, _replicas.First(other => other != replica));
            if (isWriting)
                await WriteAsync(writer, rows: 2);
            var stop = replica.Node.DisposeAsync().AsTask();
            for (; !stop.IsCompleted; await DelayAsync(0.05))
            {
                if (isWriting)
                    await writer.Table.SetAsync(0, "");
            }

            Assert.NotEqual(snapshot, replica.NewestSnapshot);
            await RestartAsync(replica);
        }
    });

    [Theory]
    [InlineData(1, false), InlineData(3, false), InlineData(3, true)]
    public void A_leader_that_has_restarted_from_an_early_snapshot_continues_the_backup(int replicas, bool isRolling) => Run(async () =>
    {
        UseBackup();
        await FillAsync(replicas);

        // This restart adds an election to the log, which an idle leader has no reason to upload.
        var (first, snapshot) = (Leader, Leader.NewestSnapshot);
        first.Node.SetHostTimeout(TimeSpan.FromSeconds(2), mayBorrow: true);
        await first.Node.DisposeAsync();
        await RestartAsync(first);
        Assert.Equal(snapshot, first.NewestSnapshot);
        var uploadedSnapshots = ListUploadedSnapshots();

        foreach (var batch in _replicas.OrderBy(static replica => replica.IsLeader).Chunk(isRolling ? 1 : replicas).ToList())
        {
            await Task.WhenAll(batch.Select(static replica => replica.Node.DisposeAsync().AsTask()));
            await RestartAsync(batch);
        }

        await DelayAsync(10);
        Assert.NotEqual(snapshot, first.NewestSnapshot);
        Assert.Equal(uploadedSnapshots, ListUploadedSnapshots());

        List<string> ListUploadedSnapshots() => [.. Directory.EnumerateFiles(Store, "state-*", SearchOption.AllDirectories).Order(StringComparer.Ordinal)];
    });

    [Fact]
    public void A_follower_keeps_its_log_in_an_outage_of_the_store_that_it_has_not_noticed() => Run(async () =>
    {
        UseBackup();
        await FillAsync(replicas: 3);
        BreakStore();
        await WriteAsync(Leader, rows: 1);
        var follower = _replicas.First(static replica => !replica.IsLeader);
        var files = follower.Files;

        await follower.Node.DisposeAsync();

        Assert.Equal(files, follower.Files);
        Assert.True(follower.HasLogged(NotBackedUpEvent));
    });

    [Fact]
    public void An_early_snapshot_needs_its_writes_in_the_backup() => Run(async () =>
    {
        UseBackup();
        _options = _options with { BackupInterval = TimeSpan.FromMinutes(1) };
        await FillAsync(replicas: 3, loggedRows: 7);
        await DelayAsync(600);
        var follower = _replicas.First(static replica => !replica.IsLeader);
        var snapshot = follower.NewestSnapshot;
        await Leader.Table.SetAsync(0, ""); // this upload starts an interval
        await DelayAsync(1);
        await WriteAsync(Leader, rows: 2);

        await DelayAsync(30);
        Assert.Equal((snapshot, true), (follower.NewestSnapshot, follower.HasLogged(NotBackedUpEvent)));
        await DelayAsync(300);
        Assert.NotEqual(snapshot, follower.NewestSnapshot);
    });

    [Theory]
    [InlineData(0, true), InlineData(1, false)]
    public void A_stop_keeps_the_entries_that_a_stopped_voter_has_missed(int missedRows, bool saves) => Run(async () =>
    {
        await FillAsync(replicas: 3);
        var followers = _replicas.FindAll(static replica => !replica.IsLeader);
        await followers[0].Node.DisposeAsync();
        await WriteAsync(Leader, missedRows);
        await DelayAsync(1);
        var snapshot = followers[1].NewestSnapshot;

        await followers[1].Node.DisposeAsync();

        Assert.Equal(saves, followers[1].NewestSnapshot != snapshot);
    });

    [Theory]
    [InlineData(null, false, 5), InlineData(28.0, true, 28), InlineData(28.0, false, 5)]
    public void A_stop_on_a_stuck_disk_ends_in_time(double? hostSeconds, bool mayBorrow, int limit) => Run(async () =>
    {
        var replica = await FillAsync(replicas: 1);
        if (hostSeconds is { } seconds)
            replica.Node.SetHostTimeout(TimeSpan.FromSeconds(seconds), mayBorrow);
        replica.SlowDownAfter(SavesEvent, seconds: 1000);
        var startedAt = _world.Time.GetTimestamp();

        await replica.Node.DisposeAsync();

        Assert.InRange(_world.Time.GetElapsedTime(startedAt).TotalSeconds, limit - 1, limit);
        Assert.True(replica.HasLogged(AbandonsEvent));
    });

    [Fact]
    public void A_snapshot_that_takes_too_long_is_deleted_and_loses_nothing() => Run(async () =>
    {
        _options = _options with { ShutdownTimeout = TimeSpan.FromSeconds(20) };
        var replica = await FillAsync(replicas: 1);
        var files = replica.Files;
        replica.Node.SetHostTimeout(TimeSpan.FromSeconds(3), mayBorrow: false);
        replica.SlowDownAfter(SavesEvent, seconds: 1);

        await replica.Node.DisposeAsync();

        Assert.Equal((true, false), (replica.HasLogged(AbandonsEvent), replica.HasLogged(TimedOutEvent)));
        Assert.Equal(files, replica.Files);
        await RestartAsync(replica);
        Assert.Equal(Rows + 10, replica.Table.Count);
    });

    [Fact]
    public void A_host_without_time_saves_nothing() => Run(async () =>
    {
        var replica = await FillAsync(replicas: 1);
        replica.Node.SetHostTimeout(TimeSpan.FromSeconds(2), mayBorrow: true);
        await AssertNoEarlySnapshotAsync(replica);
    });

    [Fact]
    public void A_disk_quota_without_room_prevents_early_snapshots() => Run(async () =>
    {
        var replica = await FillAsync(replicas: 1);
        await replica.Node.DisposeAsync();
        _options = _options with { DiskQuota = "2MiB" };
        await RestartAsync(replica);
        await replica.Table.TransactAsync(static t => Enumerable.Range(0, 20).ToList().ForEach(key => t.Set(key, Value.ToUpperInvariant())));
        await AssertNoEarlySnapshotAsync(replica, seconds: 400);
    });

    [Fact]
    public void An_application_is_not_asked_for_early_snapshots() => Run(async () =>
    {
        var replica = await StartAsync(new Replica(), replicas: 1);
        var group = replica.Node.Groups.Join(StoredWorld.Key, new Lines(usesSnapshots: true));
        await group.When.Online();
        for (var i = 0; i < 15; i++)
            await group.ExecuteAsync(new string('x', 100_000));
        await DelayAsync(5);
        Assert.NotNull(replica.NewestSnapshot);
        await AssertNoEarlySnapshotAsync(replica, seconds: 400);
    });

    [Fact]
    public void A_collection_without_a_quorum_keeps_its_log_for_merging() => Run(async () =>
    {
        var replica = await StartAsync(new Replica(), replicas: null);
        var map = replica.Node.Collections.Map<int, string>("rows");
        await map.When.Online();
        for (var i = 0; i < 15; i++)
            await map.SetAsync(i, new string('x', 100_000));
        await DelayAsync(5);
        Assert.NotNull(replica.NewestSnapshot);
        await AssertNoEarlySnapshotAsync(replica, seconds: 400);
    });

    private void Run(Func<Task> test) => _world.Run(test, TimeSpan.FromHours(1));

    private void UseBackup() => _options = _options with { Backup = new Uri(Path.Combine(Directory.CreateDirectory(Store).FullName, "shop")).AbsoluteUri };

    private void BreakStore()
    {
        Directory.Move(Store, $"{Store}.away");
        File.WriteAllText(Store, "");
    }

    private Task DelayAsync(double seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));

    private async Task AssertNoEarlySnapshotAsync(Replica replica, int seconds = 0)
    {
        var snapshot = replica.NewestSnapshot;
        await DelayAsync(seconds);
        await replica.Node.DisposeAsync();
        Assert.Equal((snapshot, false), (replica.NewestSnapshot, replica.HasLogged(SavesEvent)));
    }

    /// <summary>Starts replicas that have some rows in their snapshots, and further rows in their logs.</summary>
    private async Task<Replica> FillAsync(int replicas, int rows = Rows, int loggedRows = 10)
    {
        for (var i = 0; i < replicas; i++)
            _replicas.Add(new Replica());
        await RestartAsync([.. _replicas]);
        await WriteAsync(_replicas[0], rows);
        await DelayAsync(1);
        _replicas.ForEach(static replica => replica.Node.Groups.Drivers[0].ReclaimDisk());
        await DelayAsync(1);
        await WriteAsync(_replicas[0], loggedRows);
        await DelayAsync(2);
        return _replicas[0];
    }

    private async Task RestartAsync(params Replica[] replicas)
    {
        foreach (var replica in replicas)
        {
            await StartAsync(replica, _replicas.Count);
            replica.Table = replica.Node.Collections.Table<int, string>("rows");
        }

        foreach (var replica in replicas)
            await replica.Table.When.Online();
        await DelayAsync(5);
    }

    private async Task<Replica> StartAsync(Replica replica, int? replicas)
    {
        replica.Log.Lines.Clear();
        replica.SlowDownAfter(eventId: 0, seconds: 0);
        var disk = new DiskOverrides { Disk = replica.Disk.Root, Limits = Limits, Latency = () => DelayAsync(replica.Latency) };
        var key = SecretKey.FromText($"node {_replicas.IndexOf(replica)}");
        replica.Node = await _world.StartAsync("shop", _options with { Replicas = replicas, Disk = disk, SecretKey = key, LoggerFactory = replica.Log });
        return replica;
    }

    private static async Task WriteAsync(Replica replica, int rows)
    {
        for (var i = 0; i < rows; i++)
            await replica.Table.SetAsync(replica.Table.Count, Value);
    }

    private sealed class Replica
    {
        private (int EventId, double Seconds) _slowdown;

        public FakeDisk Disk { get; } = new(new SimulationRandom(1));

        public ListLogger Log { get; } = new();

        public Network Node { get; set; } = null!; // set by the start

        public Table<int, string> Table { get; set; } = null!; // set by the start

        public bool IsLeader => Node.Groups.Drivers.Any(static driver => driver.Status.Current.IsLeader);

        public double Latency => HasLogged(_slowdown.EventId) ? _slowdown.Seconds : 0.001;

        public List<string> Files
        {
            get
            {
                var groups = Disk.Root.OpenDirectory(NodeDataDirectory.GroupsDirectoryName);
                return [.. groups.ListDirectories().SelectMany(name => groups.OpenDirectory(name).ListFiles()).Order(StringComparer.Ordinal)];
            }
        }

        public string? NewestSnapshot => Files.LastOrDefault(JournalFiles.IsSnapshot);

        public bool HasLogged(int eventId) => Log.Lines.Exists(line => line.Id == eventId);

        public void SlowDownAfter(int eventId, double seconds) => _slowdown = (eventId, seconds);
    }
}
