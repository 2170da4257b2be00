using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Networking;
using Mosaik.Networking.Transport;
using Mosaik.Networking.Transport.Relay;
using Mosaik.Primitives;
using Mosaik.Testing;
using static Mosaik.Tests.Networking.Relays.RelayWorld;

namespace Mosaik.Tests.Networking.Relays;

/// <summary>The relays of one node.</summary>
public sealed class RelayPathsTests
{
    [Fact]
    public void Relay_connections_are_notified_of_a_network_change_but_not_of_a_lost_relay()
    {
        var scheduler = new SimulationScheduler();
        var relays = new MemoryRelays(scheduler);
        relays.Start(First);
        relays.Start(Second, milliseconds: 10);
        scheduler.Run(
            async () =>
            {
                await using var paths = PathsOf(scheduler, relays);
                paths.Start();
                await Task.Delay(TimeSpan.FromSeconds(1), scheduler.TimeProvider);
                paths.OnNetworkChanged();
                Assert.Equal((1, 1), (relays.NetworkChangesOf(First), relays.NetworkChangesOf(Second)));
                relays.Stop(First);
                await Task.Delay(TimeSpan.FromSeconds(1), scheduler.TimeProvider);
                Assert.Equal((1, 1), (relays.NetworkChangesOf(First), relays.NetworkChangesOf(Second)));
            },
            TimeSpan.FromMinutes(1));
    }

    [Fact]
    public void Relay_connections_close_concurrently()
    {
        var scheduler = new SimulationScheduler();
        var relays = new MemoryRelays(scheduler) { CloseDelay = TimeSpan.FromSeconds(1) };
        relays.Start(First);
        relays.Start(Second, milliseconds: 10);
        scheduler.Run(
            async () =>
            {
                var paths = PathsOf(scheduler, relays);
                paths.Start();
                await Task.Delay(TimeSpan.FromSeconds(1), scheduler.TimeProvider);
                Assert.Equal((1, 1), (relays.OpenTo(First), relays.OpenTo(Second)));
                var begin = scheduler.TimeProvider.GetTimestamp();
                await paths.DisposeAsync();
                Assert.Equal(relays.CloseDelay, scheduler.TimeProvider.GetElapsedTime(begin)); // virtual time
            },
            TimeSpan.FromMinutes(1));
    }

    [Fact]
    public void Probing_speeds_up_again_after_the_home_relay_is_lost() => Run(async world =>
    {
        world.Relays.Start(First);
        world.Relays.Start(Second);
        await using var paths = PathsOf(world.Scheduler, world.Relays);
        paths.Start();
        await world.DelayAsync(100);
        Assert.NotNull(paths.HomeUrl);
        world.Relays.Stop(First);
        world.Relays.Stop(Second);
        while (paths.HomeUrl is not null)
            await world.DelayAsync(0.1);

        world.Relays.Start(First);
        await world.DelayAsync(5);
        Assert.Equal(First, paths.HomeUrl);
    });

    [Fact]
    public void Relays_that_answer_probes_but_refuse_connections_are_replaced() => Run(async world =>
    {
        string[] urls = [First, Second, "http://third.example/", "http://fourth.example/", "http://fifth.example/"];
        for (var i = 0; i < urls.Length; i++)
            world.Relays.Start(urls[i], milliseconds: 5 << i);
        world.Relays.Refuse(First);
        world.Relays.Refuse(Second);
        await using var paths = new RelayManager(OptionsOf(world.Scheduler), world.Relays, urls, NullLogger.Instance);
        paths.Start();
        await world.DelayAsync(10);
        Assert.Equal(urls[2], paths.HomeUrl);
        await world.DelayAsync(300);
        Assert.Equal((urls[2], 0, 1), (paths.HomeUrl, world.Relays.OpenTo(First), world.Relays.OpenTo(urls[3])));

        world.Relays.Refuse(urls[2]);
        world.Relays.Refuse(urls[3]);
        await world.DelayAsync(45);
        Assert.Equal(urls[4], paths.HomeUrl);

        // All relays refuse for a while, and then any one of them recovers.
        foreach (var url in (string[])[First, urls[3]])
        {
            Array.ForEach(urls, world.Relays.Refuse);
            await world.DelayAsync(300);
            world.Relays.Start(url, milliseconds: 100);
            await world.DelayAsync(240);
            Assert.Equal(url, paths.HomeUrl);
        }
    });

    [Fact]
    public void A_relay_only_node_detects_a_network_change()
    {
        var scheduler = new SimulationScheduler();
        var relays = new MemoryRelays(scheduler);
        relays.Start(First);
        Action? change = null;
        var options = OptionsOf(scheduler) with
        {
            Relay = RelayMode.Custom(First),
            RelayOnly = true,
            RelayNetwork = relays,
            WatchNetwork = changed =>
            {
                change = changed;
                return new MemoryStream();
            },
        };
        scheduler.Run(
            async () =>
            {
                await using var transport = QuicTransport.Bind(options);
                await Task.Delay(TimeSpan.FromSeconds(1), scheduler.TimeProvider);
                Assert.NotNull(change);
                change();
                Assert.Equal(1, relays.NetworkChangesOf(First));
                Assert.Empty(transport.LocalAddresses);
            },
            TimeSpan.FromMinutes(1));
    }

    private static RelayManager PathsOf(SimulationScheduler scheduler, MemoryRelays relays) =>
        new(OptionsOf(scheduler), relays, [First, Second], NullLogger.Instance);

    private static TransportOptions OptionsOf(SimulationScheduler scheduler) => new()
    {
        SecretKey = SecretKey.FromText("node"),
        TimeProvider = scheduler.TimeProvider,
        Scheduler = scheduler,
        Random = new SimulationRandom(1),
    };
}
