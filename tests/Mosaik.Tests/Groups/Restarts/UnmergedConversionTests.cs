using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Histories;
using Host = Mosaik.Tests.Groups.Restarts.StoredWorld.Host;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>Nodes without a quorum stop during a partition, and start again with <c>Replicas</c>.</summary>
public sealed class UnmergedConversionTests : IDisposable
{
    private const int MergesBeforeConversion = 4387;

    private static readonly CollectionOptions AvailableCollection = new() { Safety = Safety.Available };
    private static readonly GroupOptions AvailableGroup = new() { Safety = Safety.Available };

    private readonly StoredWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(true, 2, 50), InlineData(false, 2, 50), InlineData(true, 3, 50), InlineData(false, 3, 50), InlineData(true, 3, 1500)]
    public void Collections_keep_the_writes_of_all_sides(bool haveMet, int sideCount, int writesPerSide) => _world.Run(async () =>
    {
        var hosts = await _world.StartAsync(3);
        if (!haveMet)
            Split(hosts, sideCount);
        var maps = Array.ConvertAll(hosts, static host => host.Node.Collections.Map<int, int>("keys", AvailableCollection));
        var lists = Array.ConvertAll(hosts, static host => host.Node.Collections.Vec<int>("list", AvailableCollection));
        await Task.WhenAll(maps.Select(static async map => await map.When.Online()));
        await maps[0].SetAsync(-1, -1);
        await _world.World.DelayAsync(10);
        Split(hosts, sideCount);
        await _world.World.DelayAsync(30);
        for (var key = 0; key < sideCount * writesPerSide; key++)
        {
            await maps[key % sideCount].SetAsync(key, key);
            await lists[key % sideCount].PushBackAsync(key);
        }

        await RestartAsync(hosts, replicas: 3);
        for (var start = 0; start < 2; start++)
        {
            maps = Array.ConvertAll(hosts, static host => host.Node.Collections.Map<int, int>("keys"));
            lists = Array.ConvertAll(hosts, static host => host.Node.Collections.Vec<int>("list"));
            await _world.World.UntilAsync(() => Array.TrueForAll(hosts, static host => host.Node.CheckReadiness().IsReady), 60, "all replicas are ready");
            foreach (var (map, list) in maps.Zip(lists))
            {
                await map.CatchUpAsync();
                await list.CatchUpAsync();
                Assert.Equal(Enumerable.Range(-1, (sideCount * writesPerSide) + 1), map.Select(static entry => entry.Key).Order());
                Assert.Equal(Enumerable.Range(0, sideCount * writesPerSide), list.Order());
            }

            Assert.All(hosts, static host => Assert.Equal(2, host.Node.Groups.Drivers.Length));
            await RestartAsync(hosts, replicas: 3);
        }
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_state_machine_with_two_histories_waits_for_the_operator(bool haveMet) => _world.Run(async () =>
    {
        var hosts = await _world.StartAsync(3);
        if (!haveMet)
            Split(hosts, sideCount: 2);
        var groups = Join(hosts, AvailableGroup);
        await groups[0].ExecuteAsync(0, new CallOptions());
        await _world.World.DelayAsync(10);
        Split(hosts, sideCount: 2);
        await _world.World.DelayAsync(30);
        await groups[0].ExecuteOnceAsync(1);
        await groups[1].ExecuteOnceAsync(20);

        await RestartAsync(hosts, replicas: 3);
        groups = Join(hosts, new GroupOptions());
        await _world.World.DelayAsync(120);
        Assert.DoesNotContain(groups, static group => group.IsOnline);
        Assert.All(groups, static group => Assert.Contains("Safety.Available on this group", group.MissingVoters, StringComparison.Ordinal));

        // The remedy that the message names.
        await RestartAsync(hosts, replicas: 3);
        Join(hosts, AvailableGroup with { ReexecuteLostCommands = true });
        await _world.World.DelayAsync(60);
        await RestartAsync(hosts, replicas: 3);
        Assert.Equal(21, (await Join(hosts, new GroupOptions())[0].QueryAsync(default, Consistency.Strong, new CallOptions())).Result);
    });

    [Fact]
    public void A_member_that_is_only_behind_needs_no_merge() => _world.Run(async () =>
    {
        var hosts = await _world.StartAsync(3);
        var groups = Join(hosts, AvailableGroup);
        var maps = Array.ConvertAll(hosts, static host => host.Node.Collections.Map<int, int>("keys", AvailableCollection));
        for (var i = 0; i < 3; i++)
        {
            await groups[i].ExecuteAsync(1, new CallOptions());
            await maps[i].SetAsync(i, i);
            await _world.World.DelayAsync(1);
            await _world.StopAsync(hosts[i]);
            await _world.World.DelayAsync(20);
        }

        await RestartAsync(hosts, replicas: 3);
        groups = Join(hosts, new GroupOptions());
        maps = Array.ConvertAll(hosts, static host => host.Node.Collections.Map<int, int>("keys"));
        await maps[0].CatchUpAsync();
        Assert.Equal((3, 3), ((await groups[0].QueryAsync(default, Consistency.Strong, new CallOptions())).Result, maps[0].Count));
        Assert.DoesNotContain(hosts.SelectMany(static host => host.Log.Lines), static line => line.Id == MergesBeforeConversion);
    });

    [Theory, InlineData(1), InlineData(2)]
    public void A_late_member_with_unmerged_writes_is_suspended_until_the_operator_gives_them_up(int lateCount) => _world.Run(async () =>
    {
        var hosts = await _world.StartAsync(3 + lateCount);
        var (early, late) = (hosts[..3], hosts[3..]);
        var maps = Array.ConvertAll(hosts, static host => host.Node.Collections.Map<int, int>("keys", AvailableCollection));
        await maps[0].SetAsync(0, 0);
        await _world.World.DelayAsync(10);
        _world.World.Partition(early.Select(static host => host.Node), late.Select(static host => host.Node));
        await _world.World.DelayAsync(30);
        await maps[0].SetAsync(1, 1);
        await maps[3].SetAsync(2, 2);
        await _world.World.DelayAsync(1);
        await Task.WhenAll(late.Select(_world.StopAsync));
        await ConvertAsync(early);

        for (var start = 0; start < 2; start++)
        {
            await RestartAsync(hosts, replicas: 3); // the history on the disks has the record
            Array.ForEach(hosts, static host => host.Node.Collections.Map<int, int>("keys"));
            await _world.World.DelayAsync(60);
            Assert.All(early, static host => Assert.True(host.Node.CheckReadiness().IsReady));
            Assert.All(late, host => Assert.Contains($"delete the directory groups/{maps[3].GroupId}", $"{host.Node.CheckReadiness()}", StringComparison.Ordinal));
        }

        await RestartAsync(late, replicas: 3);
        var accepted = late[0].Node.Collections.Map<int, int>("keys", new() { AllowEmptyStart = true });
        await accepted.CatchUpAsync();
        Assert.Equal([0, 1], accepted.Select(static entry => entry.Key).Order());
    });

    [Theory, InlineData(0), InlineData(1), InlineData(3000)]
    public void A_late_member_that_is_only_behind_joins(int laterWrites) => _world.Run(async () =>
    {
        var hosts = await _world.StartAsync(4);
        var maps = Array.ConvertAll(hosts, static host => host.Node.Collections.Map<int, int>("keys", AvailableCollection));
        await Task.WhenAll(maps.Select(static async map => await map.When.Online()));
        await maps[0].SetAsync(-1, -1);
        await _world.World.DelayAsync(10);

        // The others continue in a later term, and many writes compact the member's term away.
        var late = Array.FindIndex(hosts, static host => host.Node.Groups.Drivers[0].Status.Current.IsLeader);
        await _world.StopAsync(hosts[late]);
        await _world.World.DelayAsync(10);
        for (var key = 0; key < laterWrites; key++)
            await maps[(late + 1) % 4].SetAsync(key, key);
        await ConvertAsync([.. hosts.Except([hosts[late]])]);

        await RestartAsync([hosts[late]], replicas: 3);
        var joined = hosts[late].Node.Collections.Map<int, int>("keys");
        await joined.CatchUpAsync();
        Assert.Equal(laterWrites + 1, joined.Count);
    });

    [Fact]
    public void A_history_of_the_first_version_that_recorded_its_conversion_is_read()
    {
        var history = Assert.IsType<GroupHistory>(GroupHistory.Decode(Convert.FromBase64String(File.ReadAllText(Repository.Vectors("converted-history-1.txt")))));
        var converted = Assert.IsType<ConvertedLog>(history.Converted);
        Assert.Equal([new(new Term(9), new LogIndex(300)), new LogCursor(Term.One, new LogIndex(7))], converted.TermEnds);
        Assert.Equal((42UL, null), (converted.Origin, history.Hold));
        Assert.Same(converted, (history with { Converted = null }).Merge(history).Converted); // Mosaik 0.3 forwards a history without the record
    }

    private static Group<long, Unit, long>[] Join(Host[] hosts, GroupOptions options) =>
        Array.ConvertAll(hosts, host => host.Node.Groups.Join(StoredWorld.Key, static () => new Tally(), options with { RepeatableCalls = true }));

    private void Split(Host[] hosts, int sideCount)
    {
        for (var i = 0; i < sideCount - 1; i++)
            _world.World.Partition([hosts[i].Node], hosts[(i + 1)..].Select(static host => host.Node));
    }

    private async Task ConvertAsync(Host[] hosts)
    {
        await RestartAsync(hosts, replicas: 3);
        Array.ForEach(hosts, static host => host.Node.Collections.Map<int, int>("keys"));
        await _world.World.UntilAsync(() => Array.TrueForAll(hosts, static host => host.Node.CheckReadiness().IsReady), 90, "the replicas have converted the map");
    }

    private async Task RestartAsync(Host[] hosts, int replicas)
    {
        await _world.World.DelayAsync(1);
        await Task.WhenAll(hosts.Where(static host => host.Running is not null).Select(_world.StopAsync));
        _world.World.Transports.Links.Heal();
        foreach (var host in hosts)
        {
            host.Replicas = replicas;
            await _world.StartAsync(host);
        }
    }
}
