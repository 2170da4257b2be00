using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Storage.Driver;
using Mosaik.Storage.Protocol;
using Mosaik.Testing;
using Mosaik.Tests.Groups;
using Mosaik.Tests.Groups.Restarts;
using Host = Mosaik.Tests.Groups.Restarts.StoredWorld.Host;

namespace Mosaik.Tests.Codecs;

/// <summary>A collection moves to a new type, format or name through deployments, rollbacks and crashes.</summary>
public sealed partial class MigrationTests : IDisposable
{
    private static readonly CollectionOptions Quorum = new() { Safety = Safety.Majority(3) };
    private static readonly CollectionOptions Declared = Quorum with { Migration = From(static points => $"{points} points") };

    private readonly StoredWorld _stored = new();

    private GroupWorld World => _stored.World;

    public void Dispose() => _stored.Dispose();

    [Theory, Slow]
    [InlineData("new", true)]
    [InlineData("old", true)]
    [InlineData("new", false)]
    public void A_rolling_update_keeps_every_write_of_the_old_release(string name, bool hasDisks) => _stored.Run(async () =>
    {
        var (hosts, old) = await FirstReleaseAsync(count: 5, hasDisks: hasDisks);
        List<Map<string, string>> maps = [];
        for (var i = 0; i < hosts.Length; i++)
        {
            await old[i].SetAsync($"k{i}", 100 + i);
            maps.AddRange(await DeployAsync([hosts[i]], Declared, name));
            await ReadyAsync(hosts[i]);
            if (i == hosts.Length - 1)
                break;
            var refusal = await Assert.ThrowsAnyAsync<CollectionOfflineException>(async () => await maps[i].SetAsync("early", "x"));
            Assert.Equal((OfflineReason.MigrationPending, true), (refusal.Reason, refusal.IsSafeToRepeat));
            Assert.Contains("when all replicas declare the migration", refusal.Message, StringComparison.Ordinal);
            Assert.ThrowsAny<CollectionOfflineException>(() => maps[i].Count);
        }

        await HasAsync(maps, 10, ("k0", "100 points"), ("k4", "104 points"), ("k9", "9 points"));
    });

    [Fact]
    public void It_runs_once_and_the_declaration_can_be_removed_and_restored() => _stored.Run(async () =>
    {
        var (hosts, _) = await FirstReleaseAsync();
        var maps = await DeployAsync(hosts, Declared);
        await HasAsync(maps, 10);
        await maps[0].RemoveAsync("k1");
        await maps[0].SetAsync("k2", "changed");
        await HasAsync(await DeployAsync(hosts, Declared), 9, ("k2", "changed"));
        foreach (var options in (CollectionOptions[])[Quorum, Declared])
        {
            foreach (var host in hosts)
            {
                await _stored.StopAsync(host);
                host.Disk = options == Declared && host == hosts[0] ? _stored.NewDisk() : host.Disk;
                await HasAsync(await DeployAsync([host], options), 9, ("k2", "changed"));
                await ReadyAsync(hosts);
            }
        }
    });

    [Fact]
    public void The_declaration_can_be_restored_after_the_old_data_is_gone() => _stored.Run(async () =>
    {
        var (hosts, _) = await FirstReleaseAsync(hasDisks: false);
        List<Map<string, string>> maps = [];
        foreach (var host in hosts)
        {
            maps.AddRange(await DeployAsync([host], Declared));
            await ReadyAsync(host);
        }

        await HasAsync(maps, 10);
        foreach (var options in (CollectionOptions[])[Quorum, Declared, Declared])
        {
            foreach (var host in hosts)
            {
                await HasAsync(await DeployAsync([host], options), 10);
                await ReadyAsync(host);
            }
        }
    });

    [Fact]
    public void A_source_of_another_type_is_never_started_empty() => _stored.Run(async () =>
    {
        var (hosts, _) = await FirstReleaseAsync();
        var mistaken = CollectionMigration.FromMap<string, long, string>("old", static n => $"{n}", static _ => Quorum with { AllowEmptyStart = true });

        var maps = await DeployAsync(hosts, Quorum with { Migration = mistaken });

        await RefusedAsync(hosts[0], maps[0], "its source cannot be opened");
        Assert.True(Mentions(hosts[0], "[WireName]"));
        var suspended = Assert.Single(hosts[0].Log.Lines, static line => line.Id == 4201).Text;
        Assert.Contains("[WireName]", suspended, StringComparison.Ordinal);
        Assert.DoesNotContain("AllowEmptyStart", suspended, StringComparison.Ordinal);
    });

    [Theory, InlineData(1), InlineData(3)]
    public void A_misspelled_source_that_may_not_be_bootstrapped_stops_the_update(int updated) => _stored.Run(async () =>
    {
        var (hosts, _) = await FirstReleaseAsync();

        var maps = await DeployAsync(hosts[..updated], Required("odl"));
        await World.DelayAsync(60);
        await RefusedAsync(hosts[0], maps[0], "its source odl");
        Assert.True(Mentions(hosts[0], "not allowed to bootstrap"));

        await HasAsync(await DeployAsync(hosts, Required("old")), 10);

        static CollectionOptions Required(string source) => Quorum with
        {
            Migration = CollectionMigration.FromMap<string, int, string>(source, static n => $"{n}", static _ => Quorum with { AllowBootstrap = false }),
        };
    });

    [Fact]
    public void An_unconvertible_write_during_the_update_stops_it() => _stored.Run(async () =>
    {
        var (hosts, old) = await FirstReleaseAsync();
        var maps = await DeployAsync(hosts[..1], Quorum with { Migration = From(static points => $"{10 / (points + 1)}") });
        await ReadyAsync(hosts[0]);

        await old[1].SetAsync("bad", -1);

        await RefusedAsync(hosts[0], maps[0], "the conversion has failed");
        await old[1].RemoveAsync("bad");
        await ReadyAsync(hosts[0]);
    });

    [Fact]
    public void Calls_that_are_made_at_the_start_wait_and_keep_their_order() => _stored.Run(async () =>
    {
        var (hosts, _) = await FirstReleaseAsync();
        var maps = await DeployAsync(hosts, Declared with { WriteTimeout = TimeSpan.FromMinutes(1) });
        Task[] writes = [.. Enumerable.Range(0, 20).Select(i => maps[1].SetAsync("k3", $"{i}").AsTask())];
        var read = maps[2].GetAsync("k4");
        await using var watch = maps[0].WatchAsync().GetAsyncEnumerator();

        Assert.True(await watch.MoveNextAsync());
        Assert.Equal(10, maps[0].Count);
        await Task.WhenAll(writes);
        Assert.Equal("4 points", (await read).Value);
        await HasAsync(maps, 10, ("k3", "19"));
    });

    [Theory, Slow]
    [InlineData("crash of the leader")]
    [InlineData("partition of the leader")]
    [InlineData("power loss")]
    [InlineData("power loss and rollback")]
    public void An_interrupted_copy_resumes(string fault) => _stored.Run(async () =>
    {
        const int Items = 13_000;
        var (hosts, _) = await FirstReleaseAsync(items: Items);
        var maps = await DeployAsync(hosts, Declared);
        await GroupCondition.Create(maps[0].SharedInstance.Group.When.Status, _ => maps[0].SharedInstance.State.Items.Count > 0).WaitAsync(TimeSpan.FromMinutes(1));
        var leader = Array.FindIndex(maps, static map => map.SharedInstance.Group.IsLeader);
        Assert.InRange(maps[leader].SharedInstance.State.Items.Count, 1, Items - 1);
        var others = maps.Where((_, i) => i != leader).ToArray();
        if (fault == "partition of the leader")
        {
            World.Partition([hosts[leader].Node], hosts.Where((_, i) => i != leader).Select(static host => host.Node));
            await HasAsync(others, Items);
            await others[0].ClearAsync();
            World.Transports.Links.Heal();
            await World.DelayAsync(30);
            await HasAsync(maps, 0);
            return;
        }

        await _stored.CutPowerAsync(fault == "crash of the leader" ? [hosts[leader]] : hosts);
        var expected = Items;
        if (fault == "power loss and rollback")
        {
            var old = await RollBackAsync(hosts);
            await old[0].RemoveAsync("k0");
            await old[0].SetAsync("k1", -1);
            expected--;
        }

        await HasAsync(fault == "crash of the leader" ? others : await DeployAsync(hosts, Declared), expected, ("k1", expected == Items ? "1 points" : "-1 points"));
    });

    [Fact]
    public void Writes_during_a_rollback_stop_the_next_update_until_the_operator_decides() => _stored.Run(async () =>
    {
        var (hosts, _) = await FirstReleaseAsync();
        await HasAsync(await DeployAsync(hosts, Declared), 10);
        var old = await RollBackAsync(hosts);
        Assert.Equal(7, (await old[0].GetAsync("k7")).Value);
        await old[0].SetAsync("late", 1);

        var maps = await DeployAsync(hosts, Declared);

        await RefusedAsync(hosts[1], maps[1], "was written after it had been copied");
        await HasAsync(await DeployAsync(hosts, Declared with { IgnoreLateWrites = true }), 10);
        await HasAsync(await DeployAsync(hosts, Declared, "newer"), 11, ("late", "1 points"));
    });

    [Fact, Slow]
    public void A_write_to_a_source_that_an_earlier_release_left_unsealed_is_reported_without_an_outage() => _stored.Run(async () =>
    {
        var (hosts, _) = await FirstReleaseAsync();
        var maps = await DeployAsync(hosts, Declared);
        await HasAsync(maps, 10);
        await ReadyAsync(hosts);

        var source = hosts[0].Node.Collections.Map<string, int>("old", Quorum);
        foreach (var write in (Task[])[source.SetAsync("a", 1).AsTask(), source.SetAsync("b", 1).AsTask()])
        {
            var refusal = await Assert.ThrowsAnyAsync<CollectionOfflineException>(() => write);
            Assert.Equal((OfflineReason.MigrationPending, true), (refusal.Reason, refusal.IsSafeToRepeat));
        }

        var record = hosts[0].Node.Collections.Register<string>(RecordOf(hosts[0]).Name, Quorum);
        await record.WriteAsync($"{record.Value.Value}".Replace(" sealed", "", StringComparison.Ordinal));
        await (await RollBackAsync(hosts))[0].SetAsync("k1", 1);
        await HasAsync(maps = await DeployAsync(hosts, Declared), 10);
        await ReadyAsync(hosts);

        await hosts[0].Node.Collections.Map<string, int>("old", Quorum).SetAsync("late", 1);

        await World.UntilAsync(() => Mentions(hosts[2], "was written after it had been copied"), 30, "the late write is reported");
        Assert.True(hosts[2].Node.CheckReadiness().IsReady);
        await maps[2].SetAsync("k1", "works");
    });

    [Theory]
    [InlineData("throws")]
    [InlineData("merges keys")]
    public void A_faulty_conversion_stops_the_update_at_the_first_replica(string fault) => _stored.Run(async () =>
    {
        var (hosts, old) = await FirstReleaseAsync();
        var faulty = fault == "throws"
            ? From(static points => $"{10 / (points - 3)}")
            : CollectionMigration.From(CollectionDefinition.Map<string, int>("old", static () => Quorum), static map => map.Select(static _ => KeyValuePair.Create("k", "")));

        var maps = await DeployAsync(hosts[..1], Quorum with { Migration = faulty });

        await RefusedAsync(hosts[0], maps[0], "the conversion has failed");
        await old[1].SetAsync("k1", 11);
        await HasAsync(await DeployAsync(hosts, Declared), 10, ("k1", "11 points"));
    });

    [Fact]
    public void A_target_with_data_of_its_own_is_not_overwritten() => _stored.Run(async () =>
    {
        var (hosts, _) = await FirstReleaseAsync();
        await (await DeployAsync(hosts, Quorum))[0].SetAsync("own", "x");

        await DeployAsync(hosts, Declared);

        await World.UntilAsync(() => hosts.Any(static host => Mentions(host, "needs an empty target")), 60, "the leader refuses");
        await HasAsync(await DeployAsync(hosts, Quorum), 1, ("own", "x"));
    });

    [Fact]
    public void A_new_cluster_starts_empty() => _stored.Run(async () =>
    {
        var hosts = await _stored.StartAsync(3);

        await HasAsync(await DeployAsync(hosts, Declared), 0);
        await ReadyAsync(hosts);
    });

    [Fact]
    public void Every_kind_can_be_a_target_in_another_format() => _stored.Run(async () =>
    {
        var collections = (await _stored.StartAsync(1))[0].Node.Collections;
        var one = new CollectionOptions { Safety = Safety.Majority(1) };
        var source = CollectionDefinition.Vec<int>("numbers", () => one);
        await using (var numbers = source.Writer(collections))
        {
            foreach (var number in (int[])[3, 1, 3])
                await numbers.PushBackAsync(number);
        }

        await using var vec = collections.Vec<long>("numbers", Of(static all => all.Select(static n => n * 10L)) with { Format = DatumFormat.Json() });
        await using var set = collections.Set<int>("set", Of(static all => all));
        await using var sum = collections.Register<int>("sum", Of<int>(static all => [all.Sum()]));
        await using var first = collections.Once<int>("first", Of(static all => all.Take(1)));
        await using var queue = collections.PriorityQueue<int, int, string>(
            "queue", options: Of(static all => all.Select(static (n, i) => new PriorityEntry<int, int, string>(n, i, "v"))));
        foreach (var collection in (CollectionReader[])[vec, set, sum, first, queue])
            await World.WithinAsync(collection.When.Online().WaitAsync(), 60);

        Assert.Equal([30L, 10L, 30L], vec);
        Assert.Equal((2, 7, 3, 3), (set.Count, sum.Value.Value, first.Value.Value, queue.Count));

        CollectionOptions Of<T>(Func<VecReader<int>, IEnumerable<T>> convert) => one with { Migration = CollectionMigration.From(source, convert) };
    });

    [Fact]
    public void Mistakes_in_the_declaration_are_refused_by_name() => _stored.Run(async () =>
    {
        var collections = (await _stored.StartAsync(1))[0].Node.Collections;
        var same = CollectionMigration.FromMap<string, int, int>("old", static n => n, static _ => Quorum);
        await using var open = collections.Map<string, string>("open", Quorum);

        Refused(() => collections.Map<string, string>("new", Declared with { Safety = Safety.Available }), "Set Replicas");
        Refused(() => collections.Map<string, long>("new", Declared), "returns items of type");
        Refused(() => collections.Map<string, int>("old", Quorum with { Migration = same }), "itself as its source");
        Refused(() => collections.Map<string, string>("open", Declared), "first handle");

        static void Refused(Func<object> open, string text) =>
            Assert.Contains(text, Assert.Throws<MosaikConfigurationException>(open).Message, StringComparison.Ordinal);
    });

    [Fact]
    public void Only_the_leader_of_the_term_can_copy() => _stored.Run(async () =>
    {
        var (_, maps) = await FirstReleaseAsync();
        var leader = maps.Single(static map => map.SharedInstance.Group.IsLeader).SharedInstance.Group;
        var term = leader.When.Status.Current.Core.Term;
        var clear = Mosaik.Collections.Protocol.MapCommands<string, int>.EncodeClear(default);

        Assert.True(await leader.StepDownAsync());

        foreach (var map in maps)
            await Assert.ThrowsAnyAsync<GroupOfflineException>(async () => await map.SharedInstance.Group.ExecuteAsLeaderAsync([clear], term, default));
        Assert.Equal(7, (await maps[0].GetAsync("k7")).Value);
    });

    [Theory, InlineData(true), InlineData(false)]
    public void A_mistyped_source_is_refused_until_an_empty_start_is_allowed(bool hasDisks) => _stored.Run(async () =>
    {
        var (hosts, _) = await FirstReleaseAsync(hasDisks: hasDisks);
        var mistyped = Quorum with { Migration = CollectionMigration.FromMap<string, int, string>("odl", static n => $"{n}", static _ => Quorum) };

        var maps = await DeployAsync(hasDisks ? hosts : hosts[..1], mistyped);

        await RefusedAsync(hosts[0], maps[0], hasDisks ? "the data directory has old" : "has a collection with the same types");
        await HasAsync(await DeployAsync(hosts, mistyped with { AllowEmptyStart = true }), 0);
    });

    [Fact]
    public void A_source_with_a_wrong_name_and_wrong_types_is_refused_until_it_is_corrected() => _stored.Run(async () =>
    {
        var (hosts, _) = await FirstReleaseAsync();
        var mistyped = Quorum with { Migration = CollectionMigration.FromMap<string, long, string>("odl", static n => $"{n}", static _ => Quorum) };

        var maps = await DeployAsync(hosts, mistyped);

        await RefusedAsync(hosts[0], maps[0], "the data directory has old");
        await HasAsync(await DeployAsync(hosts, Declared), 10);
    });

    [Theory, Slow, InlineData(false, false), InlineData(false, true), InlineData(true, true), InlineData(true, false, true), InlineData(false, true, true)]
    public void A_restored_target_opens_without_its_record(bool restoresSource, bool requiresSource, bool isEmptied = false) => _stored.Run(async () =>
    {
        var (hosts, old) = await FirstReleaseAsync();
        var maps = await DeployAsync(hosts, Declared);
        await HasAsync(maps, 10);
        await (isEmptied ? maps[0].ClearAsync() : maps[0].SetAsync("more", "x"));
        var (record, peer, random) = (RecordOf(hosts[0]).Id, hosts[0].Node.Local.Id, new SimulationRandom(1));
        await World.DelayAsync(1);
        await _stored.CutPowerAsync(hosts);
        (hosts[1].Disk, hosts[2].Disk) = (_stored.NewDisk(), _stored.NewDisk());
        foreach (var id in (GroupId[])[maps[0].GroupId, old[0].GroupId, record])
        {
            var directory = hosts[0].FolderOf(id);
            if (id == record || (id == old[0].GroupId && !restoresSource))
            {
                directory.ListFiles().ToList().ForEach(directory.Delete);
                continue;
            }

            var folder = new GroupDirectory(directory, id, Assert.IsType<GroupFile>(GroupFile.Read(directory)), initialVoterCount: 3);
            var journal = folder.Open(new InMemoryLogStore(), mayQuarantine: false, random, new SegmentSizes());
            using var files = journal.Files;
            folder.StartHistory(journal, isRestore: true, random, World.Time.GetUtcNow());
            GroupDirectory.Recover(journal, peer);
        }

        var migration = CollectionMigration.FromMap<string, int, string>("old", static n => $"{n}", _ => Quorum with { AllowBootstrap = !requiresSource });
        for (var start = 0; start < 2; start++)
        {
            await HasAsync(await DeployAsync(hosts, Quorum with { AllowBootstrap = false, Migration = migration }), isEmptied ? 0 : 11, isEmptied ? [] : [("more", "x")]);
            await ReadyAsync(hosts);
        }
    });

    [Fact]
    public void Rows_keep_their_expiration_or_are_refused_and_ephemeral_rows_are_not_copied() => _stored.Run(async () =>
    {
        var (host, one) = ((await _stored.StartAsync(1))[0], new CollectionOptions { Safety = Safety.Majority(1) });
        var old = host.Node.Collections.Table<int, int>("old", one);
        await old.SetAsync(1, 1, TimeSpan.FromMinutes(1));
        await old.SetAsync(2, 2, RowLifetime.ThisProcess);
        var options = one with { Migration = TableMigration.From<int, int, KeyValuePair<string, string>>("old", static row => [new($"{row.Key}", "v")], _ => one) };

        await RefusedAsync(host, host.Node.Collections.Map<string, string>("map", options), "the conversion has failed");
        Assert.False(old.SharedInstance.Group.IsSealed);
        var table = host.Node.Collections.Table<string, string>("table", options);
        await World.WithinAsync(table.When.Online().WaitAsync(), 30);

        Assert.Equal(old.Find(1)?.ExpiresAt, Assert.Single(table).ExpiresAt);
        await World.UntilAsync(() => table.IsEmpty, 60, "the copied row expires");
    });

    private static (GroupId Id, string Name) RecordOf(Host host) => host.Node.Groups.Drivers.Select(static group => (group.GroupId, Name: group.Context.Metadata.Name ?? ""))
        .Single(static group => group.Name.Contains(".migration-", StringComparison.Ordinal));

    private static CollectionMigration From(Func<int, string> convert) => CollectionMigration.FromMap<string, int, string>("old", convert, static _ => Quorum);

    private static bool Mentions(Host host, string text) => host.Node.CheckReadiness().Reasons.Any(reason => reason.Contains(text, StringComparison.Ordinal));

    private async Task<(Host[] Hosts, Map<string, int>[] Maps)> FirstReleaseAsync(int count = 3, int items = 10, bool hasDisks = true)
    {
        var hosts = await _stored.StartAsync(count);
        foreach (var host in hosts.Where(_ => !hasDisks))
            host.Disk = null;
        var maps = await RollBackAsync(hosts);
        await maps[0].SetManyAsync(Enumerable.Range(0, items).Select(static i => KeyValuePair.Create($"k{i}", i)));
        return (hosts, maps);
    }

    private async Task<Map<string, int>[]> RollBackAsync(Host[] hosts)
    {
        await RestartAsync(hosts);
        var maps = Array.ConvertAll(hosts, static host => host.Node.Collections.Map<string, int>("old", Quorum));
        await ReadyAsync(hosts);
        foreach (var map in maps)
            await World.WithinAsync(map.When.Online().WaitAsync(), 60);
        return maps;
    }

    private async Task<Map<string, string>[]> DeployAsync(Host[] hosts, CollectionOptions options, string name = "new")
    {
        await RestartAsync(hosts);
        return Array.ConvertAll(hosts, host => host.Node.Collections.Map<string, string>(name, options));
    }

    private async Task RestartAsync(Host[] hosts)
    {
        foreach (var host in hosts.Where(static host => host.Running is not null))
            await _stored.StopAsync(host);
        foreach (var host in hosts)
            await _stored.StartAsync(host);
    }

    private async Task ReadyAsync(params Host[] hosts)
    {
        var deadline = World.Now + TimeSpan.FromSeconds(90);
        while (World.Now < deadline && !hosts.All(static host => host.Node.CheckReadiness().IsReady))
            await World.DelayAsync(0.25);
        Assert.All(hosts.Select(static host => host.Node.CheckReadiness()), static result => Assert.True(result.IsReady, string.Join(' ', result.Reasons)));
    }

    private async Task RefusedAsync(Host host, Map<string, string> map, string text)
    {
        await World.UntilAsync(() => Mentions(host, text), 60, $"readiness says that {text}");
        Assert.False(host.Node.CheckReadiness().IsReady);
        Assert.Contains(text, Assert.ThrowsAny<CollectionOfflineException>(() => map.Count).Message, StringComparison.Ordinal);
    }

    private async Task HasAsync(IEnumerable<Map<string, string>> maps, int count, params (string Key, string Value)[] entries)
    {
        foreach (var map in maps)
        {
            await World.WithinAsync(map.When.Online().WaitAsync(), 90);
            await map.CatchUpAsync();
            Assert.Equal(count, map.Count);
            Assert.All(entries, entry => Assert.Equal(entry.Value, map[entry.Key]));
        }
    }
}
