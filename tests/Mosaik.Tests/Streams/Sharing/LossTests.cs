using Mosaik.Streams;
using Mosaik.Streams.Protocol.Sharing;
using static Mosaik.Tests.Streams.Sharing.SharingWorld;

namespace Mosaik.Tests.Streams.Sharing;

/// <summary>A shared subscription applies backpressure, and reports each message that it gives up.</summary>
public sealed class LossTests : IDisposable
{
    private readonly SharingWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(LagPolicy.Disconnect), InlineData(LagPolicy.SlowProducer)]
    public void A_slow_member_keeps_its_keys_and_no_fast_consumer_releases_the_writer(LagPolicy policy) => _world.Run(async () =>
    {
        await _world.ProduceAsync(new() { BufferSize = 10, Lagging = policy });
        await _world.JoinAsync();
        var slow = await _world.JoinAsync(work: (r, _) => _world.DelayAsync(r.Number < 100 ? 7 : 0));
        var filter = Criteria.Default.WhereAtLeast((Reading r) => r.Number, 0);
        await slow.Node.Streams.Consume(Readings, new ConsumerOptions<Reading> { Criteria = filter }).When.Subscribed();
        var writes = _world.WriteAndFlushAsync(500);
        await _world.DelayAsync(15);

        var name = $"member {slow.Node.Local.Id:N} of the shared subscription alerts";
        Assert.Contains(name, _world.Producer.WaitReason, StringComparison.Ordinal);
        Assert.Contains(name, _world.SingleLine(3402), StringComparison.Ordinal);
        Assert.Equal(SendResult.Full, _world.Producer.TrySend(new Reading(0, 0)));
        var state = Assert.Single(_world.Gateway.Streams.GetSharedSubscriptions());
        Assert.Equal(name, state.Blocker);
        Assert.InRange(state.OldestAge.TotalSeconds, 14, 15);
        await writes;
        _world.AssertAllInOrder(allowsRepeats: false);
    });

    [Fact]
    public void With_the_policy_Skip_a_lagging_member_misses_messages() => _world.Run(async () =>
    {
        await _world.ProduceAsync(new() { BufferSize = 10, Lagging = LagPolicy.Skip });
        var fast = await _world.JoinAsync();
        await _world.JoinAsync(work: (_, _) => _world.DelayAsync(1));
        var startedAt = _world.Now;
        await _world.WriteAsync(600);
        Assert.True(_world.Now - startedAt < TimeSpan.FromSeconds(1));
        await _world.Producer.FlushAsync();
        Assert.Equal(20, _world.Handled.Count(h => h.Member != fast));
        Assert.Equal(600, _world.Handled.Count + _world.Sink.Reader.Count);
    });

    [Fact]
    public void A_throwing_handler_is_retried_in_place_and_then_skipped() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        List<DatumLoss> losses = [];
        List<int> attempts = [];
        await _world.JoinAsync(Keyed with { MaxAttempts = 5, Consumer = new() { OnLoss = losses.Add } }, (reading, _) =>
        {
            attempts.Add(reading.Number);
            return reading.Number == 1 || attempts.Count < 3 ? throw new InvalidOperationException("broken") : Task.CompletedTask;
        });
        for (var i = 0; i < 3; i++)
            await _world.Producer.WriteAsync(new Reading(7, i));
        await _world.FlushWithLossAsync();

        Assert.Equal([0, 0, 0, 1, 1, 1, 1, 1, 2], attempts);
        Assert.Equal(DatumLossCause.HandlerFailed, Assert.Single(losses).Cause);
        Assert.True(_world.Sink.Reader.TryRead(out var skipped) && skipped == new Reading(7, 1));
        Assert.Contains("all 5 attempts", _world.SingleLine(3406), StringComparison.Ordinal);
    });

    [Fact]
    public void A_message_that_crashes_each_member_is_given_up_alone() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        var crashes = 0;
        for (var start = 0; start <= SharingCore.MaxDeliveries + 3; start++)
        {
            var node = await _world.StartNodeAsync();
            await _world.JoinAsync(node: node, work: (reading, _) =>
            {
                if (reading.Number != 3)
                    return Task.CompletedTask;
                crashes++;
                _world.World.Kill(node);
                return _world.DelayAsync(10_000);
            });
            await _world.WriteAsync(start == 0 ? 200 : 0);
            await _world.DelayAsync(3);
        }

        await _world.FlushWithLossAsync();
        Assert.InRange(crashes, SharingCore.MaxDeliveries, SharingCore.MaxDeliveries + 3); // only crashes with no other message count
        Assert.True(_world.Sink.Reader.TryRead(out var poison) && poison.Number == 3);
        Assert.Equal(199, _world.Handled.DistinctBy(static h => h.Message.Value.Number).Count());
    });

    [Fact]
    public void A_member_with_an_incompatible_type_does_not_use_up_the_deliveries() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        var member = await _world.JoinAsync();
        _world.World.Kill(member.Node);
        await _world.WriteAsync(5);
        var node = await _world.StartNodeAsync();
        using var stop = new CancellationTokenSource();
        var incompatible = node.Streams.ProcessAsync<TextReading>(
            Readings, static (_, _) => Task.CompletedTask, new() { Name = "alerts", Key = static r => r.Device }, stop.Token);
        await _world.DelayAsync(1800);
        stop.Cancel();
        await incompatible;
        await _world.JoinAsync();
        _world.AssertAllInOrder(allowsRepeats: false);
    });

    [Theory]
    [InlineData("type"), InlineData("key type"), InlineData("key name")]
    public void Messages_that_the_only_member_cannot_read_wait_for_one_that_can_without_blocking_other_consumers(string mismatch) => _world.Run(async () =>
    {
        await StartMismatchedMemberAsync(mismatch);
        for (var i = 0; i < 600; i++)
        {
            await _world.DelayAsync(0.1);
            Assert.True(_world.WriteAsync(1).IsCompletedSuccessfully);
        }

        var flush = _world.Producer.FlushAsync().AsTask();
        await _world.DelayAsync(60);
        Assert.False(flush.IsCompleted);
        await _world.JoinAsync();
        await flush;
        _world.AssertAllInOrder(allowsRepeats: false);
        Assert.DoesNotContain(_world.Log.Lines, static line => line.Id is 3400 or 3401);
    });

    [Theory]
    [InlineData("type"), InlineData("key type"), InlineData("key name")]
    public void Each_loss_fails_a_flush_while_a_member_with_another_type_asks_for_the_messages(string mismatch) => _world.Run(async () =>
    {
        var node = await StartMismatchedMemberAsync(mismatch);
        var startedAt = _world.Now;
        Assert.Equal(10, (await Assert.ThrowsAsync<MessagesLostException>(() => _world.WriteAndFlushAsync(10))).Count);
        Assert.InRange((_world.Now - startedAt).TotalSeconds, 290, 302);
        for (var i = 0; i < 600; i++)
        {
            await _world.DelayAsync(1);
            Assert.Equal(2, (await Assert.ThrowsAsync<MessagesLostException>(() => _world.WriteAndFlushAsync(2))).Count);
        }

        Assert.InRange((_world.Now - startedAt).TotalSeconds, 890, 920);
        await node.DisposeAsync();
        await _world.DelayAsync(301);
        await _world.WriteAndFlushAsync(1);
    });

    [Fact]
    public void Writes_that_wait_often_but_briefly_are_not_reported_as_throttled() => _world.Run(async () =>
    {
        await _world.ProduceAsync(new() { BufferSize = 10 });
        await _world.JoinAsync();
        var (startedAt, waited) = (_world.Now, TimeSpan.Zero);
        for (var i = 0; i < 600; i++)
        {
            var burstAt = _world.Now;
            await _world.WriteAsync(15);
            waited += _world.Now - burstAt;
            await _world.DelayAsync(0.05);
        }

        Assert.InRange(waited / (_world.Now - startedAt), 0.001, 0.4);
        Assert.DoesNotContain(_world.Log.Lines, static line => line.Id == 3402);
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void An_offline_producer_keeps_its_messages_without_members(bool hasDashboard) => _world.Run(async () =>
    {
        await _world.ProduceAsync(new() { OnlineWhen = hasDashboard ? static c => c.WithSubscription("alerts") : null });
        var member = await _world.JoinAsync();
        if (hasDashboard)
            await (await _world.StartNodeAsync()).Streams.Consume<Reading>(Readings).When.Subscribed();
        _world.World.Kill(member.Node);
        await _world.WriteAsync(50);
        await _world.DelayAsync(120);
        var writes = _world.WriteAndFlushAsync(50);
        await _world.DelayAsync(20);
        Assert.Contains(hasDashboard ? "0 connected members of the shared subscription alerts" : "0 connected consumers", _world.Producer.WaitReason, StringComparison.Ordinal);
        await _world.JoinAsync();
        await writes;
        _world.AssertAllInOrder(allowsRepeats: false);
    });

    [Fact]
    public void Beside_other_consumers_messages_wait_for_a_member_only_until_the_retirement() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        await (await _world.StartNodeAsync()).Streams.Consume<Reading>(Readings).When.Subscribed();
        await (await _world.JoinAsync()).LeaveAsync();
        await _world.WriteAsync(10);
        await _world.DelayAsync(3);
        await (await _world.JoinAsync()).LeaveAsync();
        _world.AssertAllInOrder(allowsRepeats: false);

        await _world.WriteAsync(10);
        await _world.FlushWithLossAsync();
        Assert.Equal(10, _world.Sink.Reader.Count);
        await _world.WriteAsync(5);
        Assert.Equal(15, _world.Sink.Reader.Count);
        await _world.DelayAsync(11);
        Assert.Collection(
            _world.Log.Lines.Where(static line => line.Id == 3400),
            static line => Assert.Contains("given up 10 messages, because it has no member", line.Text, StringComparison.Ordinal),
            static line => Assert.Contains("given up 5 messages", line.Text, StringComparison.Ordinal));

        await _world.DelayAsync(SharingCore.RetentionTime.TotalSeconds);
        Assert.Empty(_world.Gateway.Streams.GetSharedSubscriptions());
    });

    [Theory]
    [InlineData(60, 0), InlineData(2.5, 8)]
    public void Disposing_a_producer_waits_for_the_handlers_until_its_drain_timeout(double drainSeconds, int unconfirmedCount) => _world.Run(async () =>
    {
        await _world.ProduceAsync(new() { DrainTimeout = TimeSpan.FromSeconds(drainSeconds) });
        await _world.JoinAsync(work: (_, _) => _world.DelayAsync(1));
        await _world.WriteAsync(10);
        await _world.Producer.DisposeAsync();
        Assert.Equal((10 - unconfirmedCount, unconfirmedCount), (_world.Handled.Count, _world.Sink.Reader.Count));
        Assert.Equal(unconfirmedCount > 0, _world.Log.Lines.Exists(static line => line.Id == 3400));

        await _world.DelayAsync(10); // no other member can get the messages, so this one continues
        Assert.Equal(10, _world.Handled.Count);
    });

    [Fact]
    public void A_message_that_a_member_cannot_take_is_reported_on_both_nodes() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        List<DatumLoss> losses = [];
        await _world.JoinAsync(Keyed with { Consumer = new() { MaxDatumBytes = 2, OnLoss = losses.Add } });
        await _world.Producer.WriteAsync(new Reading(1, 1_000_000));
        await _world.Producer.WriteAsync(new Reading(1, 1));
        await _world.FlushWithLossAsync();
        Assert.Equal((DatumLossCause.TooLarge, 1, 1), (Assert.Single(losses).Cause, _world.Handled.Count, _world.Sink.Reader.Count));
    });

    [Fact]
    public void A_producer_holds_one_buffer_per_member_for_any_number_of_keys() => _world.Run(async () =>
    {
        await _world.ProduceAsync(new() { BufferSize = 50 });
        await _world.JoinAsync(work: (_, _) => _world.DelayAsync(0.001));
        await _world.JoinAsync();
        for (var i = 0; i < 5000; i++)
        {
            await _world.Producer.WriteAsync(new Reading(i, i));
            Assert.InRange(_world.Gateway.Streams.GetSharedSubscriptions()[0].UnfinishedCount, 1, 100); // an invariant bounds the keys by this count
        }
    });

    private async Task<Network> StartMismatchedMemberAsync(string mismatch)
    {
        await _world.ProduceAsync(new() { BufferSize = 20 });
        await (await _world.StartNodeAsync()).Streams.Consume<Reading>(Readings, new() { QueueSize = 10_000 }).When.Subscribed();
        var node = await _world.StartNodeAsync();
        _ = mismatch == "key name"
            ? node.Streams.ProcessAsync<Renamed>(Readings, static (_, _) => Task.CompletedTask, new() { Name = "alerts", Key = static r => r.Sensor })
            : node.Streams.ProcessAsync<TextReading>(
                Readings, static (_, _) => Task.CompletedTask, new() { Name = "alerts", Key = mismatch == "type" ? null : static r => r.Device });
        await _world.DelayAsync(1);
        return node;
    }

    public sealed record Renamed(int Sensor, int Number);
}
