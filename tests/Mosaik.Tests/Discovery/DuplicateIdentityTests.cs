using Mosaik.Discovery;
using Mosaik.Primitives;
using Mosaik.Tests.Groups;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Discovery;

/// <summary>Two processes with one identity.</summary>
public sealed class DuplicateIdentityTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);
    private static readonly SecretKey Key = SecretKey.FromText("shared");

    [Fact]
    public void Both_processes_log_the_other_address_once_a_minute_and_the_later_one_yields()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            using ListLogger firstLog = new(), secondLog = new();
            var witness = await world.StartAsync();
            DiscoveryOptions options = new() { RttProbe = RttProbe.Never, BootstrapPeers = [witness.Local.Address] };
            var first = await world.StartAsync(options with { Tags = ["first"] }, key: Key, configure: o => o with { LoggerFactory = firstLog });
            await world.DelayAsync(5 * Second);
            var second = await world.StartAsync(options with { Tags = ["second"] }, key: Key, configure: o => o with { LoggerFactory = secondLog });
            await world.UntilAsync(() => second.Discovery.Driver.Duplicates.MustYield, 3 * Second, "the second one knows");
            await world.UntilAsync(() => firstLog.Lines.Exists(static l => l.Id == 2010), 3 * Second, "the first one knows");
            await world.DelayAsync(50 * Second);

            var where = Assert.Single(firstLog.Lines, static l => l.Id == 2010).Text;
            Assert.Contains($"nother process at {Assert.Single(second.Local.Address.EndPoints)} uses this node's identity", where, StringComparison.Ordinal);
            where = Assert.Single(secondLog.Lines, static l => l.Id == 2023).Text;
            Assert.Contains($"nother process at {Assert.Single(first.Local.Address.EndPoints)} uses this node's identity", where, StringComparison.Ordinal);
            Assert.DoesNotContain(firstLog.Lines.Concat(secondLog.Lines), static l => l.Id == 2009); // no earlier run
            Assert.False(first.Discovery.Driver.Duplicates.MustYield);
            Assert.Equal([(Tag)"first"], witness.Discovery.Catalog.Get(Key.PeerId)!.Tags);
            await world.DelayAsync(20 * Second);
            Assert.Equal(2, firstLog.Lines.Count(static l => l.Id == 2010));
            Assert.Equal(2, secondLog.Lines.Count(static l => l.Id == 2023));

            await first.DisposeAsync();
            await world.UntilAsync(() => !second.Discovery.Driver.Duplicates.MustYield, 8 * Second, "the place is free");
            await world.UntilAsync(() => witness.Discovery.Catalog.Get(Key.PeerId)?.Tags.Contains("second") == true, 8 * Second, "it is seen");
        });
    }

    [Fact]
    public void The_later_one_stays_out_of_groups_until_the_first_one_is_gone()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var witness = await world.StartAsync();
            DiscoveryOptions options = new() { RttProbe = RttProbe.Never, BootstrapPeers = [witness.Local.Address] };
            var first = await world.StartAsync(options, key: Key);
            await using var atWitness = GroupWorld.Join(witness);
            var atFirst = GroupWorld.Join(first);
            await world.UntilAsync(() => atWitness.IsOnline && atFirst.IsOnline, 30 * Second, "a group of two");
            await atWitness.ExecuteAsync(GroupWorld.Increment(1));

            var second = await world.StartAsync(options, key: Key);
            await using var atSecond = GroupWorld.Join(second);
            for (var i = 0; i < 60; i++)
            {
                await world.DelayAsync(Second);
                Assert.False(atSecond.IsOnline);
            }
            await atFirst.ExecuteAsync(GroupWorld.Increment(1)); // the duplicate has not disrupted the group

            await atFirst.DisposeAsync();
            await first.DisposeAsync();
            await world.UntilAsync(() => atSecond.IsOnline, 60 * Second, "it takes the place");
            Assert.Equal(2L, (await atSecond.QueryAsync(default)).Result);
        });
    }

    [Fact]
    public void A_restart_at_another_address_is_not_a_conflict()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            using var log = new ListLogger();
            var witness = await world.StartAsync();
            DiscoveryOptions options = new() { RttProbe = RttProbe.Never, BootstrapPeers = [witness.Local.Address] };
            var first = await world.StartAsync(options, key: Key);
            await world.DelayAsync(5 * Second);
            first.Abort();
            var second = await world.StartAsync(options with { Tags = ["second"] }, key: Key, configure: o => o with { LoggerFactory = log });
            await world.UntilAsync(() => witness.Discovery.Catalog.Get(Key.PeerId)?.Tags.Contains("second") == true, Second, "it is seen");
            await world.DelayAsync(60 * Second);
            Assert.False(second.Discovery.Driver.Duplicates.MustYield);
            Assert.DoesNotContain(log.Lines, static l => l.Id is 2010 or 2023);
        });
    }
}
