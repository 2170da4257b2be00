using Mosaik.Discovery;
using Mosaik.Discovery.Protocol;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Discovery.Protocol.Syncing;
using Mosaik.Primitives;

namespace Mosaik.Tests.Discovery;

/// <summary>When a bootstrap peer starts late, every node retries it, but only a few need to sync their catalog with it.</summary>
public sealed class LateBootstrapTests
{
    private const long Epoch = 1_760_000_000_000;
    private const int Peers = 320;

    private static readonly NetworkId Network = NetworkId.From("late");
    private static readonly PeerId Late = TestEntries.Key(900).PeerId;
    private static readonly SignedPeerEntry[] Entries =
        [.. Enumerable.Range(1, Peers).Select(static i => TestEntries.Make(i, Epoch, Epoch, Network))];

    private static readonly DiscoveryTime Start = new(Epoch, default);
    private static readonly DiscoveryTime Later = new(Epoch + 5_000, TimeSpan.FromSeconds(5));

    private static (DiscoveryCore Core, SyncStart Sync) Begin(ulong seed)
    {
        var options = new DiscoveryOptions { BootstrapPeers = [new EndpointAddress(Late)] };
        var core = new DiscoveryCore(Network, TestEntries.Key(901).PeerId, options, new SeededRandom(seed), usesGossip: true);
        core.GoOnline(Start);
        core.OnSubscribed(Start);
        var sync = Assert.Single(core.Effects.CatalogSyncs);
        core.Offer(Entries, EntrySource.Gossip, Later);
        return (core, sync);
    }

    [Fact]
    public void About_32_nodes_of_a_large_network_sync_with_it()
    {
        var synced = 0;
        for (ulong seed = 0; seed < 100; seed++)
        {
            (var core, var sync) = Begin(seed);
            core.OnNeighborUp(Entries[0].Id, Later);
            synced += core.ShouldDeferSync(sync.SyncId) ? 0 : 1;
        }
        Assert.InRange(synced, 3, 20); // each with a chance of 32 in 320
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public void A_deferred_sync_runs_if_gossip_does_not_deliver_the_entry(bool isAnnounced)
    {
        for (ulong seed = 0; seed < 20; seed++)
        {
            (var core, var sync) = Begin(seed);
            core.OnNeighborUp(Entries[0].Id, Later);
            core.Effects.Clear();
            core.OnSyncFinished(sync, SyncOutcome.Deferred, Later);
            if (isAnnounced)
                core.Offer([TestEntries.Make(900, Epoch, Epoch + 5_000, Network)], EntrySource.Gossip, Later);
            core.HandleTimeout(new DiscoveryTime(Epoch + 5_499, TimeSpan.FromMilliseconds(5_499)));
            Assert.DoesNotContain(core.Effects.CatalogSyncs, start => start.Peer == Late);
            core.HandleTimeout(new DiscoveryTime(Epoch + 5_500, TimeSpan.FromMilliseconds(5_500)));
            SyncStart[] again = [.. core.Effects.CatalogSyncs.Where(start => start.Peer == Late)];
            Assert.Equal(isAnnounced ? 0 : 1, again.Length);
            Assert.All(again, start => Assert.False(core.ShouldDeferSync(start.SyncId)));
        }
    }

    [Fact]
    public void A_sync_is_not_deferred_if_isolated_explicit_or_oversized()
    {
        for (ulong seed = 0; seed < 20; seed++)
        {
            (var core, var sync) = Begin(seed);
            Assert.False(core.ShouldDeferSync(sync.SyncId));
            core.OnNeighborUp(Entries[0].Id, Later);
            var asked = core.RequestSync(Entries[1].Id)!.Value; // a sync slot is free
            Assert.False(core.ShouldDeferSync(asked.SyncId));
            core.OnLocalEntryPublished(new PeerVersion(Epoch, Epoch + 1), isTooLargeForGossip: true, Later);
            Assert.False(core.ShouldDeferSync(sync.SyncId)); // an oversized entry is not gossiped
        }
    }

    [Fact]
    public void A_sync_after_a_lost_connection_is_not_deferred()
    {
        for (ulong seed = 0; seed < 20; seed++)
        {
            (var core, var sync) = Begin(seed);
            core.OnNeighborUp(Entries[0].Id, Later);
            core.OnSyncFinished(sync, SyncOutcome.Succeeded, Later);
            core.Effects.Clear();
            core.OnConnectionLost(Late, Later);
            core.HandleTimeout(new DiscoveryTime(Epoch + 11_000, TimeSpan.FromSeconds(11)));
            var again = Assert.Single(core.Effects.CatalogSyncs, start => start.Peer == Late);
            Assert.False(core.ShouldDeferSync(again.SyncId));
        }
    }
}
