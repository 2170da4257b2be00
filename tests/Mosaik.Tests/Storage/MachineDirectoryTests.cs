using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Simulation.Disks;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Storage;

/// <summary>Simulated processes that share a machine directory. The world <c>machine</c> covers kills and pauses under load.</summary>
public sealed class MachineDirectoryTests : IDisposable
{
    private const int PathEvent = 4109;
    private const string Key = "a key that only tests have";

    private readonly SimulatedWorld _world = new();
    private readonly FakeMachine _machine = new(RandomSource.Cryptographic);
    private readonly Dictionary<Network, FakeMachine.FakeProcess> _processes = [];
    private readonly ListLogger _log = new();

    public void Dispose()
    {
        _world.Dispose();
        _log.Dispose();
    }

    [Fact]
    public void The_first_write_is_fast_and_logs_the_path_once() => _world.Run(async () =>
    {
        var start = _world.Time.GetUtcNow();
        var node = await StartAsync();
        Assert.Empty(_machine.Disk.Root.ListDirectories());
        await Notes(node).PushBackAsync("a");
        Assert.InRange((_world.Time.GetUtcNow() - start).TotalSeconds, 0, 0.7);
        await node.Collections.Map<int, int>("other").SetAsync(1, 1);
        await _world.DelayAsync(TimeSpan.FromSeconds(1));
        await node.DisposeAsync();
        await Notes(await StartAsync()).PushBackAsync("b");

        var line = Assert.Single(_log.Lines, static line => line.Id == PathEvent);
        Assert.Contains(Assert.Single(_machine.Disk.Root.ListDirectories()), line.Text, StringComparison.Ordinal);
    });

    [Fact]
    public void A_write_fails_with_the_name_of_a_holder_that_does_not_answer() => _world.Run(async () =>
    {
        var (holder, other) = (await StartAsync(new() { Name = "debugged" }), await StartAsync());
        await Notes(holder).PushBackAsync("a");
        var notes = Notes(other);
        await notes.When.Online();
        _world.Isolate(holder);

        var error = await Assert.ThrowsAnyAsync<MosaikException>(async () => await notes.PushBackAsync("b"));
        Assert.Contains("process debugged holds its directory but does not answer", error.Message, StringComparison.Ordinal);
        _world.Heal();
        await notes.When.Online();
        await notes.PushBackAsync("c");
    });

    [Fact]
    public void A_reader_takes_the_lock_only_after_its_process_has_opened_a_writer() => _world.Run(async () =>
    {
        var (writer, node) = (await StartAsync(), await StartAsync());
        await Notes(writer).PushBackAsync("a");
        var reader = node.Collections.VecReader<string>("notes");
        await reader.When.Online();
        Kill(writer);
        await _world.DelayAsync(TimeSpan.FromSeconds(20));
        Assert.Equal(0, _processes[node].LockCount);

        await Notes(node).PushBackAsync("b");
        Assert.Equal(["a", "b"], reader);
    });

    [Theory]
    [InlineData(true)]
    [InlineData(false)]
    public void A_learner_drops_its_state_after_the_directory_was_deleted(bool takesOver) => _world.Run(async () =>
    {
        var (writer, node) = (await StartAsync(), await StartAsync());
        await Notes(writer).PushBackAsync("old");
        var reader = node.Collections.VecReader<string>("notes");
        await reader.When.Online();
        await writer.DisposeAsync();
        _machine.DeleteAll();

        var next = takesOver ? node : await StartAsync();
        await Notes(next).PushBackAsync("new");
        await _world.DelayAsync(TimeSpan.FromSeconds(5));
        Assert.Equal(["new"], reader);
        Kill(next);
        Assert.Equal(["new"], await ReadAsync());
    });

    [Fact]
    public void A_holder_whose_directory_was_deleted_acknowledges_nothing_and_leaves_the_new_data_alone() => _world.Run(async () =>
    {
        var old = Notes(await StartAsync());
        await old.PushBackAsync("old");
        await _world.DelayAsync(TimeSpan.FromSeconds(5));
        _machine.DeleteAll();
        var next = await StartAsync();
        await Notes(next).PushBackAsync("new");

        var error = await Assert.ThrowsAnyAsync<MosaikException>(async () => await old.PushBackAsync("lost"));
        Assert.Contains("was deleted while this process was using it", error.ToString(), StringComparison.Ordinal);
        Kill(next);
        Assert.Equal(["new"], await ReadAsync());
    });

    [Fact]
    public void Another_type_is_refused_after_a_restart_and_does_not_keep_the_lock() => _world.Run(async () =>
    {
        var first = await StartAsync();
        await Notes(first).PushBackAsync("a");
        await first.DisposeAsync();

        var changed = await StartAsync();
        var error = await Assert.ThrowsAnyAsync<MosaikException>(async () => await changed.Collections.Vec<int>("notes").PushBackAsync(1));
        Assert.Contains("AllowEmptyStart", error.Message, StringComparison.Ordinal);
        Assert.Equal(0, _processes[changed].LockCount);
        Assert.Equal(["a"], await ReadAsync());
    });

    [Fact]
    public void A_full_disk_delays_the_takeover_and_loses_nothing() => _world.Run(async () =>
    {
        var (holder, node) = (await StartAsync(), await StartAsync());
        await Notes(holder).PushBackAsync("a");
        var notes = Notes(node);
        await notes.When.Online();
        _machine.Disk.Capacity = 0;
        Kill(holder);

        var error = await Assert.ThrowsAnyAsync<MosaikException>(async () => await notes.PushBackAsync("b"));
        Assert.Contains("is full", error.Message, StringComparison.Ordinal);
        _machine.Disk.Capacity = long.MaxValue;
        await notes.PushBackAsync("c");
        Assert.Equal(["a", "c"], notes);
    });

    [Fact]
    public void A_queue_and_an_election_continue_after_a_kill() => _world.Run(async () =>
    {
        var (holder, node) = (await StartAsync(), await StartAsync());
        await holder.Jobs.WorkQueue<int>("jobs").EnqueueAsync(7);
        await holder.Groups.Join(GroupKey.FromSecret(Key)).When.IsLeader();
        var election = node.Groups.Join(GroupKey.FromSecret(Key));
        await election.When.Online();
        Assert.False(election.IsLeader);
        Kill(holder);

        await election.When.IsLeader().WaitAsync(TimeSpan.FromSeconds(5));
        var values = new List<int>();
        _ = node.Jobs.WorkQueue<int>("jobs").ProcessAsync((job, _) =>
        {
            values.Add(job.Value);
            return Task.CompletedTask;
        });
        await _world.DelayAsync(TimeSpan.FromSeconds(5));
        Assert.Equal([7], values);
    });

    [Fact]
    public void A_database_continues_after_a_kill() => _world.Run(async () =>
    {
        var (holder, node) = (await StartAsync(), await StartAsync());
        var first = holder.Collections.Database("main", static schema => new Shop(schema));
        await first.TransactAsync(t => t.Set(first.Stock, "tea", 1));
        var second = node.Collections.Database("main", static schema => new Shop(schema));
        await second.When.Online();
        Kill(holder);

        await second.TransactAsync(t => t.Set(second.Stock, "tea", t.Find(second.Stock, "tea")!.Value + 1));
        Assert.Equal(2, (await second.Stock.GetAsync("tea"))?.Value);
    });

    [Fact]
    public void Two_processes_migrate_a_stored_collection() => _world.Run(async () =>
    {
        var old = await StartAsync();
        await old.Collections.Map<string, int>("stock").SetAsync("tea", 1);
        await old.DisposeAsync();

        var options = new CollectionOptions { Migration = CollectionMigration.FromMap<string, int, string>("stock", static count => $"{count} box") };
        Network[] nodes = [await StartAsync(), await StartAsync()];
        foreach (var map in Array.ConvertAll(nodes, node => node.Collections.Map<string, string>("stock-2", options)))
        {
            await map.When.Online().WaitAsync(TimeSpan.FromSeconds(30));
            Assert.Equal("1 box", (await map.GetAsync("tea")).Value);
        }
    });

    [Fact]
    public void Two_processes_migrate_a_stored_state_machine() => _world.Run(async () =>
    {
        var (old, key) = (await StartAsync(), GroupKey.FromSecret(Key));
        var sum = old.Groups.Join(key, new Sum("v1"));
        await sum.When.Online();
        await sum.ExecuteAsync(5);
        await old.DisposeAsync();

        var options = new GroupOptions { Migration = GroupMigration.From(static () => new Sum("v1"), static (Sum source) => 2 * source.State) };
        Network[] nodes = [await StartAsync(), await StartAsync()];
        foreach (var group in Array.ConvertAll(nodes, node => node.Groups.Join(key, new Sum("v2"), options)))
        {
            await group.When.Online().WaitAsync(TimeSpan.FromSeconds(60));
            Assert.Equal(10, (await group.QueryAsync(default, Consistency.Strong)).Result);
        }
    });

    [Fact]
    public void A_renamed_property_is_refused_after_a_restart() => _world.Run(async () =>
    {
        var options = new CollectionOptions { Format = DatumFormat.Json() };
        var first = await StartAsync();
        await first.Collections.Vec<Old.Person>("people", options).PushBackAsync(new("Ann"));
        await first.DisposeAsync();

        var renamed = await StartAsync();
        var error = await Assert.ThrowsAnyAsync<MosaikException>(async () => await renamed.Collections.Vec<Person>("people", options).PushBackAsync(new("Bob")));
        Assert.Contains("FullName", error.Message, StringComparison.OrdinalIgnoreCase);
        Assert.Equal(0, _processes[renamed].LockCount);
        await (await StartAsync()).Collections.Vec<Old.Person>("people", options).PushBackAsync(new("Cleo"));
    });

    [Fact]
    public void A_node_without_settings_joins_a_cluster_as_a_learner() => _world.Run(async () =>
    {
        var server = await StartAsync(new() { Replicas = 1, Key = Key, Disk = new() { Disk = new FakeDisk(RandomSource.Cryptographic).Root } });
        var notes = Notes(server);
        await notes.PushBackAsync("a");
        var node = await StartAsync(new() { Key = Key });

        await Notes(node).PushBackAsync("b");
        Assert.Equal(["a", "b"], notes);
        Assert.Equal(0, _processes[node].LockCount);
    });

    [Fact, Slow]
    public void The_quota_limits_the_directory() => _world.Run(async () =>
    {
        var notes = Notes(await StartAsync(new() { DiskQuota = "64MiB" }));
        await Assert.ThrowsAsync<QuotaExceededException>(async () =>
        {
            for (var i = 0; i < 128; i++)
                await notes.PushBackAsync(new string('a', 512 << 10));
        });
    });

    [Fact]
    public void A_majority_of_any_size_works_with_one_process() => _world.Run(async () =>
    {
        var node = await StartAsync();
        await Notes(node, new() { Safety = Safety.Majority(3) }).PushBackAsync("a");
        Kill(node);
        Assert.Equal(["a"], await ReadAsync());
    });

    [Fact]
    public void Available_and_unstored_objects_stay_in_memory() => _world.Run(async () =>
    {
        var node = await StartAsync();
        await Notes(node, new() { Safety = Safety.Available }).PushBackAsync("a");
        await node.Collections.Vec<string>("other", new() { IsStored = false }).PushBackAsync("a");

        Assert.Empty(_machine.Disk.Root.ListDirectories());
        Assert.Equal("IsStored", Assert.Throws<MosaikConfigurationException>(() => node.Jobs.WorkQueue<int>("jobs", new() { IsStored = false })).Property);
        var error = await Assert.ThrowsAsync<MosaikConfigurationException>(() => StartAsync(new() { ClusterId = $"{Guid.Empty}".Replace('0', '1') }));
        Assert.Equal("DataDirectory", error.Property);
    });

    [Fact]
    public void Other_settings_do_not_start_empty_beside_the_data() => _world.Run(async () =>
    {
        var first = await StartAsync();
        await Notes(first).PushBackAsync("a");
        await first.DisposeAsync();

        NetworkOptions stored = new() { Replicas = 1, Key = Key, SecretKey = SecretKey.FromText(Key), Disk = new() { Disk = new FakeDisk(RandomSource.Cryptographic).Root } };
        (NetworkOptions, CollectionOptions)[] changes = [(stored, new()), (new() { Key = Key }, new()), (new(), new() { Safety = Safety.Available })];
        foreach (var (network, collection) in changes)
        {
            await using var node = await StartAsync(network);
            Assert.Contains("mosaik reset", Assert.Throws<MosaikConfigurationException>(() => Notes(node, collection)).Message, StringComparison.Ordinal);
            await Notes(node, collection with { AllowEmptyStart = true }).PushBackAsync("b");
        }

        Assert.Equal(["b"], await ReadAsync(stored));
        Assert.Empty(await ReadAsync(new() { Key = Key + " and another one" }, new() { AllowEmptyStart = true }));
        Assert.Equal(["a"], await ReadAsync());
    });

    private static Vec<string> Notes(Network node, CollectionOptions? options = null) => node.Collections.Vec<string>("notes", options);

    private async Task<string[]> ReadAsync(NetworkOptions? network = null, CollectionOptions? collection = null)
    {
        await using var node = await StartAsync(network);
        var notes = Notes(node, collection);
        await notes.When.Online().WaitAsync(TimeSpan.FromSeconds(5));
        await _world.DelayAsync(TimeSpan.FromSeconds(1));
        return [.. notes];
    }

    private async Task<Network> StartAsync(NetworkOptions? options = null)
    {
        var process = _machine.StartProcess();
        options ??= new();
        var node = await _world.StartAsync("notes", options with { LoggerFactory = _log, Disk = options.Disk with { MachineRoot = process.Root } });
        _processes[node] = process;
        return node;
    }

    private void Kill(Network node)
    {
        _processes[node].Kill();
        _world.Kill(node);
    }

    public sealed record Person(string FullName);

    public static class Old
    {
        public sealed record Person(string Name);
    }

    private sealed class Shop(DatabaseSchema schema) : Database(schema)
    {
        public Table<string, int> Stock { get; } = schema.Table<string, int>("stock");
    }

    private sealed class Sum(string version) : IStateMachine<int, Unit, int>, ISnapshotable<int>
    {
        public int State { get; set; }

        public UniqueId Signature => UniqueId.From(version);

        public void Apply(int command, in ApplyContext context) => State += command;

        public int Query(Unit query) => State;
    }
}
