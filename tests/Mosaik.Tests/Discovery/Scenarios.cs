using Mosaik.Discovery;
using Mosaik.Primitives;

namespace Mosaik.Tests.Discovery;

/// <summary>Scenarios shared by the simulated and the UDP discovery tests.</summary>
internal static class Scenarios
{
    private static readonly TimeSpan Second = TimeSpan.FromSeconds(1);

    /// <summary>Inserts n0's unsigned entry at n1, syncs, and checks both catalogs.</summary>
    public static async Task SyncByHandAsync(Network n0, Network n1, bool usesRealTime = false)
    {
        n0.Discovery.AddTags("tag1");
        n0.Discovery.AddTags("tag2", "tag3");
        await using var producer = n0.Streams.Produce<string>();
        Assert.Equal(0, n0.Discovery.Catalog.PeersCount);
        Assert.Equal(0, n1.Discovery.Catalog.PeersCount);

        Assert.True(await n1.Discovery.InsertAsync(n0.Discovery.Me.Entry));
        Assert.Equal(1, n1.Discovery.Catalog.PeersCount);

        // An isolated node contacts unsigned peers in its next join round. In real time, that round can finish before the next statement.
        if (!usesRealTime)
        {
            Assert.Equal(0, n1.Discovery.Catalog.SignedPeersCount);
            Assert.Equal(0, n0.Discovery.Catalog.PeersCount);
        }

        await n1.SyncWithAsync(n0.Local.Id);
        Assert.Equal(1, n0.Discovery.Catalog.PeersCount);
        Assert.Equal(1, n1.Discovery.Catalog.PeersCount);
        Assert.Equal(1, n1.Discovery.Catalog.SignedPeersCount);
        Assert.Empty(n1.Discovery.Catalog.UnsignedPeers);
        Assert.Equal(n0.Discovery.Me, Assert.Single(n1.Discovery.Catalog.SignedPeers));
        Assert.Equal([.. new Tag[] { "tag1", "tag2", "tag3" }.Order()], n1.Discovery.Catalog.Get(n0.Local.Id)!.Tags);
        Assert.Equal(n0.Local.Id, Assert.Single(n1.Discovery.Catalog.PeersOf(StreamId.Of<string>())).Id);
    }

    /// <summary>The nodes of a network know each other and nobody else.</summary>
    public static void AssertIsolated(Network[] network)
    {
        foreach (var node in network)
        {
            Assert.Equal(network.Length - 1, node.Discovery.Catalog.PeersCount);
            Assert.Equal(
                network.Where(n => n != node).Select(n => n.Local.Id).Order(),
                node.Discovery.Catalog.Peers.Select(p => p.Id));
        }
    }

    /// <summary>
    /// Connects two nodes and waits until the node with the short lifetime (quick) purges the node with rare keep-alives (slow). The slow
    /// node's next keep-alive is due six seconds later.
    /// </summary>
    public static async Task<(Network Quick, Network Slow, EventReader Events)> PurgeSlowAsync(
        DiscoveryWorld world, DiscoveryOptions options)
    {
        var quick = await world.StartAsync(
            options with { PurgeAfter = 4 * Second, AnnounceInterval = 2 * Second, AnnounceJitter = 0 });
        var slow = await world.StartAsync(
            options with { PurgeAfter = 180 * Second, AnnounceInterval = 10 * Second, AnnounceJitter = 0 });
        var events = new EventReader(world, quick);
        await world.DiscoverAllAsync(quick, slow);
        await AssertFoundAsync(quick, slow, events, Second);

        await world.DelayAsync(4 * Second);
        Assert.Equal(0, quick.Discovery.Catalog.PeersCount);
        Assert.Equal(1, slow.Discovery.Catalog.PeersCount);
        // The departure must be the next event: an unchanged version raises no update, and a recent entry is not refreshed.
        Assert.Equal(slow.Local.Id, (await events.NextAsync<DiscoveryEvent.PeerDeparted>(Second)).PeerId);
        return (quick, slow, events);
    }

    /// <summary>Asserts that <paramref name="quick"/> discovers <paramref name="slow"/>.</summary>
    public static async Task AssertFoundAsync(Network quick, Network slow, EventReader events, TimeSpan limit)
    {
        var discovered = await events.NextAsync<DiscoveryEvent.PeerDiscovered>(limit);
        Assert.Equal(slow.Discovery.Me, discovered.Signed);
        Assert.Equal(1, quick.Discovery.Catalog.PeersCount);
        Assert.Equal(1, slow.Discovery.Catalog.PeersCount);
    }
}
