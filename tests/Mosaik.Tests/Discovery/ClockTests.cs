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
        var right = await world.StartAsync(Defaults, configure: o => log is null ? o : o with { LoggerFactory = log });
        var board = await world.StartAsync(Defaults with { BootstrapPeers = [right.Local.Address] }, clock: clock);
        return (right, board, clock);
    }

    /// <summary>Whether b knows a, and a has b's entry with the tag <paramref name="latest"/>.</summary>
    private static bool KnowEachOther(Network a, Network b, Tag latest) =>
        b.Discovery.Catalog.Get(a.Local.Id) is not null && a.Discovery.Catalog.Get(b.Local.Id)?.Tags.Contains(latest) == true;

    [Theory]
    [InlineData(2)]
    [InlineData(-2)]
    [InlineData(2000)]
    public void A_clock_that_is_put_right_after_the_start_makes_the_node_visible_within_seconds(int hours)
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            (var right, var board, var clock) = await StartAsync(world, TimeSpan.FromHours(hours));
            await world.DelayAsync(20 * Second);
            clock.WallOffset = TimeSpan.Zero;
            await world.DelayAsync(6 * Second);
            board.Discovery.AddTags("now");
            await world.UntilAsync(() => KnowEachOther(right, board, "now"), Second, "both");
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
            (var right, var board, var clock) = await StartAsync(world, TimeSpan.Zero);
            await world.UntilAsync(() => KnowEachOther(right, board, default) || right.Discovery.Catalog.PeersCount == 1, Second, "the start");
            clock.WallOffset = TimeSpan.FromHours(hours);
            await world.DelayAsync(20 * Second);
            clock.WallOffset = TimeSpan.Zero;
            await world.DelayAsync(6 * Second);
            board.Discovery.AddTags("now");
            await world.UntilAsync(() => KnowEachOther(right, board, "now"), Second, "both");
        });
    }

    [Fact]
    public void A_process_after_one_whose_clock_was_ahead_is_seen_at_once()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var key = SecretKey.FromText("board");
            var right = await world.StartAsync(Defaults);
            var options = Defaults with { BootstrapPeers = [right.Local.Address] };
            var clock = world.Scheduler.CreateClock(wallOffset: TimeSpan.FromHours(2));
            var first = await world.StartAsync(options, key: key, clock: clock);
            await world.DelayAsync(10 * Second);
            clock.WallOffset = TimeSpan.Zero;
            await world.DelayAsync(10 * Second);
            Assert.NotNull(right.Discovery.Catalog.Get(key.PeerId));
            await first.DisposeAsync();
            var second = await world.StartAsync(options with { Tags = ["second"] }, key: key);
            await world.UntilAsync(() => KnowEachOther(right, second, "second"), 3 * Second, "the second process");
        });
    }

    [Fact]
    public void A_process_after_one_that_was_killed_while_its_clock_was_ahead_is_seen_soon()
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            var key = SecretKey.FromText("board");
            var right = await world.StartAsync(Defaults);
            var options = Defaults with { BootstrapPeers = [right.Local.Address] };
            var clock = world.Scheduler.CreateClock(wallOffset: TimeSpan.FromHours(2));
            var first = await world.StartAsync(options, key: key, clock: clock);
            await world.UntilAsync(() => right.Discovery.Catalog.Get(key.PeerId) is not null, 10 * Second, "the first process");
            first.Abort();
            await first.Completion;
            var second = await world.StartAsync(options with { Tags = ["second"] }, key: key);
            await world.UntilAsync(() => KnowEachOther(right, second, "second"), 30 * Second, "the second process");
        });
    }

    [Theory]
    [InlineData(180, "3 min behind", "3 min ahead of")]
    [InlineData(-7500, "2 h 5 min ahead of", "2 h 5 min behind")]
    public void Nodes_whose_clocks_differ_say_so_on_both_sides(int seconds, string atBoard, string atRight)
    {
        using var world = new DiscoveryWorld();
        world.Run(async () =>
        {
            using var log = new ListLogger();
            (var right, var board, _) = await StartAsync(world, seconds * Second, log);
            var e = await Assert.ThrowsAsync<DiscoveryException>(async () => await board.SyncWithAsync(right.Local.Address));
            Assert.Equal(DiscoveryError.ClocksDiffer, e.Error);
            Assert.InRange(e.ClockDifference!.Value.TotalSeconds, -seconds - 1, -seconds + 1);
            Assert.Contains(atBoard, e.Message, StringComparison.Ordinal);
            await world.UntilAsync(() => log.Lines.Exists(static l => l.Id == 2004), 5 * Second, "the other side");
            Assert.Contains(atRight, log.Lines.Find(static l => l.Id == 2004).Text, StringComparison.Ordinal);
            await world.DelayAsync(50 * Second);
            Assert.Single(log.Lines, static l => l.Id == 2004); // once a minute
        });
    }

    [Fact]
    public void An_old_entry_is_no_wrong_clock()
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
