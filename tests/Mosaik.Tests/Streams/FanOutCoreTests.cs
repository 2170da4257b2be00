using System.Buffers.Binary;
using CsCheck;
using Mosaik.Networking.Frames;
using Mosaik.Streams;
using Mosaik.Streams.Protocol;

namespace Mosaik.Tests.Streams;

/// <summary>
/// Tests backpressure, stalls and lag policies in the fan-out core, without threads, links or a clock
/// (docs/protocol/streams.md#backpressure).
/// </summary>
public sealed class FanOutCoreTests
{
    private const long NoByteLimit = long.MaxValue;
    private static readonly TimeSpan Never = Timeout.InfiniteTimeSpan;
    private static readonly FramePool Frames = new();

    [Fact]
    public void Without_subscriptions_there_is_capacity_and_nothing_matches()
    {
        var core = new FanOutCore(1, NoByteLimit, LagPolicy.Disconnect, Never);
        Assert.True(core.HasCapacity);
        Assert.Equal(0, Publish(core, "x").Matched);
    }

    [Fact]
    public void A_buffer_of_one_has_no_capacity_until_its_message_is_written()
    {
        var core = new FanOutCore(1, NoByteLimit, LagPolicy.Disconnect, Never);
        var subscription = core.Add(new Owner());
        Publish(core, "a");
        Assert.False(core.HasCapacity);
        Assert.Equal("a", Take(core, subscription));
        Assert.False(core.HasCapacity); // taken, but not accepted by the transport
        core.OnBatchWritten(subscription, TimeSpan.Zero);
        Assert.True(core.HasCapacity);
    }

    [Fact]
    public void Backpressure_follows_the_fastest_subscription()
    {
        var core = new FanOutCore(2, NoByteLimit, LagPolicy.Disconnect, Never);
        var (fast, slow) = (core.Add(new Owner()), core.Add(new Owner()));
        for (var i = 0; i < 4; i++)
        {
            Assert.True(core.HasCapacity);
            Publish(core, $"{i}");
            Take(core, fast);
            core.OnBatchWritten(fast, TimeSpan.Zero);
        }

        Assert.Equal(4, slow.Count);
    }

    [Fact]
    public void A_selective_subscription_neither_lifts_backpressure_nor_is_dropped_in_a_stall()
    {
        var core = new FanOutCore(4, NoByteLimit, LagPolicy.Disconnect, TimeSpan.FromSeconds(5));
        var (everything, selective) = (new Owner(), new Owner());
        core.Add(selective, filterIndex: 0);
        core.Add(everything);
        for (var i = 0; i < 4; i++)
        {
            Assert.True(core.HasCapacity);
            Publish(core, $"{i}", false);
        }

        Assert.False(core.HasCapacity);
        core.OnSenderBlocked(TimeSpan.Zero);
        Check(core, TimeSpan.FromSeconds(5));
        Assert.Equal((true, false), (everything.Dropped, selective.Dropped));
        Assert.True(core.HasCapacity);
    }

    [Fact]
    public void Subscriptions_that_partition_a_stream_determine_backpressure_together()
    {
        var core = new FanOutCore(4, NoByteLimit, LagPolicy.Disconnect, Never);
        var workers = Enumerable.Range(0, 4).Select(filter => core.Add(new Owner(), filter)).ToArray();
        var slowOwner = new Owner();
        var slow = core.Add(slowOwner);
        for (var i = 0; !slowOwner.Dropped; i++)
        {
            Assert.True(core.HasCapacity);
            Publish(core, "x", [.. workers.Select((_, n) => n == i % 4)]);
            foreach (var backlog in i < 2000 ? [.. workers, slow] : workers)
            {
                Take(core, backlog);
                core.OnBatchWritten(backlog, TimeSpan.Zero);
            }
        }

        Assert.Equal(8, slow.Count);
    }

    [Fact]
    public void A_subscription_that_is_behind_by_twice_the_buffer_is_dropped_at_the_next_datum()
    {
        var core = new FanOutCore(2, NoByteLimit, LagPolicy.Disconnect, Never);
        var (fast, slowOwner) = (core.Add(new Owner()), new Owner());
        var slow = core.Add(slowOwner);
        for (var i = 0; i < 5; i++)
        {
            Assert.False(slowOwner.Dropped);
            Publish(core, $"{i}");
            Take(core, fast);
            core.OnBatchWritten(fast, TimeSpan.Zero);
        }

        Assert.True(slowOwner.Dropped);
        Assert.Equal(1, core.ActiveCount);
        Assert.Equal(4, core.Remove(slow));
        Assert.Equal(1, slow.DroppedCount);
    }

    [Fact]
    public void Where_lagging_subscriptions_are_kept_the_newest_datum_is_skipped_and_counted()
    {
        var core = new FanOutCore(1, NoByteLimit, LagPolicy.Skip, Never);
        var (fast, slow) = (core.Add(new Owner()), core.Add(new Owner()));
        foreach (var text in new[] { "a", "b", "c", "d" })
        {
            Assert.Equal(2, Publish(core, text).Matched); // a subscription that skips the message still counts as matched
            Take(core, fast);
            core.OnBatchWritten(fast, TimeSpan.Zero);
        }

        Assert.Equal(2, slow.DroppedCount);
        Assert.Equal("ab", Take(core, slow));
    }

    [Fact]
    public void The_byte_limit_counts_like_the_datum_limit()
    {
        var core = new FanOutCore(1000, 10, LagPolicy.Disconnect, Never);
        var owner = new Owner();
        core.Add(owner);
        Publish(core, "12345"); // 5 + 4 bytes
        Assert.True(core.HasCapacity);
        Publish(core, "12345");
        Assert.False(core.HasCapacity);
        Publish(core, "12345");
        Assert.False(owner.Dropped);
        Publish(core, "12345");
        Assert.True(owner.Dropped);
    }

    [Fact]
    public void One_pending_message_of_any_size_is_not_lag()
    {
        var core = new FanOutCore(1000, 10, LagPolicy.Disconnect, Never);
        var (fast, slowOwner) = (core.Add(new Owner()), new Owner());
        var slow = core.Add(slowOwner);
        var large = new string('x', 100);
        for (var i = 0; i < 2; i++)
        {
            Publish(core, large);
            Assert.False(core.HasCapacity);
            Take(core, fast);
            core.OnBatchWritten(fast, TimeSpan.Zero);
            Assert.True(core.HasCapacity);
        }

        Assert.False(slowOwner.Dropped);
        Assert.Equal(2, slow.Count);
        Publish(core, large);
        Assert.True(slowOwner.Dropped);
    }

    [Fact]
    public void A_stall_drops_all_subscriptions_after_the_timeout()
    {
        var core = new FanOutCore(1, NoByteLimit, LagPolicy.Disconnect, TimeSpan.FromSeconds(5));
        var owner = new Owner();
        core.Add(owner);
        Publish(core, "a");
        core.OnSenderBlocked(TimeSpan.FromSeconds(1));
        Assert.Equal(TimeSpan.FromSeconds(6), core.StallDeadline);
        Check(core, TimeSpan.FromSeconds(5.9));
        Assert.False(owner.Dropped);
        Check(core, TimeSpan.FromSeconds(6));
        Assert.True(owner.Dropped);
        Assert.True(core.HasCapacity);
    }

    [Fact]
    public void A_new_subscription_gets_messages_that_stalled_ones_skip()
    {
        var core = new FanOutCore(1, NoByteLimit, LagPolicy.Skip, TimeSpan.FromSeconds(5));
        var stalled = core.Add(new Owner());
        Publish(core, "a");
        core.OnSenderBlocked(TimeSpan.Zero);
        Check(core, TimeSpan.FromSeconds(5));
        var newcomer = core.Add(new Owner());
        Publish(core, "b");
        Assert.Equal("b", Take(core, newcomer));
        Assert.Equal((1, 1), (stalled.Count, stalled.DroppedCount));
    }

    [Fact]
    public void The_maximum_stall_timeout_never_expires()
    {
        var core = new FanOutCore(1, NoByteLimit, LagPolicy.Disconnect, TimeSpan.MaxValue);
        core.Add(new Owner());
        Publish(core, "a");
        core.OnSenderBlocked(TimeSpan.FromSeconds(1));
        Assert.False(core.HasCapacity);
        Assert.Null(core.StallDeadline);
    }

    [Fact]
    public void A_completed_write_stops_the_stall_timer()
    {
        var core = new FanOutCore(1, NoByteLimit, LagPolicy.Disconnect, TimeSpan.FromSeconds(5));
        var subscription = core.Add(new Owner());
        Publish(core, "a");
        core.OnSenderBlocked(TimeSpan.FromSeconds(1));
        Take(core, subscription);
        core.OnBatchWritten(subscription, TimeSpan.Zero);
        Assert.Null(core.StallDeadline);
    }

    [Theory]
    [InlineData(LagPolicy.Disconnect), InlineData(LagPolicy.Skip), InlineData(LagPolicy.SlowProducer)]
    public void Consumer_progress_extends_the_stall_deadline_without_a_write(LagPolicy policy)
    {
        var core = new FanOutCore(1, NoByteLimit, policy, TimeSpan.FromSeconds(5));
        var owner = new Owner();
        var subscription = core.Add(owner);
        Publish(core, "a");
        core.OnSenderBlocked(TimeSpan.FromSeconds(1));
        core.OnConsumerProgress(subscription, TimeSpan.FromSeconds(4));
        Assert.Equal(TimeSpan.FromSeconds(9), core.StallDeadline);
        Check(core, TimeSpan.FromSeconds(8.9));
        Assert.False(owner.Dropped || core.HasCapacity);
        Check(core, TimeSpan.FromSeconds(9));
        Assert.True(core.HasCapacity);
    }

    [Fact]
    public void With_Skip_a_stall_unblocks_senders()
    {
        var core = new FanOutCore(1, NoByteLimit, LagPolicy.Skip, TimeSpan.FromSeconds(5));
        var subscription = core.Add(new Owner());
        Publish(core, "a");
        core.OnSenderBlocked(TimeSpan.Zero);
        Check(core, TimeSpan.FromSeconds(5));
        Assert.True(core.HasCapacity);
        Publish(core, "b");
        Assert.Equal(1, subscription.DroppedCount);
        Assert.Equal("a", Take(core, subscription));
        core.OnBatchWritten(subscription, TimeSpan.Zero);
        Publish(core, "c");
        Assert.Equal("c", Take(core, subscription));
    }

    [Fact]
    public void A_selective_subscription_does_not_clear_the_stall_of_others()
    {
        var core = new FanOutCore(1, NoByteLimit, LagPolicy.Skip, TimeSpan.FromSeconds(5));
        var (selective, stalled) = (core.Add(new Owner(), filterIndex: 0), core.Add(new Owner()));
        Publish(core, "a", true);
        Take(core, selective);
        core.OnBatchWritten(selective, TimeSpan.Zero);
        core.OnSenderBlocked(TimeSpan.Zero);
        Check(core, TimeSpan.FromSeconds(5));
        Publish(core, "b", true);
        Assert.Equal("b", Take(core, selective));
        core.OnBatchWritten(selective, TimeSpan.FromSeconds(5));
        Assert.True(core.HasCapacity);
        Assert.Equal("a", Take(core, stalled));
        core.OnBatchWritten(stalled, TimeSpan.FromSeconds(6));
        Publish(core, "c", false);
        Assert.False(core.HasCapacity);
    }

    [Fact]
    public void With_SlowProducer_backpressure_follows_the_slowest_subscription()
    {
        var core = new FanOutCore(2, NoByteLimit, LagPolicy.SlowProducer, Never);
        var (fast, slow) = (core.Add(new Owner()), core.Add(new Owner()));
        for (var i = 0; i < 2; i++)
        {
            Assert.True(core.HasCapacity);
            Publish(core, $"{i}");
            Take(core, fast);
            core.OnBatchWritten(fast, TimeSpan.Zero);
        }

        Assert.False(core.HasCapacity);
        Assert.Equal("01", Take(core, slow));
        core.OnBatchWritten(slow, TimeSpan.Zero);
        Assert.True(core.HasCapacity);
    }

    [Fact]
    public void With_SlowProducer_only_stalled_subscriptions_are_dropped()
    {
        var core = new FanOutCore(1, NoByteLimit, LagPolicy.SlowProducer, TimeSpan.FromSeconds(5));
        var (dead, slow, fast) = (new Owner(), new Owner(), new Owner());
        core.Add(dead);
        var slowBacklog = core.Add(slow);
        var fastBacklog = core.Add(fast);
        Publish(core, "a");
        core.OnSenderBlocked(TimeSpan.Zero);
        Take(core, fastBacklog);
        core.OnBatchWritten(fastBacklog, TimeSpan.FromSeconds(1));
        Take(core, slowBacklog);
        core.OnBatchWritten(slowBacklog, TimeSpan.FromSeconds(4));
        Assert.Equal(TimeSpan.FromSeconds(5), core.StallDeadline);
        Check(core, TimeSpan.FromSeconds(5));
        Assert.True(dead.Dropped);
        Assert.False(slow.Dropped || fast.Dropped);
        Assert.True(core.HasCapacity);
        Assert.Null(core.StallDeadline);
    }

    [Fact]
    public void An_idle_writer_is_woken_once()
    {
        var core = new FanOutCore(8, NoByteLimit, LagPolicy.Disconnect, Never);
        var owner = new Owner();
        var subscription = core.Add(owner);
        Assert.Equal("", Take(core, subscription));
        Publish(core, "a");
        Publish(core, "b");
        Assert.Equal(1, owner.Wakes);
    }

    [Fact]
    public void Batches_keep_within_their_bytes_but_take_at_least_one()
    {
        var core = new FanOutCore(8, NoByteLimit, LagPolicy.Disconnect, Never);
        var subscription = core.Add(new Owner());
        foreach (var text in new[] { "aaaaaaaa", "b", "c" })
            Publish(core, text);
        Assert.Equal("aaaaaaaa", Take(core, subscription, maxBytes: 5));
        Assert.Equal("bc", Take(core, subscription, maxBytes: 10));
    }

    [Fact]
    public void Every_subscription_gets_what_was_published_in_order_or_knows_how_much_it_missed()
    {
        // A random schedule of publishes, takes and hand-overs; each subscription is compared with a plain list.
        var steps = Gen.Select(Gen.Int[0, 3], Gen.Int[0, 2]).Array[0, 200];
        steps.ForAll(script =>
        {
            var core = new FanOutCore(3, NoByteLimit, LagPolicy.Skip, Never);
            var subscriptions = Enumerable.Range(0, 3).Select(_ => core.Add(new Owner())).ToArray();
            var received = subscriptions.Select(_ => "").ToArray();
            var published = 0;
            foreach (var (step, who) in script)
            {
                if (step < 2)
                {
                    Publish(core, ((char)('A' + published++ % 26)).ToString());
                }
                else
                {
                    received[who] += Take(core, subscriptions[who]);
                    core.OnBatchWritten(subscriptions[who], TimeSpan.Zero);
                }
            }

            for (var i = 0; i < subscriptions.Length; i++)
            {
                received[i] += Take(core, subscriptions[i]);
                if (received[i].Length + subscriptions[i].DroppedCount != published)
                    return false;
                var all = string.Concat(Enumerable.Range(0, published).Select(n => (char)('A' + n % 26)));
                if (subscriptions[i].DroppedCount == 0 && received[i] != all)
                    return false;
            }

            return true;
        });
    }

    [Fact]
    public void A_new_subscription_adds_capacity_and_stops_the_stall_timer()
    {
        var core = new FanOutCore(1, NoByteLimit, LagPolicy.Disconnect, TimeSpan.FromSeconds(5));
        core.Add(new Owner());
        Publish(core, "a");
        core.OnSenderBlocked(TimeSpan.Zero);
        var newcomer = new Owner();
        core.Add(newcomer);
        Assert.True(core.HasCapacity);
        Assert.Null(core.StallDeadline);
        Check(core, TimeSpan.FromSeconds(6));
        Assert.False(newcomer.Dropped);
    }

    [Theory]
    [InlineData(LagPolicy.Disconnect), InlineData(LagPolicy.Skip), InlineData(LagPolicy.SlowProducer)]
    public void No_backlog_ever_exceeds_twice_the_buffer_in_datums_or_bytes(LagPolicy policy)
    {
        // The sender respects HasCapacity, and subscriptions are drained at random.
        Gen.Select(Gen.Int[0, 9], Gen.Int[0, 2], Gen.Int[1, 30]).Array[0, 300].ForAll(script =>
        {
            const int BufferSize = 3;
            const int MaxBytes = 60;
            var core = new FanOutCore(BufferSize, MaxBytes, policy, Never);
            var subscriptions = Enumerable.Range(0, 3).Select(_ => core.Add(new Owner())).ToArray();
            foreach (var (step, who, size) in script)
            {
                if (step < 6)
                {
                    if (core.HasCapacity)
                        Publish(core, new string('x', size));
                }
                else
                {
                    Take(core, subscriptions[who]);
                    core.OnBatchWritten(subscriptions[who], TimeSpan.Zero);
                }

                if (subscriptions.Any(s => s.Count > 2 * BufferSize || s.Bytes > 2 * MaxBytes + 30 + SharedFrame.HeaderLength))
                    return false;
            }

            return true;
        });
    }

    private static (int Matched, PublishEffects Effects) Publish(FanOutCore core, string text, params bool[] matches)
    {
        var frame = Frames.Rent();
        foreach (var c in text)
        {
            frame.GetSpan(1)[0] = (byte)c;
            frame.Advance(1);
        }

        frame.Seal();
        PublishEffects effects = default;
        var matched = core.Publish(frame, matches, ref effects);
        effects.Apply();
        frame.Release();
        return (matched, effects);
    }

    private static string Take(FanOutCore _, Backlog backlog, int maxBytes = int.MaxValue)
    {
        var text = "";
        var count = backlog.TakeBatch(maxBytes);
        for (var rest = backlog.Batch.Join().Span; count > 0; count--)
        {
            var length = BinaryPrimitives.ReadInt32BigEndian(rest);
            text += System.Text.Encoding.ASCII.GetString(rest.Slice(SharedFrame.HeaderLength, length));
            rest = rest[(SharedFrame.HeaderLength + length)..];
        }

        backlog.Batch.Release();
        return text;
    }

    private static void Check(FanOutCore core, TimeSpan now)
    {
        PublishEffects effects = default;
        core.OnStallCheck(now, ref effects);
        effects.Apply();
    }

    private sealed class Owner : IBacklogOwner
    {
        public int Wakes { get; private set; }

        public bool Dropped { get; private set; }

        public void Wake() => Wakes++;

        public void WriteInline() => Assert.Fail("no sender stands in");

        public void DisconnectLagging() => Dropped = true;
    }
}
