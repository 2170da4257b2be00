using System.Buffers;
using Mosaik.Caching.Protocol;
using Mosaik.Primitives;
using Mosaik.Testing;

namespace Mosaik.Tests.Caching;

/// <summary>Unit tests of the cache protocol's core.</summary>
public sealed class CacheCoreTests
{
    private static readonly CacheSettings Tiny = CoreNet.Defaults with { MaxBytes = 4 * (CacheEntry.OverheadBytes + 8) };

    [Fact]
    public void The_least_read_entries_are_evicted()
    {
        var net = new CoreNet(Tiny).With(1);
        net.Write(0, 0, 0);
        for (var key = 1; key < 20; key++)
        {
            net[0].Table.Find(CoreNet.Key(0))!.RecordRead(net.Now); // reading protects it from eviction
            net.Write(0, key, key);
        }

        Assert.Equal([0, 17, 18, 19], Enumerable.Range(0, 20).Where(key => net.Peek(0, key) is not null));
        Assert.Equal(16, net[0].Table.EvictionCount);
    }

    [Fact]
    public void Expired_entries_free_their_memory()
    {
        var net = new CoreNet(CoreNet.Defaults).With(2);
        net.Write(0, 1, 1, new Expiry(TimeSpan.FromSeconds(1)));
        net.Write(0, 2, null);
        net.Run(11);
        Assert.Equal((0, 0), (net[0].Table.Bytes, net[1].Table.Bytes));
    }

    [Fact]
    public void A_delayed_write_expires_at_its_original_time()
    {
        var net = new CoreNet(CoreNet.Defaults).With(2);
        net.Delays = static (_, _) => [700];
        net.Write(0, 1, 1, new Expiry(TimeSpan.FromSeconds(1)));
        net.Run(0.9);
        Assert.Equal(1, net.Peek(1, 1));
        net.Run(0.11);
        Assert.Null(net.Peek(1, 1));
    }

    [Theory]
    [InlineData(0, 1), InlineData(1, 0)]
    public void The_last_write_wins_between_previously_connected_nodes_despite_clock_skew(int first, int second)
    {
        var net = new CoreNet(CoreNet.Defaults);
        net.Start(0, TimeSpan.FromDays(400));
        net.Start(1);
        net.Run(4);
        net.Delays = static (_, _) => [];
        net.Run(20);
        net.Write(first, 1, 1);
        net.Run(0.01);
        net.Write(second, 1, 2, new Expiry(TimeSpan.FromMinutes(1)));
        net.Delays = static (_, _) => [1];
        net.Run(3);
        Assert.Equal((2, 2), (net.Peek(0, 1), net.Peek(1, 1)));
    }

    [Fact]
    public void An_evicted_tombstone_is_not_undone_by_a_node_that_missed_the_removal()
    {
        var net = new CoreNet(Tiny).With(3);
        net.Write(0, 1, 1);
        net.Run(0.1);
        net.Delays = static (from, to) => (from, to) == (0, 2) ? [] : [1];
        net.Write(0, 1, null);
        for (var key = 2; key < 8; key++)
            net.Write(0, key, key);
        net.Run(0.1);
        Assert.Null(net[1].Table.Find(CoreNet.Key(1)));

        var lookup = net.LookUp(1, 1);
        net.Run(0.1);
        Assert.Equal((1, LookupState.Missing), (net.Peek(2, 1), lookup.State));
    }

    [Fact]
    public void Missed_writes_are_resent_and_nothing_is_invalidated()
    {
        var net = new CoreNet(CoreNet.Defaults).With(2);
        net.Write(0, 1, 1);
        net.Write(0, 2, 2);
        net.Run(0.1);
        net.Delays = static (_, _) => [];
        net.Write(0, 1, null);
        net.Write(1, 3, 3);
        net.Run(600);
        net.Delays = static (_, _) => [1];
        net.Run(1.1);
        Assert.Equal((null, 2, 3, 0), (net.Peek(1, 1), net.Peek(1, 2), net.Peek(0, 3), net.Invalidated));
    }

    [Theory]
    [InlineData(11, false)]
    [InlineData(30, true)]
    public void A_link_that_returns_in_one_direction_first_costs_entries_only_if_the_other_stays_down(int seconds, bool losesEntries)
    {
        var net = new CoreNet(CoreNet.Defaults).With(2);
        net.Write(0, 1, 1);
        net.Write(0, 2, 2);
        net.Run(0.1);
        net.Delays = static (_, _) => [];
        net.Write(0, 1, null);
        net.Run(40);
        net.Delays = static (from, _) => from == 0 ? [1] : [];
        net.Run(seconds);
        Assert.Equal(losesEntries ? null : 2, net.Peek(1, 2));
        net.Delays = static (_, _) => [1];
        net.Run(10);
        Assert.Equal((null, 2, losesEntries), (net.Peek(1, 1), net.Peek(0, 2), net.Invalidated > 0));
    }

    [Fact]
    public void Nodes_that_miss_the_same_write_copy_from_the_node_that_has_it()
    {
        var net = new CoreNet(CoreNet.Defaults).With(4);
        net.Write(0, 1, 1);
        net.Write(0, 2, 2);
        net.Run(0.1);
        net.Delays = static (from, to) => from == 3 && to != 2 ? [] : [1];
        net.Write(3, 1, null);
        net.Cores.Remove(3);
        net.Run(15);
        Assert.True(net.Invalidated > 0);
        Assert.All(net.Cores.Keys, slot => Assert.Equal((null, 2), (net.Peek(slot, 1), net.Peek(slot, 2))));
    }

    [Fact]
    public void Links_that_return_one_by_one_after_a_partition_cost_no_entry()
    {
        var net = new CoreNet(CoreNet.Defaults).With(3);
        net.Write(0, 1, 1);
        net.Write(0, 2, 2);
        net.Run(0.1);
        net.Delays = static (from, to) => from == 2 || to == 2 ? [] : [1];
        net.Write(0, 1, null);
        net.Run(40);
        net.Delays = static (from, to) => from + to == 2 ? [] : [1];
        net.Run(11);
        net.Delays = static (_, _) => [1];
        net.Run(2);
        Assert.Equal((null, 2, 0), (net.Peek(2, 1), net.Peek(2, 2), net.Invalidated));
    }

    [Fact]
    public void A_write_that_cannot_be_resent_gradually_invalidates_all_older_entries()
    {
        var net = new CoreNet(CoreNet.Defaults).With(3);
        for (var key = 0; key < 1000; key++)
            net.Write(0, key, key);
        net.Run(0.1);

        // Node 1 reports the write's existence to node 2. Then both nodes that have the write crash.
        net.Delays = static (from, to) => (from, to) == (0, 2) ? [] : [1];
        net.Write(0, 7, null);
        net.Run(1.1);
        net.Cores.Remove(0);
        net.Cores.Remove(1);
        net.Write(2, 1000, 1000);
        while (net.Invalidated == 0 && net.Now < TimeSpan.FromSeconds(20))
            net.Run(0.01);
        for (var left = 800; left >= 0; left -= 200)
        {
            net.Run(1);
            Assert.InRange(Enumerable.Range(0, 1000).Count(key => net.Peek(2, key) is not null), left - 20, left == 0 ? 0 : left + 20);
        }

        Assert.Equal(1000, net.Peek(2, 1000));
    }

    [Fact]
    public void A_missed_removal_is_not_undone_by_a_lookup_response_or_a_value_factory()
    {
        var net = new CoreNet(CoreNet.Defaults with { MaxLoggedWrites = 1, InvalidationSpread = TimeSpan.Zero }).With(3);
        net.Write(0, 1, 1);
        var making = net.LookUp(1, 2, hasFactory: true);
        net.Run(0.1);
        Assert.Equal(LookupState.Computing, making.State);

        net.Delays = static (from, _) => from == 0 ? [] : [1];
        net.Write(0, 1, null);
        net.Write(0, 2, null);
        net.Delays = static (from, to) => (from, to) == (0, 2) ? [] : [1];
        net.Write(0, 3, 3);
        net.Run(0.3);
        var lookup = net.LookUp(1, 1);
        net.Run(0.1);
        Assert.Equal((1, LookupState.Missing, LookupState.Superseded), (net.Peek(2, 1), lookup.State, making.State));
    }

    [Fact]
    public void A_node_that_must_invalidate_its_entries_copies_them_from_another_node()
    {
        var net = new CoreNet(CoreNet.Defaults with { TargetMessageBytes = 256 }).With(3);
        for (var key = 0; key < 100; key++)
            net.Write(0, key, key);
        net.Run(0.1);
        net.Delays = static (from, to) => (from, to) == (0, 2) ? [] : [1];
        net.Write(0, 7, null);
        net.Cores.Remove(0);
        net.Run(15);
        Assert.Equal(100, net.Invalidated);
        Assert.Equal([7], Enumerable.Range(0, 100).Where(key => net.Peek(2, key) is null));
    }

    [Fact]
    public void A_read_elsewhere_does_not_bring_back_what_was_removed()
    {
        var net = new CoreNet(CoreNet.Defaults).With(2);
        net.Write(0, 1, 1, CoreNet.Forever with { SlidingExpiration = TimeSpan.FromSeconds(4) });
        net.Run(2);
        net.Write(0, 1, null);
        net.Run(0.0005);
        var entry = net[1].Table.Find(CoreNet.Key(1))!; // the removal is on its way
        Assert.True(entry.RecordRead(net.Now));
        net[1].QueueRenewal(entry, net.Now);
        net.Flush(1);
        net.Run(0.1);
        Assert.Equal((null, null), (net.Peek(0, 1), net.Peek(1, 1)));
    }

    [Fact]
    public void Stopped_writers_are_pruned_and_cause_no_invalidation_on_joining_nodes()
    {
        var net = new CoreNet(CoreNet.Defaults).With(2);
        net.Write(1, 1, 1);
        net.Run(0.1);
        net.Cores.Remove(1);
        net.Run(2.1 * 3600);
        var told = 0;
        net.Received = (_, message) => told = Math.Max(told, message.WriterStatuses.Count);
        net.Start(2);
        net.Run(10);
        Assert.Equal((1, 1, 0), (told, net.Peek(2, 1), net.Invalidated));
    }

    [Fact]
    public void A_write_that_a_silent_member_has_not_acknowledged_is_unconfirmed_until_that_member_has_left()
    {
        var net = new CoreNet(CoreNet.Defaults).With(2);
        var first = net[0].Write(CoreNet.Key(1), null, default, net.Now, isAwaited: true);
        net.Run(0.3);
        net.Delays = static (_, _) => [];
        var second = net[0].Write(CoreNet.Key(1), null, default, net.Now, isAwaited: true);
        net.Run(2);
        Assert.Equal((second, false, true), (net[0].AckedWriteCount, net[0].FindPeerWithoutAck(first) is not null, net[0].FindPeerWithoutAck(second) is not null));
        net[0].Disconnect(static _ => true, hasLeft: true, net.Now);
        Assert.Null(net[0].FindPeerWithoutAck(second));
    }

    [Fact]
    public void Fuzzed_messages_do_not_crash_the_core()
    {
        var (random, samples) = (new SimulationRandom(1), new List<byte[]>());
        var net = new CoreNet(CoreNet.Defaults with { ChunkBytes = 1 }).With(1);
        net.Received = (_, message) =>
        {
            var bytes = new ArrayBufferWriter<byte>();
            CacheWire.Encode(message, bytes);
            samples.Add(bytes.WrittenSpan.ToArray());
        };
        net.Write(0, 1, 1, new Expiry(TimeSpan.FromHours(1), TimeSpan.FromMinutes(1)));
        net.Start(1);
        net.LookUp(1, 1, hasFactory: true);
        net.Run(3.1);
        net.Write(1, 2, null);
        net.Write(1, 3, 1_000_000);
        net.Run(0.1);
        net[1].RemoveByPrefix([1], net.Now);
        net.Run(0.3);
        var chunks = new ChunkAssembler(1, 1024);

        var (core, taken, node) = (net[0], 0, SecretKey.FromText("stranger").PeerId);
        for (var i = 0; i < 100_000; i++)
        {
            var bytes = samples[random.NextBelow(samples.Count)].ToArray();
            for (var changes = 1 + random.NextBelow(3); changes > 0; changes--)
                bytes[random.NextBelow(bytes.Length)] = (byte)random.NextBelow(256);
            if (!CacheWire.TryDecode(bytes, CoreNet.Values, out var message, out _))
                continue;
            var now = net.Now + TimeSpan.FromMilliseconds(i);
            if (++taken % 50 == 0)
                core = new CacheCore(1, CoreNet.Defaults, 0);
            message.AssembledRecord = chunks.Add(node, message);
            core.Receive(node, message, now);
            core.OnTick(now);
            core.Write(CoreNet.Key(1), CoreNet.Value(1), CoreNet.Forever, now);
            while (core.BuildNextMessage(now) is not null)
                Assert.True(core.Table.Bytes > 0);
        }

        Assert.InRange(taken, 1000, 99_000);
    }
}
