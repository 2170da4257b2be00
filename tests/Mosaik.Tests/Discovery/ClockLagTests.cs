using Mosaik.Discovery;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Discovery;

/// <summary>Tests clock skew together with the settings that the guide recommends for fast crash detection.</summary>
public sealed class ClockLagTests
{
    private static readonly DiscoveryOptions Fast = new() { PurgeAfter = TimeSpan.FromSeconds(10), AnnounceInterval = TimeSpan.FromSeconds(3) };

    [Theory]
    [InlineData(-7, 3), InlineData(-15, 3), InlineData(-45, 3), InlineData(7, 3), InlineData(15, 3), InlineData(45, 3), InlineData(-15, 12), InlineData(15, 12)]
    public void A_tolerated_skew_hides_no_node_and_keeps_no_crashed_one(int aheadSeconds, int count) => Run(async (world, log) =>
    {
        var nodes = await StartAsync(world, log, count, aheadSeconds);
        await world.DelayAsync(TimeSpan.FromSeconds(15));
        for (var i = 0; i < 240; i++)
        {
            Assert.All(nodes, node => Assert.Equal(count - 1, node.Discovery.Catalog.PeersCount));
            await world.DelayAsync(TimeSpan.FromSeconds(0.25));
        }

        // The clock of the crashed node is the one that is behind, because a future timestamp prolongs an entry's life.
        var (crashed, observer) = aheadSeconds < 0 ? (nodes[^1], nodes[0]) : (nodes[0], nodes[^1]);
        world.Crash(crashed);
        await world.DelayAsync(Fast.PurgeAfter + TimeSpan.FromSeconds(0.5));
        Assert.Null(observer.Discovery.Catalog.Get(crashed.Local.Id));
    });

    [Theory]
    [InlineData(-70), InlineData(70)]
    public void A_larger_skew_is_named_in_the_log_and_in_waits(int aheadSeconds) => Run(async (world, log) =>
    {
        var nodes = await StartAsync(world, log, 2, aheadSeconds);
        nodes[1].Streams.Produce<int>("a");
        nodes[0].Streams.Produce<int>("b");
        var consumers = new[] { nodes[0].Streams.Consume<int>("a"), nodes[1].Streams.Consume<int>("b") };
        await world.DelayAsync(TimeSpan.FromSeconds(90));
        Assert.Contains(log.Lines, line => line.Id == 2004);
        Assert.All(consumers, consumer => Assert.Contains("The clock of", consumer.WaitReason, StringComparison.Ordinal));
    });

    private static void Run(Func<SimulatedWorld, ListLogger, Task> scenario)
    {
        using var world = new SimulatedWorld(1);
        world.Run(() => scenario(world, new ListLogger()), TimeSpan.FromHours(1));
    }

    private static async Task<Network[]> StartAsync(SimulatedWorld world, ListLogger log, int count, int aheadSeconds)
    {
        var nodes = new Network[count];
        for (var i = 0; i < count; i++)
        {
            var clock = new SkewedClock(world.Time, TimeSpan.FromSeconds(i == count - 1 ? aheadSeconds : 0));
            nodes[i] = await world.StartAsync("shop", new NetworkOptions { Discovery = Fast, TimeProvider = clock, LoggerFactory = log });
        }

        return nodes;
    }

    private sealed class SkewedClock(TimeProvider inner, TimeSpan ahead) : TimeProvider
    {
        public override long TimestampFrequency => inner.TimestampFrequency;

        public override DateTimeOffset GetUtcNow() => inner.GetUtcNow() + ahead;

        public override long GetTimestamp() => inner.GetTimestamp();

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period) =>
            inner.CreateTimer(callback, state, dueTime, period);
    }
}
