using System.IO.Compression;
using Mosaik.FileSystem;
using Mosaik.FileSystem.Driver;
using Mosaik.Groups;
using Mosaik.Simulation.Disks;
using Mosaik.Storage.Driver;
using Mosaik.Storage.Protocol;
using Mosaik.Storage.Protocol.Redo;
using Mosaik.Tests.Groups.Restarts;
using Map = Mosaik.Collections.Map<int, int>;

namespace Mosaik.Tests.Storage;

/// <summary>A whole node whose groups share fsyncs. The simulation <c>journal/redo</c> covers a crash at each disk operation.</summary>
/// <remarks>One test sets a process-wide switch, so no other test runs at the same time.</remarks>
[CollectionDefinition(nameof(RedoLogTests), DisableParallelization = true)]
[Collection(nameof(RedoLogTests))]
public sealed class RedoLogTests : IDisposable
{
    private const int Maps = 6, Writes = 12;
    private const string DisableSwitch = "Mosaik.Storage.DisableRedoLog";

    private readonly StoredWorld _world = new() { Limits = new() { Segments = new(32 * JournalBlock.Size, 128 * JournalBlock.Size), SharedFlushThreshold = 3 } };
    private readonly string _directory = Directory.CreateTempSubdirectory("mosaik-redo-").FullName;
    private readonly StoredWorld.Host _host;
    private readonly FakeDisk _disk;

    public RedoLogTests() => _host = new() { Disk = _disk = _world.NewDisk() };

    private IDisk Groups => _disk.Root.OpenDirectory(NodeDataDirectory.GroupsDirectoryName);

    // Every released version refuses a directory whose file "node" has another format.
    private bool AllowsRollback => TextFile.ReadText(_disk.Root, "node")?.StartsWith("format: 1\n", StringComparison.Ordinal) == true;

    public void Dispose()
    {
        AppContext.SetSwitch(DisableSwitch, false);
        _world.Dispose();
        Directory.Delete(_directory, recursive: true);
    }

    [Fact]
    public void Busy_groups_share_one_fsync() => _world.Run(async () =>
    {
        var maps = await StartAndWriteAsync();
        var before = _disk.Flushes;
        await WriteAsync(maps);
        Assert.InRange(_disk.Flushes - before, Writes, 2 * Writes);
    });

    [Fact]
    public void After_a_power_failure_the_directory_is_fenced_until_the_redo_log_is_replayed() => _world.Run(async () =>
    {
        await StartAndWriteAsync();
        await _world.CutPowerAsync(_host);
        Assert.False(AllowsRollback);
        if (Environment.GetEnvironmentVariable("MOSAIK_RECORD_REDO") is { } archive)
        {
            StoredWorld.Copy(_disk.Root, new SystemDisk(_directory));
            ZipFile.CreateFromDirectory(_directory, archive);
        }

        await AssertRestartHasAllWritesAsync();
    });

    [Fact]
    public void A_node_with_the_opt_out_replays_an_existing_redo_log_and_creates_none() => _world.Run(async () =>
    {
        await StartAndWriteAsync();
        await _world.CutPowerAsync(_host);
        AppContext.SetSwitch(DisableSwitch, true);
        await AssertRestartHasAllWritesAsync();

        await WriteAsync(await OpenAsync());
        Assert.DoesNotContain(RedoLog.FileName, _disk.Root.ListFiles());
        await _world.CutPowerAsync(_host);
        Assert.True(AllowsRollback);
    });

    // Never regenerate the archive: if this test fails, fix the code.
    [Fact]
    public void A_redo_log_of_the_first_release_with_that_format_is_replayed() => _world.Run(async () =>
    {
        ZipFile.ExtractToDirectory(Repository.Vectors("data-format-2-redo.zip"), _directory);
        StoredWorld.Copy(new SystemDisk(_directory), _disk.Root);
        await AssertRestartHasAllWritesAsync();
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_stopped_or_idle_node_needs_no_redo_log_even_if_its_disk_is_full(bool stops) => _world.Run(async () =>
    {
        await StartAndWriteAsync();
        _disk.Capacity = 0;
        await (stops ? _world.StopAsync(_host) : _world.World.DelayAsync(3.5));
        Assert.True(AllowsRollback);
        Assert.DoesNotContain(RedoLog.FileName, _disk.Root.ListFiles());
        if (!stops)
            await _world.CutPowerAsync(_host);
        _disk.LosePower();
        _disk.Capacity = long.MaxValue;
        await AssertRestartHasAllWritesAsync();
    });

    [Theory]
    [InlineData(null)]
    [InlineData(0)]
    [InlineData(1)]
    public void A_missing_or_corrupted_redo_log_is_refused(int? block) => _world.Run(async () =>
    {
        await StartAndWriteAsync();
        await _world.CutPowerAsync(_host);
        using var file = _disk.Root.OpenFile(RedoLog.FileName);
        if (block is { } number)
            file.Write((number * JournalBlock.Size) + BatchHeader.Length, "corrupted"u8);
        else
            _disk.Root.Delete(RedoLog.FileName);
        Assert.Equal(StorageProblem.Damaged, (await Assert.ThrowsAsync<StorageException>(() => _world.StartAsync(_host))).Problem);
        Assert.False(AllowsRollback);
    });

    [Fact]
    public void The_only_copy_of_a_group_without_a_quorum_is_kept_if_the_redo_log_is_missing() => _world.Run(async () =>
    {
        await _world.StartAsync(_host);
        await _host.Node.Collections.Map<int, int>("local", new() { Safety = Safety.Available }).SetAsync(1, 1);
        await _world.StopAsync(_host);
        RedoFence.Set(_disk.Root);

        var error = await Assert.ThrowsAsync<StorageException>(() => _world.StartAsync(_host));
        Assert.Contains("No other voter has the data of 'local'", error.Message, StringComparison.Ordinal);

        _disk.Root.Rename("node.unfenced", "node"); // the repair that the message describes
        await _world.StartAsync(_host);
        Assert.Equal(1, (await _host.Node.Collections.Map<int, int>("local", new() { Safety = Safety.Available }).GetAsync(1)).Value);
    });

    [Fact]
    public void A_replica_heals_if_it_loses_the_redo_log_and_the_metadata_of_a_group() => _world.Run(async () =>
    {
        var hosts = await _world.StartAsync(3);
        var (victim, maps) = (hosts[0], Array.ConvertAll(hosts, Open));
        await _world.DiscoverAllAsync();
        await maps[0].SetAsync(1, 1);
        await _world.World.DelayAsync(5);
        await _world.StopAsync(victim);
        RedoFence.Set(victim.Disk!.Root);
        TextFile.WriteText(victim.FolderOf(maps[0].GroupId), GroupFile.FileName, "corrupted");

        await _world.StartAsync(victim);
        var map = Open(victim);
        await _world.DiscoverAllAsync();
        await map.When.Online();
        Assert.Equal(1, (await map.GetAsync(1)).Value);

        static Map Open(StoredWorld.Host host) => host.Node.Collections.Map<int, int>("shared", new() { Safety = Safety.Majority(3) });
    });

    [Theory, InlineData(VotersFile.FileName), InlineData("0000000000000001.log")]
    public void A_read_error_does_not_abort_the_repair(string file) => _world.Run(async () =>
    {
        var hosts = await _world.StartAsync(3);
        var (victim, maps) = (hosts[0], Array.ConvertAll(hosts, static host => host.Node.Collections.Map<int, int>("shared", new() { Safety = Safety.Majority(3) })));
        await maps[0].SetAsync(1, 1);
        await victim.Node.Collections.Map<int, int>("local", new() { Safety = Safety.Available }).ClearAsync();
        var id = victim.Node.Local.Id;
        await _world.StopAsync(victim);
        RedoFence.Set(victim.Disk!.Root);
        victim.Disk.UnreadableFile = file;

        Assert.DoesNotContain("shared", RedoRepair.Run(victim.Disk.Root, victim.Disk.Root.OpenDirectory(NodeDataDirectory.GroupsDirectoryName), id));
        Assert.Equal(JournalCondition.Damaged, GroupFile.Read(victim.FolderOf(maps[0].GroupId))?.Condition);
    });

    [Fact]
    public void A_corrupted_segment_of_a_group_without_a_quorum_does_not_abort_the_repair() => _world.Run(async () =>
    {
        await _world.StartAsync(_host);
        var map = _host.Node.Collections.Map<int, int>("local", new() { Safety = Safety.Available });
        await map.SetAsync(1, 1);
        await _world.StopAsync(_host);
        RedoFence.Set(_disk.Root);
        using (var file = _host.FolderOf(map.GroupId).OpenFile(JournalFiles.GetSegmentName(1)))
            file.Write(0, "corrupted"u8);

        await _world.StartAsync(_host);
        Assert.True(AllowsRollback);
    });

    [Fact]
    public void Replay_leaves_deleted_replaced_and_truncated_groups_alone() => _world.Run(async () =>
    {
        await StartAndWriteAsync();
        await _world.CutPowerAsync(_host);
        var root = new SystemDisk(_directory);
        StoredWorld.Copy(_disk.Root, root);
        var folders = Groups.ListDirectories().Select(name => Path.Combine(_directory, NodeDataDirectory.GroupsDirectoryName, name)).ToArray();
        var segments = Array.ConvertAll(folders, static folder => Path.Combine(folder, JournalFiles.GetSegmentName(1)));
        var (foreign, truncated) = (File.ReadAllBytes(segments[0]), File.ReadAllBytes(segments[2])[..JournalBlock.Size]);
        Directory.Delete(folders[0], recursive: true);
        File.WriteAllBytes(segments[1], foreign);
        File.WriteAllBytes(segments[2], truncated);

        RedoReplay.Recover(root, root.OpenDirectory(NodeDataDirectory.GroupsDirectoryName));

        Assert.False(Directory.Exists(folders[0]));
        Assert.Equal(foreign, File.ReadAllBytes(segments[1]));
        Assert.Equal(truncated, File.ReadAllBytes(segments[2]));
    });

    [Fact]
    public void A_new_group_does_not_fill_its_first_segment() => _world.Run(async () =>
    {
        _world.Limits = new();
        await _world.StartAsync(_host);
        await OpenAsync();
        Assert.InRange(_disk.BytesWritten / Maps, 1, 16 * JournalBlock.Size);
    });

    private static async Task WriteAsync(Map[] maps)
    {
        for (var i = 0; i < Writes; i++)
            await Task.WhenAll(maps.Select(map => map.SetAsync(i, i).AsTask()));
    }

    private async Task<Map[]> OpenAsync()
    {
        Map[] maps = [.. Enumerable.Range(0, Maps).Select(i => _host.Node.Collections.Map<int, int>($"map{i}", new() { Safety = Safety.Majority(1) }))];
        await _world.World.UntilAsync(() => maps.All(static map => map.When.Online().IsMet), 60, "all maps are online");
        return maps;
    }

    private async Task<Map[]> StartAndWriteAsync()
    {
        await _world.StartAsync(_host);
        var maps = await OpenAsync();
        await _world.World.DelayAsync(5);
        await WriteAsync(maps);
        Assert.False(AllowsRollback);
        return maps;
    }

    private async Task AssertRestartHasAllWritesAsync()
    {
        await _world.StartAsync(_host);
        Assert.True(AllowsRollback);
        foreach (var map in await OpenAsync())
        {
            await map.SetAsync(Writes, Writes);
            Assert.Equal(Enumerable.Range(0, Writes + 1), map.Select(static item => item.Value).Order());
        }
    }
}
