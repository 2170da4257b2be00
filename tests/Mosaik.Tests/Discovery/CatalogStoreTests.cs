using Mosaik.Discovery;
using Mosaik.Discovery.Protocol.Announcing;
using Mosaik.Discovery.Protocol.Catalog;
using Mosaik.Discovery.Protocol.Entries;
using Mosaik.Primitives;

namespace Mosaik.Tests.Discovery;

/// <summary>Tests the mutable store behind the catalog.</summary>
public sealed class CatalogStoreTests
{
    private const long Now = 1_760_000_000_000;

    private static readonly DiscoveryOptions Options = new();

    private static readonly PeerId Self = TestEntries.Key(0).PeerId;

    private static CatalogStore Store(DiscoveryOptions? options = null, int maxEntries = CatalogStore.MaxEntries) =>
        new(TestEntries.Network, Self, options ?? Options, maxEntries);

    private static PeerId Id(int peer) => TestEntries.Key(peer).PeerId;

    [Fact]
    public void An_unsigned_entry_becomes_signed_as_an_update()
    {
        var store = Store();
        Assert.True(store.InsertUnsigned(TestEntries.MakeUnsigned(1, 1, 1), Now)); // its own version does not matter
        Assert.Equal(UpsertResult.New, store.Upsert(TestEntries.Make(1, Now, Now), Now));
        store.Publish();
        Assert.Equal([PeerChangeKind.Added, PeerChangeKind.Updated], store.Changes.Select(c => c.Kind));
        Assert.Null(store.Changes[0].SignedEntry);
        Assert.NotNull(store.Changes[1].SignedEntry);
        Assert.Empty(store.State.UnsignedEntries);
        Assert.Single(store.State.SignedEntries);
        Assert.False(store.InsertUnsigned(TestEntries.MakeUnsigned(1, Now, Now + 5), Now)); // a fresh signed entry is there
    }

    [Fact]
    public void Unsigned_entries_of_ourselves_and_of_other_networks_are_refused()
    {
        var store = Store();
        Assert.False(store.InsertUnsigned(TestEntries.MakeUnsigned(0, Now, Now), Now));
        Assert.False(store.InsertUnsigned(TestEntries.MakeUnsigned(1, Now, Now, "other"), Now));
        Assert.False(store.RemoveUnsigned(Id(1)));
        Assert.False(store.ClearUnsigned());
        Assert.Empty(store.Changes);
        Assert.False(store.Publish());
    }

    [Fact]
    public void Inserting_the_same_entry_again_refreshes_it_silently()
    {
        var store = Store();
        var entry = TestEntries.MakeUnsigned(1, 1, 1);
        Assert.True(store.InsertUnsigned(entry, Now));
        Assert.True(store.InsertUnsigned(entry, Now + 200_000));
        Assert.Single(store.Changes);
        store.Purge(Now + 300_001);
        Assert.True(store.IsFresh(Id(1), Now + 300_001));
        Assert.True(store.InsertUnsigned(entry.AddTags(default, "x"), Now + 200_000));
        Assert.Equal(PeerChangeKind.Updated, store.Changes[^1].Kind);
        Assert.True(store.RemoveUnsigned(Id(1)));
        Assert.Equal(PeerChangeKind.Removed, store.Changes[^1].Kind);
    }

    [Fact]
    public void Removing_touches_only_unsigned_entries()
    {
        var store = Store();
        store.Upsert(TestEntries.Make(1, Now, Now), Now);
        store.InsertUnsigned(TestEntries.MakeUnsigned(2, 1, 1), Now);
        store.InsertUnsigned(TestEntries.MakeUnsigned(3, 1, 1), Now);
        Assert.False(store.RemoveUnsigned(Id(1)));
        Assert.True(store.ClearUnsigned());
        Assert.True(store.IsFreshSigned(Id(1), Now));
        Assert.Equal(2, store.Changes.Count(c => c.Kind == PeerChangeKind.Removed));
        Assert.Equal(0, store.RemovedSignedCount);
    }

    [Fact]
    public void An_entry_is_fresh_exactly_until_it_expires()
    {
        var store = Store();
        store.Upsert(TestEntries.Make(1, Now, Now), Now);
        store.InsertUnsigned(TestEntries.MakeUnsigned(2, 1, 1), Now + 10);
        store.Publish();
        Assert.Equal(Now + 300_000, store.EarliestExpiryMs);
        Assert.Equal(2, store.State.CountPeers(Now + 300_000));
        Assert.NotNull(store.State.GetEntry(Id(1), Now + 300_000));
        // Not purged yet, but already invisible.
        Assert.Equal(1, store.State.CountPeers(Now + 300_001));
        Assert.Null(store.State.GetEntry(Id(1), Now + 300_001));
        Assert.Equal(0, store.State.CountPeers(Now + 300_011));
        store.Changes.Clear();
        store.Purge(Now + 300_000);
        Assert.Empty(store.Changes);
        store.Purge(Now + 300_001);
        Assert.Equal(Id(1), Assert.Single(store.Changes).Id);
        Assert.Equal(1, store.RemovedSignedCount);
        Assert.Equal(Now + 300_010, store.EarliestExpiryMs);
    }

    [Fact]
    public void Keep_alives_extend_the_expiry_without_touching_the_heap()
    {
        var store = Store();
        for (var i = 0; i < 100; i++)
            Assert.True(store.Upsert(TestEntries.Make(1, Now, Now + (i * 15_000)), Now + (i * 15_000)) is UpsertResult.New or UpsertResult.Updated);
        Assert.Equal(Now + 300_000, store.EarliestExpiryMs); // a lower bound
        var last = Now + (99 * 15_000);
        store.Purge(last);
        Assert.Equal(last + 300_000, store.EarliestExpiryMs);
        Assert.True(store.IsFreshSigned(Id(1), last));
        store.Purge(last + 300_001);
        Assert.Equal(long.MaxValue, store.EarliestExpiryMs);
        Assert.Equal(PeerChangeKind.Removed, store.Changes[^1].Kind);
    }

    [Fact]
    public void A_peer_that_returns_after_expiring_departs_before_it_is_rediscovered()
    {
        var store = Store();
        store.Upsert(TestEntries.Make(1, Now, Now), Now);
        store.Upsert(TestEntries.Make(1, Now, Now + 400_000), Now + 400_000); // the purge is late
        Assert.Equal([PeerChangeKind.Added, PeerChangeKind.Removed, PeerChangeKind.Added], store.Changes.Select(c => c.Kind));
    }

    [Fact]
    public void A_future_dated_entry_expires_relative_to_its_receipt()
    {
        const long ahead = Now + 7_200_000;
        var store = Store();
        var entry = TestEntries.Make(1, ahead, ahead);
        Assert.Equal(UpsertResult.New, store.Upsert(entry, Now));
        store.Publish();
        Assert.NotNull(store.State.GetSigned(Id(1), Now + 300_000));
        Assert.Null(store.State.GetSigned(Id(1), Now + 300_001));
        store.Purge(Now + 300_001);
        Assert.False(store.Contains(Id(1)));
        // Peers may gossip the expired entry for two more hours. It is rejected, but later versions and later runs are accepted.
        Assert.Equal(UpsertResult.Departed, store.Upsert(entry, Now + 300_002));
        Assert.Equal(UpsertResult.New, store.Upsert(TestEntries.Make(1, ahead, ahead + 1), Now + 300_002));
        store.Purge(Now + 600_003);
        Assert.Equal(UpsertResult.New, store.Upsert(TestEntries.Make(1, Now + 600_004, Now + 600_004), Now + 600_005));
    }

    [Fact]
    public void Rust_peers_do_not_expire_within_their_keep_alive_interval()
    {
        var store = new CatalogStore(TestEntries.Network, Self, new DiscoveryOptions { PurgeAfter = TimeSpan.FromSeconds(30) });
        store.Upsert(TestEntries.Make(1, Now, Now), Now);
        store.Upsert(PeerEntry.CreateLocal(TestEntries.Network, Id(2), new PeerVersion(Now, Now)).Sign(TestEntries.Key(2)), Now);
        Assert.Equal([Id(2)], store.TakeOverdue(Now + 60_000).Select(static e => e.Id));
        store.Purge(Now + 60_000);
        Assert.True(store.Contains(Id(1)));
        Assert.False(store.Contains(Id(2)));
        Assert.Equal(UpsertResult.Updated, store.Upsert(TestEntries.Make(1, Now, Now + 67_500), Now + 67_500));
        Assert.Empty(store.TakeOverdue(Now + 67_500 + 74_000));
        Assert.Equal([Id(1)], store.TakeOverdue(Now + 67_500 + 74_250).Select(static e => e.Id));
        Assert.Empty(store.TakeOverdue(Now + 67_500 + 80_000)); // reported only once
    }

    [Fact]
    public void A_restart_after_a_run_with_a_fast_clock_is_not_mistaken_for_an_earlier_run()
    {
        const long ahead = Now + 7_200_000;
        var store = Store();
        store.Upsert(TestEntries.Make(1, ahead + 1, Now), Now); // its clock was corrected
        Assert.Equal(DepartureDecision.Removed, store.ApplyDeparture(Id(1), new PeerVersion(ahead + 1, Now + 10), Now + 10, Now + 20));
        Assert.Equal(UpsertResult.Departed, store.Upsert(TestEntries.Make(1, ahead + 1, Now + 30), Now + 30));
        Assert.Equal(UpsertResult.Departed, store.Upsert(TestEntries.Make(1, Now - 5, Now + 9), Now + 30));
        Assert.Equal(UpsertResult.New, store.Upsert(TestEntries.Make(1, Now + 25, Now + 25), Now + 30));
        // The old departure arrives once more.
        Assert.Equal(DepartureDecision.Ignored, store.ApplyDeparture(Id(1), new PeerVersion(ahead + 1, Now + 10), Now + 10, Now + 40));
    }

    [Theory]
    [InlineData(7_200_000)]
    [InlineData(-7_200_000)]
    public void A_wall_clock_jump_shifts_local_deadlines(long by)
    {
        var store = Store();
        store.Upsert(TestEntries.Make(1, Now + by, Now + by), Now); // the peer's clock is correct and the local clock is wrong
        store.InsertUnsigned(TestEntries.MakeUnsigned(2, Now, Now), Now);
        store.ApplyDeparture(Id(3), new PeerVersion(Now, Now), Now, Now);
        store.OnClockJump(by, Now + by);
        store.Publish();
        Assert.Equal(by > 0, store.State.GetSigned(Id(1), Now + by + 290_000) is not null); // otherwise it was stale on arrival
        Assert.NotNull(store.State.GetUnsigned(Id(2), Now + by + 290_000));
        Assert.Null(store.State.GetUnsigned(Id(2), Now + by + 300_001));
        Assert.True(store.State.Tombstones[Id(3)].IsUnexpired(Now + by + 290_000));
        Assert.Empty(store.TakeOverdue(Now + by + 10_000));
    }

    [Fact]
    public void Of_two_entries_with_one_version_the_stored_one_stays()
    {
        var store = Store();
        var first = TestEntries.Make(1, Now, Now);
        store.Upsert(first, Now);
        Assert.Equal(UpsertResult.Rejected, store.Upsert(TestEntries.Make(1, Now, Now, tags: ["x"]), Now));
        store.Publish();
        Assert.Equal(first, store.State.SignedEntries[Id(1)]);
    }

    [Fact]
    public void A_departed_run_does_not_come_back()
    {
        var store = Store();
        var old = TestEntries.Make(1, Now, Now);
        store.Upsert(old, Now);
        Assert.Equal(DepartureDecision.Removed, store.ApplyDeparture(Id(1), new PeerVersion(Now, Now + 5), Now + 5, Now + 5));
        Assert.Equal(UpsertResult.Departed, store.Upsert(old, Now + 6));
        Assert.Equal(UpsertResult.Departed, store.Upsert(TestEntries.Make(1, Now, Now + 7), Now + 7));
        Assert.Equal(1, store.RemovedSignedCount);
        // A newer run is accepted and clears the tombstone.
        Assert.Equal(UpsertResult.New, store.Upsert(TestEntries.Make(1, Now + 8, Now + 8), Now + 8));
        store.Publish();
        Assert.Empty(store.State.Tombstones);
        Assert.Equal(DepartureDecision.Ignored, store.ApplyDeparture(Id(1), new PeerVersion(Now, Now + 5), Now + 9, Now + 9));
    }

    [Fact]
    public void A_tombstone_expires_after_the_purge_interval()
    {
        var store = Store();
        Assert.Equal(DepartureDecision.TombstoneOnly, store.ApplyDeparture(Id(1), new PeerVersion(Now, Now), Now, Now));
        store.Publish();
        Assert.Equal(UpsertResult.Departed, store.Upsert(TestEntries.Make(1, Now, Now + 300_000), Now + 300_000));
        Assert.Equal(UpsertResult.New, store.Upsert(TestEntries.Make(1, Now, Now + 300_001), Now + 300_001));
        store.ApplyDeparture(Id(2), new PeerVersion(Now, Now + 300_001), Now + 300_001, Now + 300_001);
        store.Purge(Now + 700_000);
        store.Publish();
        Assert.Empty(store.State.Tombstones);
    }

    [Fact]
    public void A_later_tombstone_is_not_replaced_by_an_earlier_one()
    {
        var store = Store();
        store.ApplyDeparture(Id(1), new PeerVersion(Now + 50, Now + 50), Now, Now);
        store.ApplyDeparture(Id(1), new PeerVersion(Now, Now + 50), Now, Now);
        Assert.Equal(UpsertResult.Departed, store.Upsert(TestEntries.Make(1, Now + 50, Now + 60), Now + 60));
    }

    [Fact]
    public void Our_own_departure_is_dropped() =>
        Assert.Equal(DepartureDecision.Dropped, Store().ApplyDeparture(Self, new PeerVersion(Now, Now), Now, Now));

    [Fact]
    public void The_oldest_tombstone_is_evicted_above_10000()
    {
        var store = Store();
        for (var i = 0; i <= TombstoneTable.MaxCount; i++)
            store.ApplyDeparture(PeerId.FromRawUnchecked(UniqueId.FromInt32(i + 1).AsSpan()), new PeerVersion(Now, Now), Now + i, Now + i);
        store.Publish();
        Assert.Equal(TombstoneTable.MaxCount, store.State.Tombstones.Count);
        Assert.False(store.State.Tombstones.ContainsKey(PeerId.FromRawUnchecked(UniqueId.FromInt32(1).AsSpan())));
    }

    [Fact]
    public void A_full_catalog_keeps_recently_refreshed_peers()
    {
        var store = Store(maxEntries: 3);
        for (var i = 1; i <= 3; i++)
            store.Upsert(TestEntries.Make(i, Now, Now), Now);
        Assert.Equal(UpsertResult.Full, store.Upsert(TestEntries.Make(4, Now, Now + 60_000), Now + 60_000));
        store.Upsert(TestEntries.Make(1, Now, Now + 60_001), Now + 60_001);
        // 1 was refreshed, so the new peers evict 2 and 3.
        Assert.Equal(UpsertResult.New, store.Upsert(TestEntries.Make(4, Now, Now + 60_002), Now + 60_002));
        Assert.True(store.Contains(Id(1)) && !store.Contains(Id(2)) && store.Contains(Id(3)));
        Assert.Equal(UpsertResult.New, store.Upsert(TestEntries.Make(5, Now, Now + 60_003), Now + 60_003));
        Assert.False(store.Contains(Id(3)));
        Assert.Equal(UpsertResult.Full, store.Upsert(TestEntries.Make(6, Now, Now + 60_003), Now + 60_003));
        // Known peers are always updated.
        Assert.Equal(UpsertResult.Updated, store.Upsert(TestEntries.Make(4, Now, Now + 60_010), Now + 60_010));
    }

    [Fact]
    public void A_full_catalog_of_unsigned_entries_refuses_as_well()
    {
        var store = Store(maxEntries: 1);
        Assert.True(store.InsertUnsigned(TestEntries.MakeUnsigned(1, 1, 1), Now));
        Assert.False(store.InsertUnsigned(TestEntries.MakeUnsigned(2, 1, 1), Now + 60_000));
        Assert.True(store.InsertUnsigned(TestEntries.MakeUnsigned(2, 1, 1), Now + 60_001));
        Assert.False(store.Contains(Id(1)));
    }

    [Fact]
    public void Indexes_follow_the_entries()
    {
        var store = Store();
        store.Upsert(TestEntries.Make(1, Now, Now, streams: ["a", "b"]), Now);
        store.Upsert(TestEntries.Make(2, Now, Now, streams: ["b"]), Now);
        store.InsertUnsigned(TestEntries.MakeUnsigned(3, Now, Now, streams: ["c"]), Now);
        store.Publish();
        Assert.Equal([Id(1)], store.State.ProducersByStream["a"]);
        Assert.Equal([.. new[] { Id(1), Id(2) }.Order()], store.State.ProducersByStream["b"]);
        Assert.Equal([Id(3)], store.State.ProducersByStream["c"]);
        store.Upsert(TestEntries.Make(1, Now, Now + 1, streams: ["b", "c"]), Now + 1);
        store.RemoveUnsigned(Id(3));
        store.Publish();
        Assert.False(store.State.ProducersByStream.ContainsKey("a"));
        Assert.Equal([Id(1)], store.State.ProducersByStream["c"]);
        store.Purge(Now + 1_000_000);
        store.Publish();
        Assert.Empty(store.State.ProducersByStream);
    }

    [Fact]
    public void Peers_above_the_rtt_limit_are_hidden_and_not_counted()
    {
        var store = Store(Options with { MaxRtt = TimeSpan.FromMilliseconds(100) });
        for (var i = 1; i <= 3; i++)
            store.Upsert(TestEntries.Make(i, Now, Now), Now);
        store.RecordRttSample(Id(1), TimeSpan.FromMilliseconds(100)); // the limit itself passes
        store.RecordRttSample(Id(2), TimeSpan.FromMilliseconds(101));
        store.RecordRttSample(Id(9), TimeSpan.FromMilliseconds(1)); // an unknown peer
        store.Publish();
        var state = store.State;
        Assert.Equal(2, state.CountPeers(Now));
        Assert.True(state.IsWithinMaxRtt(Id(1)));
        Assert.False(state.IsWithinMaxRtt(Id(2)));
        Assert.True(state.IsWithinMaxRtt(Id(3)));
        Assert.NotNull(state.GetEntry(Id(2), Now)); // known, but too slow
        Assert.Equal(2, state.Rtts.Count);
        Assert.Equal(1, state.CountPeers(Now + 300_000) - 1);
        store.ApplyDeparture(Id(2), new PeerVersion(Now, Now), Now, Now);
        store.Publish();
        Assert.Equal(2, store.State.CountPeers(Now));
        Assert.Single(store.State.Rtts);
    }

    [Fact]
    public void Publishing_without_a_change_publishes_nothing()
    {
        var store = Store();
        store.Upsert(TestEntries.Make(1, Now, Now), Now);
        Assert.True(store.Publish());
        store.Changes.Clear();
        var state = store.State;
        Assert.Equal(UpsertResult.Rejected, store.Upsert(TestEntries.Make(1, Now, Now), Now));
        Assert.False(store.Publish());
        Assert.Same(state, store.State);
    }
}
