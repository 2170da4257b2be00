using System.Net;
using Mosaik.Discovery;
using Mosaik.Discovery.Protocol;
using Mosaik.Discovery.Protocol.Announcing;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Discovery.Protocol.Syncing;
using Mosaik.Primitives;

namespace Mosaik.Tests.Discovery;

/// <summary>Nodes keep reconnecting to peers that vanished without a departure notice, and find them when they return.</summary>
public sealed class MissingPeersTests
{
    private const long Now = 1_760_000_000_000;

    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    private static DiscoveryOptions Defaults { get; } = new() { RttProbe = RttProbe.Never };

    private static TimeSpan At(double seconds) => TimeSpan.FromSeconds(seconds);

    private static bool TryAdd(MissingPeers missing, int peer, double seconds, out PeerId? evicted) =>
        missing.TryAdd(TestEntries.MakeUnsigned(peer, Now, Now), At(seconds), out evicted);

    [Fact]
    public void Only_a_newer_version_shows_that_a_peer_is_back()
    {
        var missing = new MissingPeers();
        var id = TestEntries.Key(1).PeerId;
        Assert.True(TryAdd(missing, 1, 0, out _));
        Assert.False(TryAdd(missing, 1, 1, out _));
        Assert.False(missing.TryMarkReturned(id, new PeerVersion(Now, Now), isDirect: true, At(100)));
        Assert.False(missing.TryMarkReturned(TestEntries.Key(2).PeerId, new PeerVersion(Now, Now + 1), isDirect: true, At(100)));
        Assert.False(missing.TryMarkReturned(id, new PeerVersion(Now, Now + 1), isDirect: false, At(4.9))); // may have been sent before the peer went missing
        Assert.True(missing.TryMarkReturned(id, new PeerVersion(Now, Now + 1), isDirect: false, At(5)));
        Assert.False(missing.Contains(id));
        TryAdd(missing, 1, 10, out _);
        Assert.True(missing.TryMarkReturned(id, new PeerVersion(Now, Now + 1), isDirect: true, At(10)));
    }

    [Fact]
    public void At_most_64_missing_peers_are_kept_for_an_hour()
    {
        var missing = new MissingPeers();
        for (var i = 0; i < MissingPeers.MaxPeers; i++)
        {
            Assert.True(TryAdd(missing, i, i, out var none));
            Assert.Null(none);
        }
        Assert.True(TryAdd(missing, 100, 1000, out var first));
        Assert.Equal(TestEntries.Key(0).PeerId, first);
        Assert.Equal(MissingPeers.MaxPeers, missing.Ids.Count);
        Assert.Equal([TestEntries.Key(1).PeerId], missing.TakeExpired(MissingPeers.ReconnectPeriod + At(1)));
        Assert.Equal(MissingPeers.MaxPeers - 1, missing.Ids.Count);
    }

    [Fact]
    public void A_clock_jump_is_detected_and_drift_is_not()
    {
        var watch = new WallClockJumpDetector();
        Assert.Equal(TimeSpan.Zero, watch.Detect(new DiscoveryTime(Now, At(0))));
        for (var i = 1; i <= 1000; i++)
            Assert.Equal(TimeSpan.Zero, watch.Detect(new DiscoveryTime(Now + (i * 15_750), At(i * 15)))); // 5 % too fast
        Assert.Equal(-15_750 * Second, watch.Detect(new DiscoveryTime(Now, At(15_000))));
        Assert.Equal(TimeSpan.Zero, watch.Detect(new DiscoveryTime(Now + 5_000, At(15_000))));
        Assert.Equal(At(5.001), watch.Detect(new DiscoveryTime(Now + 10_001, At(15_000))));
        Assert.Equal(TimeSpan.Zero, watch.Detect(new DiscoveryTime(Now + 10_002, At(15_000))));
    }

    [Theory]
    [InlineData(1, 100)]
    [InlineData(2, 600)]
    [InlineData(3, 2000)]
    public void Two_nodes_without_bootstrap_peers_reconnect_after_a_partition(ulong seed, double partitionSeconds) => Run(seed, async world =>
    {
        Network a = await world.StartAsync(Defaults), b = await world.StartAsync(Defaults);
        await a.SyncWithAsync(b.Local.Address);
        await world.DelayAsync(60 * Second);
        world.Transports.Links.Partition([AddressOf(a)], [AddressOf(b)]);
        await world.DelayAsync(partitionSeconds * Second);
        if (partitionSeconds > 330)
            Assert.Equal(0, a.Discovery.Catalog.SignedPeersCount + b.Discovery.Catalog.SignedPeersCount);
        world.Transports.Links.Heal();
        await world.UntilAsync(
            () => KnowEachOther(a, b) && a.Discovery.Driver.Neighbors.Count == 1 && b.Discovery.Driver.Neighbors.Count == 1,
            85 * Second, "the two are neighbors again"); // the longest backoff, and a dial of 10 s
    });

    [Fact]
    public void A_node_restarted_without_bootstrap_peers_is_found() => Run(4, async world =>
    {
        // b is no node's bootstrap peer, and it restarts without bootstrap peers.
        var a = await world.StartAsync(Defaults);
        var c = await world.StartAsync(Defaults with { BootstrapPeers = [a.Local.Address] });
        IPEndPoint at = new(new IPAddress([10, 3, 0, 1]), 4433);
        var key = TestEntries.Key(7);
        var b = await StartAsync(Defaults with { BootstrapPeers = [a.Local.Address] });
        await world.UntilAsync(() => KnowEachOther(a, b) && KnowEachOther(b, c), 10 * Second, "all know all");
        await world.DelayAsync(60 * Second);
        world.Transports.Crash(at.Address);
        b.Abort();
        await b.DisposeAsync();
        await world.DelayAsync(20 * Second);
        b = await StartAsync(Defaults);
        await world.UntilAsync(() => KnowEachOther(a, b) && KnowEachOther(b, c), 60 * Second, "all know all, and the new run");

        Task<Network> StartAsync(DiscoveryOptions options) =>
            world.StartAsync(options, key: key, configure: o => o with { BindAddresses = [at] });
    });

    [Fact]
    public void A_node_restarted_with_a_clock_before_its_departure_rejoins_once_it_is_corrected() => Run(5, async world =>
    {
        var a = await world.StartAsync(Defaults);
        var key = TestEntries.Key(7);
        var clock = world.Scheduler.CreateClock(1, TimeSpan.Zero);
        var options = Defaults with { BootstrapPeers = [a.Local.Address] };
        var b = await world.StartAsync(options, key: key, clock: clock);
        await world.UntilAsync(() => KnowEachOther(a, b), 10 * Second, "both know each other");
        await b.DisposeAsync();
        clock.WallOffset -= 600 * Second;
        b = await world.StartAsync(options, key: key, clock: clock);
        await world.DelayAsync(20 * Second);
        Assert.Equal(0, a.Discovery.Catalog.SignedPeersCount);
        clock.WallOffset = TimeSpan.Zero;
        await world.UntilAsync(() => KnowEachOther(a, b), 60 * Second, "both know each other, long before the farewell is forgotten");
    });

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_departed_peer_is_not_retried(bool departs)
    {
        var core = new DiscoveryCore("my-app", TestEntries.Key(0).PeerId, Defaults, new SeededRandom(1), usesGossip: true);
        var key = TestEntries.Key(1);
        var at = Time(0);
        core.GoOnline(at);
        core.Offer([TestEntries.Make(1, Now, Now)], EntrySource.Gossip, at);
        core.HandleTimeout(at = Time(1)); // the wait for announcements has passed
        core.OnSyncFinished(Assert.Single(core.Effects.CatalogSyncs), SyncOutcome.Succeeded, at);
        core.Effects.Clear();
        core.OnConnectionLost(key.PeerId, Time(10));
        core.OnSyncFinished(Assert.Single(core.Effects.CatalogSyncs), SyncOutcome.Failed, Time(10));
        core.Effects.Clear();
        if (departs)
            core.ApplyDeparture(Departure.Sign(key, new PeerVersion(Now, Now + 11), DateTimeOffset.FromUnixTimeMilliseconds(Now + 11_000)), Time(11));
        var attempts = 0;
        for (double t = 11; t < 1000; t++)
        {
            core.HandleTimeout(Time(t));
            foreach (var start in core.Effects.CatalogSyncs.ToArray())
            {
                attempts++;
                Assert.Contains(core.Effects.RestoredAddresses, address => address.Id == key.PeerId);
                core.OnSyncFinished(start, SyncOutcome.Failed, Time(t));
            }
            core.Effects.Clear();
        }
        Assert.InRange(attempts, departs ? 0 : 15, departs ? 0 : 30); // 2, 4, 8, 16, 32, 60, 60 ... seconds

        static DiscoveryTime Time(double seconds) => new(Now + (long)(seconds * 1000), At(seconds));
    }

    private static bool KnowEachOther(Network a, Network b) =>
        a.Discovery.Catalog.GetSigned(b.Local.Id)?.Version.Start == b.Discovery.Me.Version.Start
        && b.Discovery.Catalog.GetSigned(a.Local.Id)?.Version.Start == a.Discovery.Me.Version.Start;

    private static IPAddress AddressOf(Network node) =>
        node.Local.Address.Addresses.OfType<TransportAddress.Ip>().First().Address;

    private static void Run(ulong seed, Func<DiscoveryWorld, Task> scenario)
    {
        using var world = new DiscoveryWorld(seed);
        world.Run(() => scenario(world));
    }
}
