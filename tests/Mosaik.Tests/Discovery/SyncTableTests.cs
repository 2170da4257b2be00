using Mosaik.Discovery.Protocol.Syncing;
using Mosaik.Primitives;

namespace Mosaik.Tests.Discovery;

/// <summary>Tests the scheduling of catalog syncs.</summary>
public sealed class SyncTableTests
{
    private static readonly TimeSpan Persist = TimeSpan.FromSeconds(300);

    private readonly SyncTable _table = new(new SeededRandom(1), refreshInterval: null);

    public SyncTableTests()
    {
        // Observe a peer far in the past, so that the initial delay for learned peers does not affect the tests.
        Observe(-1, SyncReason.Learned, -100);
        _table.RemovePeer(Id(-1));
        Assert.Empty(Due(-100));
    }

    private static PeerId Id(int peer) => PeerId.FromRawUnchecked(UniqueId.FromInt32(peer).AsSpan());

    private List<SyncStart> Due(double seconds, bool fresh = true)
    {
        var starts = new List<SyncStart>();
        _table.CollectDue(TimeSpan.FromSeconds(seconds), _ => fresh, starts);
        return starts;
    }

    private static List<SyncStart> Take(SyncTable table, double seconds)
    {
        var starts = new List<SyncStart>();
        table.CollectDue(TimeSpan.FromSeconds(seconds), static _ => true, starts);
        return starts;
    }

    private void Observe(int peer, SyncReason reason, double seconds = 0) =>
        _table.AddCandidate(Id(peer), reason, TimeSpan.FromSeconds(seconds), Persist);

    private void Lose(int peer, double seconds) => _table.OnConnectionLost(Id(peer), TimeSpan.FromSeconds(seconds));

    private void Finish(SyncStart start, SyncOutcome outcome, double seconds) =>
        _table.OnFinished(start.SyncId, outcome, TimeSpan.FromSeconds(seconds));

    [Fact]
    public void A_peer_seen_for_the_first_time_is_synced_once()
    {
        Observe(1, SyncReason.Learned);
        var start = Assert.Single(Due(0));
        Assert.True(start.IsNew);
        Observe(1, SyncReason.Learned);
        Assert.Empty(Due(1));
        Finish(start, SyncOutcome.Succeeded, 1);
        Observe(1, SyncReason.Learned, 2);
        Assert.Empty(Due(100));
        Assert.Null(_table.GetNextDueTime(TimeSpan.FromSeconds(100)));
        _table.RemovePeer(Id(1));
        Observe(1, SyncReason.Learned, 101);
        Assert.Single(Due(101));
    }

    [Fact]
    public void A_bootstrap_peer_missing_from_the_catalog_is_retried()
    {
        Observe(1, SyncReason.Bootstrap);
        Observe(2, SyncReason.ExplicitDial);
        foreach (var start in Due(0))
            Finish(start, SyncOutcome.Succeeded, 1);
        Assert.Empty(Due(30.9));
        Assert.Empty(Due(31.1)); // the peer is in the catalog
        Assert.Empty(Due(60, fresh: false));
        Assert.Equal(Id(1), Assert.Single(Due(61.2, fresh: false)).Peer);
    }

    [Fact]
    public void Learned_peers_are_rate_limited_and_configured_peers_are_not()
    {
        for (var i = 0; i < 60; i++)
            Observe(i, SyncReason.Learned);
        for (var i = 100; i < 130; i++)
            Observe(i, SyncReason.Bootstrap);
        int started = 0, named = 0;
        var order = new List<PeerId>();
        void Drain(double seconds)
        {
            while (Due(seconds) is { Count: > 0 } starts)
            {
                Assert.InRange(_table.BackgroundSyncCount, 1, SyncTable.MaxBackgroundSyncs);
                foreach (var start in starts)
                {
                    named += start.Peer >= Id(100) && start.Peer < Id(130) ? 1 : 0;
                    started++;
                    order.Add(start.Peer);
                    _table.OnNewPeersFound(start.SyncId);
                    Finish(start, SyncOutcome.Succeeded, seconds);
                }
            }
        }
        Drain(0);
        Assert.Equal(30, named);
        Assert.Equal(46, started); // and a burst of 16
        Assert.All(order.Take(30), id => Assert.True(id >= Id(100)));
        Assert.Equal(0.5, _table.GetNextDueTime(TimeSpan.Zero)!.Value.TotalSeconds, 6);
        Drain(5);
        Assert.Equal(56, started); // 2 per second
        Drain(100);
        Assert.Equal(72, started); // the bucket holds 16
        Drain(200);
        Drain(300);
        Assert.Equal(90, started);
        Assert.NotEqual(order.Skip(30).Order(), order.Skip(30)); // in random order
    }

    [Fact]
    public void An_inbound_sync_takes_the_peer_out_of_the_queue()
    {
        Observe(1, SyncReason.Learned);
        _table.OnInboundSync(Id(1), TimeSpan.Zero);
        Assert.Empty(Due(0));
    }

    [Fact]
    public void Failures_back_off_from_one_second_to_sixty_while_the_peer_is_fresh()
    {
        Observe(1, SyncReason.Learned);
        double now = 0;
        foreach (var mean in new double[] { 1, 2, 4, 8, 16, 32, 60, 60 })
        {
            var start = Assert.Single(Due(now));
            Finish(start, SyncOutcome.Failed, now);
            var due = _table.GetNextDueTime(TimeSpan.FromSeconds(now))!.Value.TotalSeconds - now;
            Assert.InRange(due, mean * 0.8, mean * 1.2);
            Assert.Empty(Due(now + due - 0.001));
            now += due + 0.000001; // guards against rounding down
        }
        var last = Assert.Single(Due(now));
        Finish(last, SyncOutcome.Failed, now);
        Assert.Empty(Due(now + 100, fresh: false)); // gone from the catalog: given up
        Observe(1, SyncReason.Learned, now + 100);
        Assert.Single(Due(now + 100));
    }

    [Fact]
    public void An_observation_brings_a_failed_peer_back_after_a_second()
    {
        Observe(1, SyncReason.Learned);
        Finish(Assert.Single(Due(0)), SyncOutcome.Failed, 0);
        Observe(1, SyncReason.Learned, 0.5);
        Assert.Empty(Due(0.5));
        Observe(1, SyncReason.Learned, 1);
        Assert.Single(Due(1));
    }

    [Fact]
    public void Another_network_is_not_tried_again_by_itself()
    {
        Observe(1, SyncReason.Bootstrap);
        Finish(Assert.Single(Due(0)), SyncOutcome.DifferentNetwork, 0);
        Assert.Null(_table.GetNextDueTime(TimeSpan.FromSeconds(1)));
        Assert.Empty(Due(10_000));
        Observe(1, SyncReason.ExplicitDial, 10_000);
        Assert.Single(Due(10_000));
    }

    [Fact]
    public void A_dialled_peer_is_tried_for_a_while_although_nothing_is_known_of_it()
    {
        Observe(1, SyncReason.ExplicitDial);
        double now = 0;
        var attempts = 0;
        while (Due(now, fresh: false) is [var start])
        {
            attempts++;
            Finish(start, SyncOutcome.Failed, now);
            now = _table.GetNextDueTime(TimeSpan.FromSeconds(now))!.Value.TotalSeconds;
        }
        Assert.InRange(now, 300, 380);
        Assert.InRange(attempts, 7, 12);
    }

    [Fact]
    public void A_bootstrap_peer_is_looked_for_again_after_it_was_purged()
    {
        Observe(1, SyncReason.Bootstrap);
        Finish(Assert.Single(Due(0)), SyncOutcome.Succeeded, 0);
        _table.RemovePeer(Id(1));
        Assert.Single(Due(1, fresh: false));
    }

    [Fact]
    public void A_configured_peer_is_synced_again_after_a_lost_connection()
    {
        Observe(1, SyncReason.Bootstrap);
        Observe(2, SyncReason.Learned);
        foreach (var start in Due(0))
            Finish(start, SyncOutcome.Succeeded, 0);
        Lose(2, 10);
        Lose(3, 10);
        Assert.Empty(Due(10));
        Lose(1, 10);
        Lose(1, 10);
        var again = Assert.Single(Due(10));
        Assert.Equal(Id(1), again.Peer);
        Lose(1, 10);
        Assert.Empty(Due(10)); // a sync is already running
        Finish(again, SyncOutcome.Succeeded, 10);

        Lose(1, 11);
        Assert.Equal(15, _table.GetNextDueTime(TimeSpan.FromSeconds(11))!.Value.TotalSeconds);
        Assert.Empty(Due(14.9)); // not more often than every 5 s
        again = Assert.Single(Due(15));
        Finish(again, SyncOutcome.Failed, 15);
        Lose(1, 15.5);
        Assert.Empty(Due(15.5)); // still in backoff
        Lose(1, 16);
        Finish(Assert.Single(Due(16)), SyncOutcome.Succeeded, 16);
        Assert.Empty(Due(1000));
    }

    [Fact]
    public void A_missing_peer_is_retried_until_it_is_found()
    {
        Observe(1, SyncReason.Learned);
        Finish(Assert.Single(Due(0)), SyncOutcome.Succeeded, 0);
        _table.StartReconnecting(Id(1), TimeSpan.FromSeconds(10));
        double now = 10;
        foreach (var mean in new double[] { 2, 4, 8, 16, 32, 60, 60 })
        {
            Finish(Assert.Single(Due(now, fresh: false)), SyncOutcome.Failed, now);
            var due = _table.GetNextDueTime(TimeSpan.FromSeconds(now))!.Value.TotalSeconds - now;
            Assert.InRange(due, mean * 0.8, mean * 1.2);
            now += due + 0.001;
        }
        Finish(Assert.Single(Due(now, fresh: false)), SyncOutcome.Succeeded, now); // it has answered, and its entry was refused
        Assert.Empty(Due(now + 29));
        Finish(Assert.Single(Due(now + 30)), SyncOutcome.Succeeded, now + 30);
        _table.StopReconnecting(Id(1));
        Assert.Empty(Due(now + 1000));
    }

    [Fact]
    public void A_peer_that_leaves_during_its_sync_is_forgotten()
    {
        Observe(1, SyncReason.Learned);
        var sync = Assert.Single(Due(0));
        _table.RemovePeer(Id(1));
        Finish(sync, SyncOutcome.Succeeded, 0);
        Assert.False(_table.Contains(Id(1)));
    }

    [Fact]
    public void Only_an_idle_peer_is_removed_and_a_dialed_one_is_still_retried()
    {
        Observe(1, SyncReason.Learned);
        Finish(Assert.Single(Due(0)), SyncOutcome.Succeeded, 0);
        Observe(2, SyncReason.ExplicitDial);
        Finish(Assert.Single(Due(0)), SyncOutcome.Failed, 0);
        _table.RemoveIfIdle(Id(1));
        _table.RemoveIfIdle(Id(2));
        Assert.False(_table.Contains(Id(1)));
        Assert.Equal(Id(2), Assert.Single(Due(3, fresh: false)).Peer);
    }

    [Fact]
    public void At_most_four_reconnects_run_concurrently_and_dialed_peers_come_first()
    {
        for (var i = 1; i <= 10; i++)
        {
            Observe(i, SyncReason.Learned);
            Finish(Assert.Single(Due(0)), SyncOutcome.Succeeded, 0);
        }
        for (var i = 1; i <= 10; i++)
            _table.StartReconnecting(Id(i), TimeSpan.FromSeconds(10));
        Observe(11, SyncReason.ExplicitDial, 10);
        var starts = Due(10);
        Assert.Equal(SyncTable.MaxReconnectSyncs + 1, starts.Count);
        Assert.Equal(Id(11), starts[0].Peer);
        Finish(starts[1], SyncOutcome.Failed, 11);
        Assert.Single(Due(11));
        for (var i = 1; i <= 10; i++)
            _table.StopReconnecting(Id(i));
        foreach (var start in starts)
            Finish(start, SyncOutcome.Failed, 12);
        Assert.Empty(Due(12)); // the queued peers were removed
    }

    [Fact]
    public void A_sync_in_either_direction_makes_up_for_a_lost_connection()
    {
        Observe(1, SyncReason.Bootstrap);
        Finish(Assert.Single(Due(0)), SyncOutcome.Succeeded, 0);
        Lose(1, 1);
        _table.OnInboundSync(Id(1), TimeSpan.FromSeconds(2));
        Assert.Empty(Due(100));
    }

    [Fact]
    public void A_dialled_peer_counts_as_configured_for_a_while()
    {
        Observe(1, SyncReason.ExplicitDial);
        Finish(Assert.Single(Due(0)), SyncOutcome.Succeeded, 0);
        Lose(1, 299);
        Finish(Assert.Single(Due(299)), SyncOutcome.Succeeded, 299);
        Lose(1, 400);
        Assert.Empty(Due(400));
    }

    [Fact]
    public void Callers_join_a_sync_until_it_sends_and_at_most_two_run()
    {
        var first = _table.Request(Id(1))!.Value;
        Assert.True(first.IsNew);
        Assert.Equal(first with { IsNew = false }, _table.Request(Id(1)));
        _table.OnSendingSnapshot(first.SyncId);
        var second = _table.Request(Id(1))!.Value;
        Assert.True(second.IsNew);
        Assert.Equal(second with { IsNew = false }, _table.Request(Id(1)));
        _table.OnSendingSnapshot(second.SyncId);
        Assert.Null(_table.Request(Id(1)));
        Assert.True(_table.Request(Id(2))!.Value.IsNew);
        Finish(first, SyncOutcome.Succeeded, 1);
        Assert.True(_table.Request(Id(1))!.Value.IsNew);
    }

    [Fact]
    public void A_background_sync_is_joined_and_an_explicit_one_replaces_it()
    {
        Observe(1, SyncReason.Learned);
        var background = Assert.Single(Due(0));
        Assert.Equal(background with { IsNew = false }, _table.Request(Id(1)));
        var wanted = _table.Request(Id(2))!.Value;
        Observe(2, SyncReason.Learned);
        Assert.Empty(Due(0)); // the running one counts as the background sync
        Assert.Equal(2, _table.BackgroundSyncCount);
        Finish(wanted, SyncOutcome.Succeeded, 1);
        Finish(background, SyncOutcome.Succeeded, 1);
        Assert.Equal(0, _table.BackgroundSyncCount);
        Assert.Empty(Due(1000));
    }

    [Fact]
    public void A_synced_peer_is_refreshed_after_the_interval_in_whichever_direction()
    {
        var table = new SyncTable(new SeededRandom(1), refreshInterval: TimeSpan.FromSeconds(100));
        List<SyncStart> DueAt(double seconds, bool fresh = true)
        {
            var starts = new List<SyncStart>();
            table.CollectDue(TimeSpan.FromSeconds(seconds), _ => fresh, starts);
            return starts;
        }
        table.OnInboundSync(Id(1), TimeSpan.Zero);
        Assert.Empty(DueAt(99.9));
        table.OnInboundSync(Id(1), TimeSpan.FromSeconds(99.9));
        Assert.Empty(DueAt(199.8));
        var refresh = Assert.Single(DueAt(220));
        table.OnFinished(refresh.SyncId, SyncOutcome.Succeeded, TimeSpan.FromSeconds(220));
        Assert.Empty(DueAt(319.9));
        Assert.Empty(DueAt(340.1, fresh: false)); // gone meanwhile
        Assert.Empty(DueAt(1000));
    }

    [Fact]
    public void Refreshing_begins_and_ends_and_four_run_at_a_time_unpaced()
    {
        for (var i = 0; i < 50; i++)
            _table.OnInboundSync(Id(i), TimeSpan.FromSeconds(i));
        Assert.Empty(Due(1000));
        _table.SetRefreshInterval(TimeSpan.FromSeconds(100), TimeSpan.FromSeconds(1000)); // all of them are overdue
        var refreshed = new HashSet<PeerId>();
        while (Due(1030) is { Count: > 0 } starts)
        {
            Assert.InRange(starts.Count, 1, SyncTable.MaxRefreshSyncs);
            foreach (var start in starts)
            {
                Assert.True(refreshed.Add(start.Peer));
                Finish(start, SyncOutcome.Succeeded, 1030);
            }
        }
        Assert.Equal(50, refreshed.Count);
        Assert.Empty(Due(1129.9));
        _table.SetRefreshInterval(null, TimeSpan.FromSeconds(1129.9));
        Assert.Empty(Due(2000));
        Assert.Equal(0, _table.BackgroundSyncCount);
    }

    [Fact]
    public void Refreshes_leave_slots_free_for_other_syncs()
    {
        _table.SetRefreshInterval(TimeSpan.FromSeconds(100), TimeSpan.Zero);
        for (var i = 0; i < 20; i++)
            _table.OnInboundSync(Id(i), TimeSpan.Zero);
        Assert.Equal(SyncTable.MaxRefreshSyncs, Due(200).Count);
        Observe(100, SyncReason.ExplicitDial, 200);
        Observe(101, SyncReason.Learned, 200);
        Assert.Equal([Id(100), Id(101)], Due(200).Select(static s => s.Peer));
    }

    [Fact]
    public void A_refresh_on_demand_follows_a_sync_that_is_running()
    {
        Observe(1, SyncReason.Learned);
        var first = Assert.Single(Due(0));
        _table.QueueResync(Id(1), TimeSpan.Zero);
        _table.QueueResync(Id(1), TimeSpan.Zero);
        Assert.Empty(Due(0));
        Finish(first, SyncOutcome.Succeeded, 1);
        var second = Assert.Single(Due(1));
        Finish(second, SyncOutcome.Succeeded, 2);
        Assert.Empty(Due(2));
        _table.QueueResync(Id(1), TimeSpan.FromSeconds(3));
        _table.QueueResync(Id(1), TimeSpan.FromSeconds(3));
        Assert.Single(Due(3));
        _table.QueueResync(Id(2), TimeSpan.FromSeconds(3)); // an unknown peer
        Assert.Single(Due(3));
    }

    [Fact]
    public void Syncs_with_learned_peers_are_limited_and_cost_more_with_a_large_catalog()
    {
        _table.CatalogSize = 32;
        for (var i = 0; i < 20; i++)
            Observe(i, SyncReason.Learned);
        _table.CatalogSize = 320; // ten tokens
        var starts = Due(0);
        Assert.Equal(SyncTable.MaxLearnedPeerSyncs, starts.Count); // 16 tokens allow two syncs to start
        foreach (var start in starts)
        {
            _table.OnNewPeersFound(start.SyncId);
            Finish(start, SyncOutcome.Succeeded, 0);
        }
        Assert.Empty(Due(2.4)); // the balance is -4 and must reach 1, which takes 2.5 s
        Assert.Equal(2.5, _table.GetNextDueTime(TimeSpan.FromSeconds(2.4))!.Value.TotalSeconds, 6);
        Assert.Single(Due(2.6));
    }

    [Fact]
    public void After_three_empty_syncs_the_queue_is_skipped_until_a_new_peer_is_learned()
    {
        for (var i = 0; i < 10; i++)
            Observe(i, SyncReason.Learned);
        var started = 0;
        while (Due(0) is { Count: > 0 } starts)
        {
            started += starts.Count;
            foreach (var start in starts)
                Finish(start, SyncOutcome.Succeeded, 0);
        }
        Assert.InRange(started, LearnedPeerQueue.EmptySyncsBeforeDiscard, LearnedPeerQueue.EmptySyncsBeforeDiscard + SyncTable.MaxLearnedPeerSyncs);
        Assert.Empty(Due(1000));
        Observe(10, SyncReason.Learned, 1000);
        Observe(11, SyncReason.Learned, 1000);
        Observe(12, SyncReason.Learned, 1000);
        var first = Due(1000)[0];
        _table.OnNewPeersFound(first.SyncId); // new peers were found, so the rest stay queued
        Finish(first, SyncOutcome.Succeeded, 1000);
        Assert.Single(Due(1000));
        _table.SetRefreshInterval(TimeSpan.FromSeconds(100), TimeSpan.FromSeconds(1000)); // the local entry is no longer gossiped
        Assert.NotEmpty(Due(1030));
    }

    [Fact]
    public void One_more_sync_runs_two_seconds_after_startup()
    {
        var table = new SyncTable(new SeededRandom(1), refreshInterval: null) { CatalogSize = 11 };
        for (var i = 0; i < 10; i++)
            table.AddCandidate(Id(i), SyncReason.Learned, TimeSpan.Zero, Persist);
        Assert.Empty(Take(table, 0));
        while (Take(table, 0.4) is { Count: > 0 } starts)
        {
            foreach (var start in starts)
                table.OnFinished(start.SyncId, SyncOutcome.Succeeded, TimeSpan.FromSeconds(0.4));
        }

        Assert.Empty(Take(table, 1.9));
        var last = Assert.Single(Take(table, 2.1));
        table.OnFinished(last.SyncId, SyncOutcome.Succeeded, TimeSpan.FromSeconds(2.1));
        Assert.Empty(Take(table, 1000));
    }

    [Fact]
    public void Only_a_sample_of_many_new_peers_is_synced()
    {
        _table.CatalogSize = 1000;
        for (var i = 0; i < 1000; i++)
            Observe(i, SyncReason.Learned);
        var started = 0;
        for (double now = 0; now < 2000; now += 16)
        {
            foreach (var start in Due(now))
            {
                started++;
                _table.OnNewPeersFound(start.SyncId);
                Finish(start, SyncOutcome.Succeeded, now);
            }
        }
        Assert.InRange(started, 16, 64);
        for (var i = 2000; i < 2100; i++)
            Observe(i, SyncReason.ExplicitDial, 2000);
        Assert.Equal(SyncTable.MaxBackgroundSyncs, Due(2000).Count); // dialed peers are not sampled
    }

    [Fact]
    public void Unsampled_peers_are_synced_once_the_local_entry_is_not_gossiped()
    {
        _table.CatalogSize = 1_000_000;
        for (var i = 0; i < 10; i++)
            Observe(i, SyncReason.Learned);
        Assert.True(_table.Contains(Id(0)));
        _table.RemovePeer(Id(0));
        Assert.False(_table.Contains(Id(0)));
        Observe(1, SyncReason.ExplicitDial); // a peer that was not sampled already counts as synced
        Assert.Empty(Due(1000));
        _table.SetRefreshInterval(TimeSpan.FromSeconds(100), TimeSpan.FromSeconds(1000));
        var refreshed = new HashSet<PeerId>();
        while (Due(1030) is { Count: > 0 } starts)
        {
            foreach (var start in starts)
            {
                refreshed.Add(start.Peer);
                Finish(start, SyncOutcome.Succeeded, 1030);
            }
        }
        Assert.Equal(Enumerable.Range(1, 9).Select(Id).Order(), refreshed.Order());
    }

    [Theory]
    [InlineData(32, 0.3, 0.3)]
    [InlineData(33, 1, 3)]
    public void The_first_syncs_with_learned_peers_wait_for_announcements(int catalogSize, double least, double most)
    {
        for (ulong seed = 1; seed <= 10; seed++)
        {
            var table = new SyncTable(new SeededRandom(seed), refreshInterval: null) { CatalogSize = 1 };
            for (var i = 0; i < 10; i++)
                table.AddCandidate(Id(i), SyncReason.Learned, TimeSpan.FromSeconds(5), Persist);
            table.CatalogSize = catalogSize;
            Assert.Empty(Take(table, 5));
            var due = table.GetNextDueTime(TimeSpan.FromSeconds(5))!.Value.TotalSeconds - 5;
            Assert.InRange(due, least - 0.000001, most + 0.000001);
            Assert.Empty(Take(table, 5 + due - 0.001));
            Assert.Equal(SyncTable.MaxLearnedPeerSyncs, Take(table, 5 + due + 0.000001).Count);
            table.AddCandidate(Id(99), SyncReason.ExplicitDial, TimeSpan.FromSeconds(5), Persist); // dialed peers are not delayed
            Assert.Single(Take(table, 5));
        }
    }

    [Fact]
    public void A_new_neighbor_is_synced_with_when_its_announcement_does_not_come()
    {
        _table.CatalogSize = 1_000_000;
        for (var i = 1; i <= 3; i++)
            Observe(i, SyncReason.Neighbor);
        Assert.Empty(Due(0));
        Observe(1, SyncReason.Learned, 0.1); // its entry arrived by gossip
        Observe(2, SyncReason.Neighbor, 0.1); // once more
        Observe(3, SyncReason.ExplicitDial, 0.1);
        Assert.Equal(Id(3), Assert.Single(Due(0.1)).Peer);
        Assert.Equal(0.5, _table.GetNextDueTime(TimeSpan.FromSeconds(0.1))!.Value.TotalSeconds);
        Assert.Empty(Due(0.499));
        Assert.Equal(Id(2), Assert.Single(Due(0.5, fresh: false)).Peer);

        // Without gossip no announcement will arrive, so the sync starts immediately.
        var unannounced = new SyncTable(new SeededRandom(1), TimeSpan.FromSeconds(100));
        unannounced.AddCandidate(Id(1), SyncReason.Neighbor, TimeSpan.Zero, TimeSpan.Zero);
        var starts = new List<SyncStart>();
        unannounced.CollectDue(TimeSpan.Zero, static _ => true, starts);
        Assert.Single(starts);
    }
}
