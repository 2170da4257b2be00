using Mosaik.Discovery;
using Mosaik.Primitives;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Discovery;

/// <summary>Tests nodes whose clocks are skewed or jump.</summary>
public sealed class ClockTests
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private static DiscoveryOptions Defaults { get; } = new() { RttProbe = RttProbe.Never };

    private static async Task<(Network Right, Network Board, SimulationClock Clock)> StartAsync(
        DiscoveryWorld world, TimeSpan offset, ListLogger? log = null)
    {
        var clock = world.Scheduler.CreateClock(wallOffset: offset);
        var accurate = await world.StartAsync(Defaults, configure: o => log is null ? o : o with { LoggerFactory = log });
        var skewed = await world.StartAsync(Defaults with { BootstrapPeers = [accurate.Local.Address] }, clock: clock);
        return (accurate, skewed, clock);
    }

    /// <summary>Whether b knows a, and a has b's entry with the tag <paramref name="latest"/>.</summary>
    private static bool KnowEachOther(Network a, Network b, Tag latest) =>
        b.Discovery.Catalog.Get(a.Local.Id) is not null && a.Discovery.Catalog.Get(b.Local.Id)?.Tags.Contains(latest) == true;

    [Theory]
    [InlineData(2)]
    [InlineData(-2)]
    [InlineData(2000)]
    public void Correcting_the_clock_makes_the_node_visible_within_seconds(int hours)
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            (var accurate, var skewed, var clock) = await StartAsync(world, TimeSpan.FromHours(hours));
            await world.DelayAsync(20 * Second);
            clock.WallOffset = TimeSpan.Zero;
            await world.DelayAsync(6 * Second);
            skewed.Discovery.AddTags("now");
            await world.UntilAsync(() => KnowEachOther(accurate, skewed, "now"), Second, "both");
        });
    }

    [Theory]
    [InlineData(2)]
    [InlineData(-2)]
    public void A_clock_that_is_wrong_for_a_while_hides_the_node_no_longer_than_that(int hours)
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            (var accurate, var skewed, var clock) = await StartAsync(world, TimeSpan.Zero);
            await world.UntilAsync(() => KnowEachOther(accurate, skewed, default) || accurate.Discovery.Catalog.PeersCount == 1, Second, "the start");
            clock.WallOffset = TimeSpan.FromHours(hours);
            await world.DelayAsync(20 * Second);
            clock.WallOffset = TimeSpan.Zero;
            await world.DelayAsync(6 * Second);
            skewed.Discovery.AddTags("now");
            await world.UntilAsync(() => KnowEachOther(accurate, skewed, "now"), Second, "both");
        });
    }

    [Fact]
    public void A_restart_after_a_run_with_a_fast_clock_is_discovered_immediately()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var key = SecretKey.FromText("board");
            var accurate = await world.StartAsync(Defaults);
            var options = Defaults with { BootstrapPeers = [accurate.Local.Address] };
            var clock = world.Scheduler.CreateClock(wallOffset: TimeSpan.FromHours(2));
            var first = await world.StartAsync(options, key: key, clock: clock);
            await world.DelayAsync(10 * Second);
            clock.WallOffset = TimeSpan.Zero;
            await world.DelayAsync(10 * Second);
            Assert.NotNull(accurate.Discovery.Catalog.Get(key.PeerId));
            await first.DisposeAsync();
            var second = await world.StartAsync(options with { Tags = ["second"] }, key: key);
            await world.UntilAsync(() => KnowEachOther(accurate, second, "second"), 3 * Second, "the second process");
        });
    }

    [Fact]
    public void A_restart_after_a_crash_with_a_fast_clock_is_discovered_soon()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var key = SecretKey.FromText("board");
            var accurate = await world.StartAsync(Defaults);
            var options = Defaults with { BootstrapPeers = [accurate.Local.Address] };
            var clock = world.Scheduler.CreateClock(wallOffset: TimeSpan.FromHours(2));
            var first = await world.StartAsync(options, key: key, clock: clock);
            await world.UntilAsync(() => accurate.Discovery.Catalog.Get(key.PeerId) is not null, 10 * Second, "the first process");
            first.Abort();
            await first.Completion;
            var second = await world.StartAsync(options with { Tags = ["second"] }, key: key);
            await world.UntilAsync(() => KnowEachOther(accurate, second, "second"), 30 * Second, "the second process");
        });
    }

    [Theory]
    [InlineData(180, "3 min behind", "3 min ahead of")]
    [InlineData(-7500, "2 h 5 min ahead of", "2 h 5 min behind")]
    public void Clock_skew_is_reported_on_both_sides(int seconds, string atSkewed, string atAccurate)
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            using var log = new ListLogger();
            (var accurate, var skewed, _) = await StartAsync(world, seconds * Second, log);
            var e = await Assert.ThrowsAsync<DiscoveryException>(async () => await skewed.SyncWithAsync(accurate.Local.Address));
            Assert.Equal(DiscoveryError.ClocksDiffer, e.Error);
            Assert.InRange(e.ClockDifference!.Value.TotalSeconds, -seconds - 1, -seconds + 1);
            Assert.Contains(atSkewed, e.Message, StringComparison.Ordinal);
            await world.UntilAsync(() => log.Lines.Exists(static l => l.Id == 2004), 5 * Second, "the other side");
            Assert.Contains(atAccurate, log.Lines.Find(static l => l.Id == 2004).Text, StringComparison.Ordinal);
            await world.DelayAsync(50 * Second);
            Assert.Single(log.Lines, static l => l.Id == 2004); // once a minute
        });
    }

    [Fact]
    public void An_old_entry_is_not_reported_as_clock_skew()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            using var log = new ListLogger();
            Network a = await world.StartAsync(configure: o => o with { LoggerFactory = log }), b = await world.StartAsync();
            await world.DelayAsync(100 * Second); // nobody refreshes its entry under these options
            await b.SyncWithAsync(a.Local.Address);
            Assert.DoesNotContain(log.Lines, static l => l.Id == 2004);
        });
    }
}
