using Mosaik.Collections;
using Mosaik.Groups;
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

    private static Group<long, Unit, long>[] Join(Host[] hosts, GroupOptions options) =>
        Array.ConvertAll(hosts, host => host.Node.Groups.Join(StoredWorld.Key, static () => new Tally(), options with { RepeatableCalls = true }));

    private void Split(Host[] hosts, int sideCount)
    {
        for (var i = 0; i < sideCount - 1; i++)
            _world.World.Partition([hosts[i].Node], hosts[(i + 1)..].Select(static host => host.Node));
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
