using Microsoft.Extensions.Logging;
using Mosaik.Groups;
using Mosaik.Groups.Driver.Definitions;
using LinesGroup = Mosaik.Groups.Group<string, Mosaik.Groups.Unit, string>;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>Groups on hosts that are too slow for the election timeout.</summary>
public sealed class OverloadedStartTests : IDisposable
{
    private const int ManyGroups = 100;

    private readonly StoredWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_leader_is_elected_although_votes_take_longer_than_the_election_timeout() => _world.Run(async () =>
    {
        _world.Latency = 2;
        var hosts = await _world.StartAsync(3);
        var groups = Join(hosts, 1);
        await UntilCompleteAsync(groups);
        await AssertUsualFailoverAsync(hosts, groups);
    });

    [Fact, Slow]
    public void Many_groups_on_slow_disks_need_one_election_each() => _world.Run(async () =>
    {
        (_world.Latency, _world.AreDisksSerial) = (0.02, true);
        var hosts = await _world.StartAsync(3);
        var groups = Join(hosts, ManyGroups);
        await UntilCompleteAsync(groups);
        Assert.Equal([Term.One], groups[0].Select(static group => group.LogPosition.Term).Distinct());
        await AssertUsualFailoverAsync(hosts, groups);
    });

    [Fact]
    public void Groups_that_lack_voters_neither_block_others_nor_slow_their_failover_for_long() => _world.Run(async () =>
    {
        var hosts = await _world.StartAsync(3);
        Join(hosts[..2], DefinitionRegistry.MaxUnbatchedGroups + 1, "incomplete");
        var groups = Join(hosts, 1);
        await _world.World.UntilAsync(() => groups.All(static node => node[0].IsOnline), 3, "the complete group is online");
        await _world.World.DelayAsync(20);
        await AssertUsualFailoverAsync(hosts, groups);
    });

    [Fact, Slow]
    public void A_trickle_of_new_groups_does_not_prolong_the_pacing_of_stuck_groups() => _world.Run(async () =>
    {
        var hosts = await _world.StartAsync(3);
        Join(hosts[..2], DefinitionRegistry.MaxUnbatchedGroups + 1, "incomplete");
        for (var i = 0; i < 7; i++)
        {
            await UntilCompleteAsync(Join(hosts, 1, $"tenant {i}"));
            await _world.World.DelayAsync(15);
        }

        await UntilCompleteAsync(Join(hosts, 1));
        Assert.All(hosts.SelectMany(static host => host.Node.Groups.Drivers), static driver => Assert.Equal(TimeSpan.Zero, driver.Context.TimeoutExtension));
    });

    [Fact, Slow]
    public void The_work_for_a_new_group_does_not_grow_with_the_number_of_existing_groups() => _world.Run(async () =>
    {
        var hosts = await _world.StartAsync(3);
        await CountStepsAsync(1, "first");
        var withFewGroups = await CountStepsAsync(1, "second");
        await CountStepsAsync(ManyGroups, "existing");
        Assert.InRange(await CountStepsAsync(1, "last"), 1, withFewGroups + (3 * ManyGroups));

        async Task<long> CountStepsAsync(int count, string name)
        {
            var before = _world.World.Discovery.Scheduler.Steps;
            await UntilCompleteAsync(Join(hosts, count, name));
            var steps = _world.World.Discovery.Scheduler.Steps - before;
            await _world.World.DelayAsync(20);
            return steps;
        }
    });

    [Fact, Slow]
    public void An_election_storm_ends_although_interruptions_continue_and_failover_is_fast_again_later() => _world.Run(async () =>
    {
        var hosts = await _world.StartAsync(3);
        var groups = Join(hosts, ManyGroups);
        await UntilCompleteAsync(groups);
        var links = _world.World.Transports.Links;
        for (var i = 0; i < 3; i++)
            await InterruptLinksAsync();
        Assert.All(hosts, static host => Assert.Single(host.Log.Lines, static line => line.Id == 9401));

        var terms = Array.ConvertAll(groups[0], static group => group.LogPosition.Term);
        await InterruptLinksAsync();
        Assert.Equal(terms, groups[0].Select(static group => group.LogPosition.Term));

        await _world.World.DelayAsync(120);
        await AssertUsualFailoverAsync(hosts, groups);

        async Task InterruptLinksAsync()
        {
            foreach (var host in hosts)
                _world.World.Partition([host.Node], hosts.Except([host]).Select(static other => other.Node));
            await _world.World.DelayAsync(3.5);
            links.Heal();
            await _world.World.DelayAsync(5);
            await UntilCompleteAsync(groups);
        }
    });

    [Fact, Slow]
    public void Many_groups_that_lose_their_quorum_together_log_one_warning_per_second() => _world.Run(async () =>
    {
        var hosts = await _world.StartAsync(3);
        await UntilCompleteAsync(Join(hosts, ManyGroups));
        _world.World.Partition([hosts[0].Node], [hosts[1].Node, hosts[2].Node]);
        await _world.World.DelayAsync(40);
        Assert.InRange(hosts[0].Log.Lines.Count(static line => line is { Id: 4041, Level: LogLevel.Warning }), 1, 40);
    });

    [Fact, Slow]
    public void A_rolling_update_is_not_an_election_storm() => _world.Run(async () =>
    {
        var hosts = await _world.StartAsync(3);
        var groups = Join(hosts, ManyGroups);
        await UntilCompleteAsync(groups);
        for (var i = 0; i < 4; i++)
        {
            var leader = Array.FindIndex(groups, static node => node[0].IsLeader);
            await _world.StopAsync(hosts[leader]);
            await _world.StartAsync(hosts[leader]);
            await _world.DiscoverAllAsync();
            groups[leader] = Join([hosts[leader]], ManyGroups)[0];
            await UntilCompleteAsync(groups);
        }

        Assert.All(hosts, static host => Assert.DoesNotContain(host.Log.Lines, static line => line.Id == 9401));
    });

    private static LinesGroup[][] Join(StoredWorld.Host[] hosts, int count, string name = "group") => Array.ConvertAll(hosts, host => Enumerable.Range(0, count)
        .Select(i => host.Node.Groups.Join(GroupKey.FromSecret($"{name} {i}"), new Lines(usesSnapshots: false), new GroupOptions { Safety = Safety.Majority(3) }))
        .ToArray());

    private Task UntilCompleteAsync(LinesGroup[][] groups) => _world.World.UntilAsync(
        () => groups.All(static node => node.All(static group => group is { IsOnline: true, Voters.Count: 3 })), 120, "all groups are online");

    private async Task AssertUsualFailoverAsync(StoredWorld.Host[] hosts, LinesGroup[][] groups)
    {
        (_world.Latency, _world.AreDisksSerial) = (0.002, false);
        await _world.World.DelayAsync(5);
        var leader = Array.FindIndex(groups, static node => node[0].IsLeader);
        var (leaderId, survivor) = (groups[leader][0].Leader, groups[(leader + 1) % groups.Length]);
        _world.World.Transports.Crash(GroupWorld.HostOf(hosts[leader].Node));
        await _world.World.UntilAsync(() => survivor.All(group => group.IsOnline && group.Leader != leaderId), 2, "all groups have a new leader");
    }
}
