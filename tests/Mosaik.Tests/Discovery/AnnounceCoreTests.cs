using Mosaik.Discovery;
using Mosaik.Discovery.Protocol;
using Mosaik.Discovery.Protocol.Announcing;
using Mosaik.Primitives;

namespace Mosaik.Tests.Discovery;

/// <summary>Tests when the local entry is announced and which peers gossip joins.</summary>
public sealed class AnnounceCoreTests
{
    private const long Epoch = 1_760_000_000_000;

    private static readonly DiscoveryOptions Options = new() { BootstrapPeers = [Id(1001), Id(1002)] };

    private readonly AnnounceCore _core = new(Options, new SeededRandom(7));
    private readonly List<PeerId> _catalog = [];
    private readonly List<PeerId> _withdrawn = [];
    private long _nowMs;

    private static PeerId Id(int peer) => PeerId.FromRawUnchecked(UniqueId.FromInt32(peer).AsSpan());

    private DiscoveryTime Now => new(Epoch + _nowMs, TimeSpan.FromMilliseconds(_nowMs));

    private static PeerVersion Version(long update) => new(Epoch, Epoch + update);

    private void At(long nowMs) => _nowMs = nowMs;

    /// <summary>Returns the effects since the last call, as a string.</summary>
    private string Take()
    {
        _core.HandleTimeout(Now, () => [.. _catalog]);
        var effects = _core.Effects;
        string[] all =
        [
            .. effects.Announce ? ["announce"] : Array.Empty<string>(),
            .. effects.RenewVersion ? ["restamp"] : Array.Empty<string>(),
            .. effects.Joins.Count > 0 ? [$"join {effects.Joins.Count}"] : Array.Empty<string>(),
            .. effects.UnknownNeighbors.Count > 0 ? [$"observe {effects.UnknownNeighbors.Count}"] : Array.Empty<string>(),
            .. effects.PeersToResync.Count > 0 ? [$"refresh {effects.PeersToResync.Count}"] : Array.Empty<string>(),
        ];
        _withdrawn.AddRange(effects.CanceledJoins);
        effects.Clear();
        return string.Join(", ", all);
    }

    private void Online(bool withNeighbor = true)
    {
        _core.OnPublished(Version(0), false, Now);
        _core.OnSubscribed(Now);
        Take();
        if (!withNeighbor)
            return;
        _core.OnNeighborUp(Id(1), true, Now);
        Assert.Equal("announce", Take());
    }

    [Fact]
    public void A_published_version_is_announced_once()
    {
        Online();
        At(1000);
        _core.OnPublished(Version(1000), false, Now);
        Assert.Equal("announce", Take());
        _core.OnPublished(Version(1000), false, Now);
        Assert.Equal("", Take());
        Assert.Null(_core.NextDueAt);
    }

    [Fact]
    public void Announcements_are_deferred_without_neighbors_and_the_first_neighbor_gets_the_latest()
    {
        Online(withNeighbor: false);
        for (var i = 1; i <= 50; i++)
        {
            At(i * 20);
            _core.OnPublished(Version(i * 20), false, Now);
            Assert.DoesNotContain("announce", Take());
        }
        _core.OnNeighborUp(Id(1), true, Now);
        Assert.Equal("announce", Take());
        At(2000);
        Assert.Equal("", Take());
    }

    [Theory]
    [InlineData(5000, "announce")]
    [InlineData(5001, "restamp")]
    public void A_new_neighbor_gets_the_same_bytes_up_to_half_the_drift(long age, string expected)
    {
        Online();
        At(age);
        _core.OnNeighborUp(Id(2), true, Now);
        Assert.Equal(expected, Take());
    }

    [Fact]
    public void A_pending_refresh_is_requested_once_and_then_announced()
    {
        Online();
        At(8000);
        _core.OnNeighborUp(Id(2), true, Now);
        Assert.Equal("restamp", Take());
        At(8001);
        _core.OnNeighborUp(Id(3), true, Now);
        Assert.Equal("", Take());
        _core.OnPublished(Version(8001), false, Now);
        Assert.Equal("announce", Take());
        At(8500);
        Assert.Equal("", Take());
        At(20_000);
        _core.OnNeighborUp(Id(4), true, Now);
        Assert.Equal("restamp", Take());
    }

    [Fact]
    public void Neighbors_within_100_ms_of_an_announcement_share_one_more()
    {
        Online();
        for (var i = 2; i < 5; i++)
        {
            At(i * 20);
            _core.OnNeighborUp(Id(i), true, Now);
            Assert.Equal("", Take());
        }
        Assert.Equal(100, _core.NextDueAt!.Value.TotalMilliseconds);
        At(99);
        Assert.Equal("", Take());
        At(100);
        Assert.Equal("announce", Take());
        At(1000);
        Assert.Equal("", Take());
    }

    [Fact]
    public void A_change_within_the_window_serves_the_neighbors_that_wait()
    {
        Online();
        At(20);
        _core.OnNeighborUp(Id(2), true, Now);
        At(50);
        _core.OnPublished(Version(50), false, Now);
        Assert.Equal("announce", Take());
        At(100);
        Assert.Equal("", Take());
        At(150);
        Assert.Equal("", Take());
    }

    [Fact]
    public void A_neighbor_without_entry_is_synced_with()
    {
        Online();
        At(500);
        _core.OnNeighborUp(Id(2), false, Now);
        Assert.Equal("announce, observe 1", Take());
        _core.OnNeighborUp(Id(2), false, Now); // duplicate notification
        Assert.Equal("", Take());
    }

    [Fact]
    public void Joins_are_retried_with_a_backoff_of_2_to_60_s_until_there_is_a_neighbor()
    {
        _catalog.AddRange(Enumerable.Range(1, 100).Select(Id));
        _core.OnPublished(Version(0), false, Now);
        _core.OnSubscribed(Now);
        Assert.Equal("join 18", Take()); // two bootstrap peers and 16 others
        foreach (var mean in new double[] { 2, 4, 8, 16, 32, 60, 60 })
        {
            var due = (long)Math.Ceiling(_core.NextDueAt!.Value.TotalMilliseconds);
            Assert.InRange((due - _nowMs) / 1000.0, mean * 0.8, (mean * 1.2) + 0.001);
            At(due - 1);
            Assert.Equal("", Take());
            At(due);
            Assert.Equal("join 18", Take());
        }
        _core.OnNeighborUp(Id(1), true, Now);
        Assert.DoesNotContain("join", Take());
        At(_nowMs + 500);
        Assert.Equal("", Take());
        Assert.Null(_core.NextDueAt);
        At(_nowMs + 500);
        _core.OnNeighborDown(Id(1), Now);
        At(_nowMs + 499);
        Assert.Equal("", Take()); // gossip first tries its passive view
        At(_nowMs + 1);
        Assert.Equal("join 18", Take());
        Assert.InRange(_core.NextDueAt!.Value.TotalMilliseconds - _nowMs, 1600, 2400);
    }

    [Fact]
    public void A_changed_address_starts_joining_over()
    {
        Online(withNeighbor: false);
        for (var i = 0; i < 5; i++)
        {
            At((long)Math.Ceiling(_core.NextDueAt!.Value.TotalMilliseconds));
            Assert.Equal("join 2", Take());
        }
        At(_nowMs + 100);
        _core.RetryIfIsolated(Now);
        Assert.Equal("join 2", Take());
        Assert.InRange(_core.NextDueAt!.Value.TotalMilliseconds - _nowMs, 1600, 2400);
    }

    [Fact]
    public void A_newly_observed_peer_is_joined_at_once_while_alone_and_only_then()
    {
        Online(withNeighbor: false);
        for (var i = 0; i < 6; i++)
        {
            At((long)Math.Ceiling(_core.NextDueAt!.Value.TotalMilliseconds));
            Take();
        }
        At(_nowMs + 500);
        _core.JoinIfIsolated(Id(5), Now);
        _core.JoinIfIsolated(Id(5), Now);
        Assert.Equal("join 1", Take());
        Assert.InRange(_core.NextDueAt!.Value.TotalMilliseconds - _nowMs, 1600, 2400);
        for (var i = 10; i < 1000; i++)
            _core.JoinIfIsolated(Id(i), Now);
        At(_nowMs + 500);
        Assert.Equal("join 2", Take()); // the rest wait for the next round
        At((long)Math.Ceiling(_core.NextDueAt!.Value.TotalMilliseconds));
        Take();
        Assert.InRange(_core.NextDueAt!.Value.TotalMilliseconds - _nowMs, 3200, 4800);
        _core.OnNeighborUp(Id(5), true, Now);
        Take();
        _core.JoinIfIsolated(Id(6), Now);
        Assert.Equal("", Take());
        _core.OnDialRequested([Id(7), Id(8)]);
        Assert.Equal("join 2", Take());
    }

    [Fact]
    public void Peers_observed_during_pending_joins_are_joined_only_if_those_fail()
    {
        Online(withNeighbor: false); // the bootstrap peers are joined
        At(100);
        _core.JoinIfIsolated(Id(5), Now);
        Assert.Equal("", Take());
        Assert.Equal(500, _core.NextDueAt!.Value.TotalMilliseconds);
        At(499);
        Assert.Equal("", Take());
        At(500);
        Assert.Equal("join 1", Take());
        _core.JoinIfIsolated(Id(6), Now);
        Assert.Equal("", Take());
        At(600);
        _core.OnNeighborUp(Id(5), true, Now);
        Assert.Equal("announce", Take());
        At(1000);
        Assert.Equal("", Take());
        _core.OnNeighborDown(Id(5), Now);
        At(1499);
        _core.JoinIfIsolated(Id(7), Now);
        Assert.Equal("", Take()); // gossip first tries its passive view
        At(1500);
        Assert.Equal("join 2", Take());
    }

    [Fact]
    public void An_unreachable_bootstrap_peer_is_joined_when_it_is_reached_again()
    {
        Online();
        _core.OnPeerSynced(Id(1001), Now);
        Assert.Equal("", Take()); // the peer was never unreachable
        _core.OnUnreachable(Id(1001));
        _core.OnUnreachable(Id(5)); // not a bootstrap peer
        _core.OnPeerSynced(Id(1001), Now);
        _core.OnPeerSynced(Id(5), Now);
        Assert.Equal("join 1", Take());
        _core.OnPeerSynced(Id(1001), Now);
        Assert.Equal("", Take());
    }

    [Fact]
    public void Unanswered_joins_are_withdrawn_once_there_are_neighbors()
    {
        Online(withNeighbor: false);
        At(100);
        _core.OnNeighborUp(Id(1001), true, Now);
        Assert.Equal("announce", Take());
        Assert.Equal(500, _core.NextDueAt!.Value.TotalMilliseconds);
        At(499);
        Take();
        Assert.Empty(_withdrawn);
        At(500);
        Take();
        Assert.Equal([Id(1002)], _withdrawn);
        Assert.Null(_core.NextDueAt);
        _core.OnPeerSynced(Id(1002), Now);
        Assert.Equal("join 1", Take()); // it may be on the other side of a partition
    }

    [Fact]
    public void An_isolated_node_keeps_its_pending_joins()
    {
        Online(withNeighbor: false);
        At(5000);
        Take();
        Assert.Empty(_withdrawn);
        _core.OnNeighborUp(Id(1), true, Now);
        At(5500);
        Take();
        Assert.Equal([Id(1001), Id(1002)], _withdrawn);
    }

    [Fact]
    public void Joins_of_announced_or_explicitly_dialed_peers_are_not_withdrawn()
    {
        Online();
        _core.OnAnnouncementReceived(Id(1001));
        _core.OnDialRequested([Id(1002)]);
        Assert.Equal("join 1", Take());
        At(500);
        Take();
        Assert.Empty(_withdrawn);
        _core.OnPeerSynced(Id(1001), Now);
        Assert.Equal("", Take());
    }

    [Theory]
    [InlineData(0, 3000, 3, true)]
    [InlineData(1900, 3000, 3, true)] // within the clock skew
    [InlineData(2100, 3000, 3, false)] // the peer started later and found the existing entry
    [InlineData(0, 1900, 3, false)] // the announcement may still be in flight
    [InlineData(0, 3000, 4, false)] // this node is on the larger side
    public void After_a_partition_heals_the_smaller_side_announces_again(int started, int at, int peers, bool isAnnounced)
    {
        Online(); // announces at 0
        At(at);
        _core.ReannounceIfPartitionsMerged(Epoch + started, peers, Now);
        _core.ReannounceIfPartitionsMerged(Epoch + at, peers, Now); // a newly started peer is ignored
        Assert.Equal(isAnnounced ? "restamp" : "", Take());
        _core.ReannounceIfPartitionsMerged(Epoch + at, peers, Now);
        Assert.Equal("", Take()); // once
    }

    [Fact]
    public void A_gossip_lag_triggers_one_sync_or_a_rejoin()
    {
        Online();
        At(1000);
        _core.OnGossipLagged([Id(1), Id(2)], _ => true, Now);
        Assert.Equal("announce, refresh 1", Take());
        Assert.Equal(2, _core.NeighborCount);
        _core.OnGossipLagged([], _ => true, Now);
        Assert.Equal("join 2", Take());
        Assert.True(_core.IsIsolated);
    }

    [Fact]
    public void An_oversized_entry_is_never_announced_and_neighbors_are_synced_with()
    {
        Online();
        _core.OnNeighborUp(Id(2), true, Now);
        At(1000);
        Assert.Equal("announce", Take());
        _core.OnPublished(Version(1000), true, Now);
        Assert.Equal("refresh 2", Take());
        At(2000);
        _core.OnNeighborUp(Id(3), true, Now);
        Assert.Equal("refresh 1", Take());
        At(20_000);
        _core.OnPublished(Version(20_000), true, Now);
        Assert.Equal("refresh 3", Take());
        _core.OnPublished(Version(20_001), false, Now);
        Assert.Equal("announce", Take());
    }

    [Fact]
    public void Synced_Rust_peers_are_joined_one_at_a_time_until_the_active_view_is_full()
    {
        Online();
        At(1000);
        _core.OnRustPeerSynced(Id(1), Now);
        Assert.Equal("", Take());   // a neighbor already
        _core.OnRustPeerSynced(Id(20), Now);
        _core.OnRustPeerSynced(Id(21), Now);
        Assert.Equal("join 1", Take());
        At(2000);
        for (var neighbor = 2; neighbor <= Options.Gossip.ActiveViewCapacity; neighbor++)
            _core.OnNeighborUp(Id(neighbor), true, Now);
        Take();
        _core.OnRustPeerSynced(Id(21), Now);
        Assert.Equal("", Take());
    }

    [Fact]
    public void Nothing_is_announced_after_the_departure()
    {
        Online();
        At(1000);
        _core.Leave();
        _core.OnPublished(Version(1000), false, Now);
        _core.OnNeighborUp(Id(2), true, Now);
        _core.OnDialRequested([Id(3)]);
        Assert.Equal("", Take());
        _core.OnNeighborDown(Id(2), Now);
        _core.OnNeighborDown(Id(1), Now);
        At(100_000);
        Assert.Equal("", Take());
        Assert.Null(_core.NextDueAt);
    }

    [Fact]
    public void A_resubscribed_topic_has_no_neighbors_yet()
    {
        Online();
        At(1000);
        _core.OnSubscribed(Now);
        Assert.True(_core.IsIsolated);
        Assert.Equal("join 2", Take());
        _core.OnNeighborUp(Id(1), true, Now);
        Assert.Equal("announce, refresh 1", Take());
    }

    [Fact]
    public void A_node_that_has_lost_all_neighbors_syncs_with_the_first_new_one()
    {
        Online();
        At(1000);
        _core.OnNeighborDown(Id(1), Now);
        At(1150);
        _core.OnNeighborUp(Id(2), true, Now);
        _core.OnNeighborUp(Id(3), true, Now);
        Assert.Equal([Id(2)], _core.Effects.PeersToResync);
        Take();

        _core.OnNeighborDown(Id(2), Now);
        _core.OnNeighborUp(Id(4), true, Now);
        Assert.Empty(_core.Effects.PeersToResync); // neighbor 3 has delivered the announcements
    }
}
