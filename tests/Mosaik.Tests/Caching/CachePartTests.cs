using Mosaik.Caching.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Tests.Caching;

/// <summary>The limits of a cache's core, and cases that a full network rarely reaches.</summary>
public sealed class CachePartTests
{
    private const ulong Self = 5, Other = 2;

    private static readonly CacheSettings Defaults = CoreNet.Defaults;
    private static readonly PeerId Node = SecretKey.FromText("other").PeerId;

    private readonly RemoteWriterSet _writers = new(Self);

    [Theory, InlineData(true), InlineData(false)]
    public void A_running_value_factory_has_priority_over_an_earlier_claim(bool isMaking)
    {
        var lookups = new LookupSet(Self, Defaults, _writers, new CacheClock(1000)) { AreKnownPeersConnected = isMaking };
        lookups.Start(CoreNet.Key(1), hasFactory: true, 0, default);
        Assert.Equal(isMaking, lookups.HasPriority(CoreNet.Key(1), claim: 1, Other));
    }

    [Fact]
    public void A_lookup_beyond_the_pending_limit_completes_immediately()
    {
        var lookups = new LookupSet(Self, Defaults, _writers, new CacheClock(1000));
        for (var key = 0; key <= CacheSettings.MaxPendingCount; key++)
            lookups.Start(CoreNet.Key(key), hasFactory: false, 0, default);
        Assert.Equal(CoreNet.Key(CacheSettings.MaxPendingCount), Assert.Single(lookups.CompletedLookups).Key);
    }

    [Fact]
    public void A_refill_accepts_only_the_next_page_of_an_up_to_date_source_and_restarts_on_silence()
    {
        var (refill, source) = (new Refill(Defaults, _writers, new CacheTable(1024, static _ => { })), _writers.Add(Other));
        (source.Node, source.LastReceivedTick, source.IsReceivingOurMessages, source.ValidValueCount) = (Node, 0, true, 10);
        refill.Schedule();
        refill.StartIfNeeded(0);
        Assert.Equal((false, false, true), (Accepts(0, isVouchedFor: false), Accepts(1, isVouchedFor: true), Accepts(0, isVouchedFor: true)));

        refill.StartIfNeeded(Defaults.SilenceTimeoutTicks);
        Assert.Equal(1, refill.PendingRequest?.Number);
        refill.StartIfNeeded(Defaults.SilenceTimeoutTicks + 1);
        Assert.Equal(0, refill.PendingRequest?.Number);

        bool Accepts(long page, bool isVouchedFor) => refill.TryAcceptPage(source, new CachePage(Self, page, IsLast: false, []), isVouchedFor, 0);
    }

    [Fact]
    public void At_most_sixteen_refills_are_served_at_a_time()
    {
        var (table, served) = (new CacheTable(Defaults.MaxBytes, _writers.OnWriteDropped), 0);
        var copies = new RefillServer(Defaults, table, new ChunkSender(Defaults, table, _writers));
        for (var node = 0UL; node < 20; node++)
            copies.OnRequest(_writers.Add(node), 0, 0);
        while (copies.NextRecipient is { } to && copies.BuildRequestedPage(to, default) is not null)
            served++;
        Assert.Equal(16, served);
    }

    [Fact]
    public void The_writer_that_has_been_silent_longest_is_evicted()
    {
        for (var id = 0; id <= RemoteWriterSet.MaxWriters; id++)
            _writers.Add(100 + (ulong)id).LastReceivedTick = id == 7 ? 0 : 1;
        Assert.Equal((RemoteWriterSet.MaxWriters, null), (_writers.All.Count, _writers.Find(107)));
    }

    [Fact]
    public void Long_keys_beyond_four_mebibytes_become_digests()
    {
        var (log, key) = (new WriteLog(1000), new byte[CacheSettings.MaxKeyBytes]);
        for (var number = 1; number <= 300; number++)
            log.Append(key, new CacheVersion(number, Self, number), number);
        var digests = 0;
        for (; log.NextKeyMatch == KeyMatch.Digest; digests++)
            Assert.Equal(CacheInvalidation.ComputeDigest(key), log.TakeNextToSend().Key);
        Assert.Equal((0, 300 - 256), (log.DiscardedWatermark.Sequence, digests));
    }

    [Fact]
    public void Awaited_writes_are_kept_until_they_are_acknowledged()
    {
        var (log, key) = (new WriteLog(10), new byte[CacheSettings.MaxKeyBytes]);
        for (var number = 1; number <= 300; number++)
            log.Append(key, new CacheVersion(number, Self, number), number, isAwaited: true);
        Assert.Equal((0, KeyMatch.Exact), (log.DiscardedWatermark.Sequence, log.NextKeyMatch));
        log.StopAwaitingUpTo(300);
        log.Trim();
        Assert.Equal(290, log.DiscardedWatermark.Sequence);
    }

    [Theory, InlineData(1, false), InlineData(2, true)]
    public void A_read_elsewhere_prolongs_only_the_value_that_was_read(long number, bool lives)
    {
        var (core, key, second) = (new CacheCore(Self, Defaults, 1000), CoreNet.Key(1), TimeSpan.FromSeconds(1));
        core.Write(key, CoreNet.Value(1), CoreNet.Forever with { SlidingExpiration = 4 * second }, default);
        var first = core.Table.Find(key)!.Version; // it was written
        core.Write(key, CoreNet.Value(2), CoreNet.Forever with { SlidingExpiration = 4 * second }, default);
        var entry = core.Table.Find(key)!; // likewise
        var renewal = new CacheRenewal(key, number == 1 ? first : entry.Version);
        core.Receive(Node, new CacheMessage { SenderId = Other, Timestamp = 1000 + (3 * second).Ticks, Renewals = { renewal } }, 3 * second);
        Assert.Equal(lives, entry.IsLiveAt(5 * second));
    }

    [Theory, InlineData(0, true), InlineData(1, false)]
    public void A_value_too_large_for_this_node_only_removes_the_old_value(int excess, bool isKept)
    {
        var (core, key) = (new CacheCore(Self, Defaults, 1000), CoreNet.Key(1));
        core.Write(key, CoreNet.Value(1), CoreNet.Forever, default);
        var record = new CacheRecord(key, new CacheVersion(2000, Other, 1), new byte[Defaults.MaxEntryBytes - key.Length + excess], CacheSettings.InfiniteLifetime);
        core.Receive(Node, new CacheMessage { SenderId = Other, Timestamp = 2000, WatermarkAfterWrites = new WriteWatermark(1, 2000), Writes = { record } }, default);
        Assert.Same(isKept ? record.Value : null, core.Table.Find(key)?.Value);
    }

    [Fact]
    public void Pending_remote_lookups_are_limited_to_sixteen_mebibytes()
    {
        var (core, message, answers) = (new CacheCore(Self, Defaults, 1000), new CacheMessage { SenderId = Other, Timestamp = 1000 }, 0);
        var key = new byte[CacheSettings.MaxKeyBytes];
        message.LookupRequests.AddRange(Enumerable.Range(1, 1100).Select(id => new LookupRequest(id, key, 0)));
        core.Receive(Node, message, default);
        while (core.BuildNextMessage(default) is { } said)
            answers += said.LookupResponses.Count;
        Assert.Equal(1024, answers);
    }
}
