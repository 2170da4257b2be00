using System.Text.Json.Serialization;
using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Streams.Protocol.Sharing;
using static Mosaik.Tests.Streams.Sharing.SharingWorld;

namespace Mosaik.Tests.Streams.Sharing;

/// <summary>A failing handler, message or member delays only what it must, and an outage loses nothing.</summary>
public sealed class FailureTests : IDisposable
{
    private static readonly SharedSubscriptionOptions<Reading> Keyless = new() { Name = "alerts" };

    private readonly SharingWorld _world = new();
    private bool _isDown;

    public void Dispose() => _world.Dispose();

    [Fact]
    public void A_retry_blocks_its_key_but_no_worker() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        var attempts = 0;
        await _world.JoinAsync(Keyed with { RetryDelay = TimeSpan.FromSeconds(10) }, (r, _) => FailIf(r.Number == 0 && ++attempts == 1));
        await _world.WriteAsync(2 * DeviceCount);
        await _world.DelayAsync(1);
        Assert.Equal((2 * DeviceCount) - 2, _world.Handled.Count);
        await _world.Producer.FlushAsync();
        _world.AssertAllInOrder(allowsRepeats: false);
    });

    [Theory]
    [InlineData(1, 1, true), InlineData(3, 8, true), InlineData(2, 8, false)]
    public void An_outage_of_an_hour_loses_nothing_and_makes_the_writer_wait(int memberCount, int concurrency, bool hasKey) => _world.Run(async () =>
    {
        await _world.ProduceAsync(new() { BufferSize = 50 });
        for (var i = 0; i < memberCount; i++)
            await _world.JoinAsync((hasKey ? Keyed : Keyless) with { Concurrency = concurrency }, UseDependencyAsync);
        var writes = _world.WriteAndFlushAsync(5000);
        await _world.DelayAsync(0.3);
        _isDown = true;
        await _world.DelayAsync(3600);
        Assert.InRange(_world.Gateway.Streams.GetSharedSubscriptions()[0].UnfinishedCount, 50, 2 * 50 * memberCount);
        _isDown = false;
        await writes;
        Assert.Equal((5000, 0), (_world.Handled.Count, _world.Sink.Reader.Count));
        if (hasKey)
            _world.AssertAllInOrder(allowsRepeats: false);
    });

    [Fact]
    public void Repeated_outages_lose_nothing() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        await _world.JoinAsync(Keyed with { Concurrency = 8 }, UseDependencyAsync);
        var writes = FeedAsync(seconds: 200, perSecond: 50);
        for (var i = 0; i < 40; i++, _isDown = !_isDown)
            await _world.DelayAsync(_isDown ? 8 : 0.1 * (1 + (i % 7)));
        await writes;
        await _world.Producer.FlushAsync();
        _world.AssertAllInOrder(allowsRepeats: false);
    });

    [Fact]
    public void A_failing_message_is_given_up_only_once_another_one_has_succeeded() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        List<DatumLoss> losses = [];
        await _world.JoinAsync(Keyed with { Consumer = new() { OnLoss = losses.Add } }, (r, _) => FailIf(r.Number == 0));
        await _world.WriteAsync(1);
        await _world.DelayAsync(600);
        Assert.Empty(losses);
        await _world.WriteAsync(1);
        await _world.DelayAsync(4);
        Assert.Equal((DatumLossCause.HandlerFailed, 1), (Assert.Single(losses).Cause, _world.Sink.Reader.Count));
    });

    [Theory]
    [InlineData(1, true, 2), InlineData(1, true, 20), InlineData(3, true, 2), InlineData(1, false, 20)]
    public void Poison_messages_do_not_stop_a_writer_at_full_speed(int memberCount, bool hasKey, int poisonInterval) => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        for (var i = 0; i < memberCount; i++)
            await _world.JoinAsync(hasKey ? Keyed : Keyless, (r, _) => FailIf(r.Device < 0));
        var (startedAt, count) = (_world.Now, 3000 * poisonInterval);
        for (var i = 0; i < count; i++)
            await _world.Producer.WriteAsync(new Reading(i % poisonInterval == 0 ? -1 : i % 101, i));
        await _world.DelayAsync(1);
        Assert.InRange((_world.Now - startedAt).TotalSeconds, 0, 30);
        Assert.Equal(count - 3000, _world.Handled.Count);
    });

    [Fact]
    public void An_outage_after_a_poisoned_key_loses_none_of_its_later_messages() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        await _world.JoinAsync(work: (r, _) => FailIf(_isDown || (r.Device == 0 && r.Number < 5 * DeviceCount)));
        await FeedAsync(seconds: 30, perSecond: 10);
        await _world.DelayAsync(5);
        Assert.Equal(5, _world.Sink.Reader.Count);
        _isDown = true;
        for (var i = 0; i < 10; i++)
            await _world.Producer.WriteAsync(new Reading(0, 1000 + i));
        await _world.DelayAsync(100);
        _isDown = false;
        await _world.DelayAsync(31);
        Assert.Equal((5, 10), (_world.Sink.Reader.Count, _world.Handled.Count(static h => h.Message.Value.Device == 0)));
    });

    [Theory]
    [InlineData(true, 0), InlineData(false, 0), InlineData(true, int.MaxValue)]
    public void A_broken_member_returns_its_messages_and_gets_its_share_back_later(bool hasKey, int maxAttempts) => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        var options = (hasKey ? Keyed : Keyless) with { MaxAttempts = maxAttempts };
        await _world.JoinAsync(options);
        var broken = await _world.JoinAsync(options, (_, _) => FailIf(_isDown));
        _isDown = true;
        await FeedAsync(seconds: 100, perSecond: 100);
        Assert.InRange(_world.Handled.Count, 9800, 10_000);
        _isDown = false;
        await FeedAsync(seconds: 40, perSecond: 100);
        await _world.Producer.FlushAsync();

        Assert.Equal((14_000, 0), (_world.Handled.Count, _world.Sink.Reader.Count));
        Assert.Contains(_world.Handled[^100..], h => h.Member == broken);
        Assert.Contains(_world.Log.Lines, static line => line.Id == 3421);
        if (hasKey)
            _world.AssertAllInOrder(allowsRepeats: false);
    });

    [Fact]
    public void An_unready_member_returns_its_keys_until_it_is_ready_or_alone() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        var (ready, unready) = (await _world.JoinAsync(), await _world.JoinAsync());
        var map = OpenWithoutQuorum();
        Assert.Equal([ready], await GetServingAsync());
        var findings = _world.Gateway.Streams.GetSharedSubscriptions().SelectMany(SharingHealth.Diagnose);
        Assert.Contains("is not ready", Assert.Single(findings, static finding => finding.Code == "subscription-member-rests").Cause, StringComparison.Ordinal);
        await map.DisposeAsync();
        Assert.Equal(2, (await GetServingAsync()).Count);
        _ = OpenWithoutQuorum();
        Assert.Equal([ready], await GetServingAsync());
        await ready.LeaveAsync();
        Assert.Equal([unready], await GetServingAsync());
        _world.AssertAllInOrder(allowsRepeats: false);

        IAsyncDisposable OpenWithoutQuorum() => unready.Node.Collections.Map<int, int>("counts", new() { Safety = Safety.Majority(3) });

        async Task<List<Member>> GetServingAsync()
        {
            await FeedAsync(seconds: 3, perSecond: 100);
            return [.. _world.Handled[^DeviceCount..].Select(static h => h.Member).Distinct()];
        }
    });

    [Fact]
    public void Limited_attempts_are_not_repeated_on_another_member() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        var attempts = 0;
        for (var i = 0; i < 2; i++)
            await _world.JoinAsync(Keyed with { MaxAttempts = 10 }, (_, _) => FailIf(++attempts > 0));
        await _world.WriteAsync(1);
        await _world.DelayAsync(300);
        Assert.Equal((10, 1), (attempts, _world.Sink.Reader.Count));
    });

    [Fact]
    public void An_attempt_that_exceeds_its_time_limit_is_canceled_and_retried() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        var attempts = 0;
        await _world.JoinAsync(Keyed with { Timeout = TimeSpan.FromSeconds(5) }, async (_, token) =>
        {
            // The second attempt returns normally without its work.
            if (++attempts < 3)
                await Task.Delay(Timeout.InfiniteTimeSpan, _world.World.Time, token).ConfigureAwait(attempts == 1 ? ConfigureAwaitOptions.None : ConfigureAwaitOptions.SuppressThrowing);
        });
        var startedAt = _world.Now;
        await _world.WriteAndFlushAsync(1);
        Assert.Equal(3, attempts);
        Assert.InRange((_world.Now - startedAt).TotalSeconds, 10.5, 11);
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void Members_that_join_take_over_a_backlog(bool hasKey) => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        await _world.JoinAsync(hasKey ? Keyed : Keyless, (_, _) => _world.DelayAsync(1));
        await _world.WriteAsync(600);
        var startedAt = _world.Now;
        for (var i = 0; i < 2; i++)
            await _world.JoinAsync(hasKey ? Keyed : Keyless, (_, _) => _world.DelayAsync(1));
        await _world.Producer.FlushAsync();
        Assert.InRange((_world.Now - startedAt).TotalSeconds, 200, hasKey ? 300 : 205);
        Assert.Equal(600, _world.Handled.Count);
        if (hasKey)
            _world.AssertAllInOrder(allowsRepeats: false);
    });

    [Fact]
    public void A_fast_member_takes_over_from_a_slow_one_without_a_key() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        await _world.JoinAsync(Keyless, (_, _) => _world.DelayAsync(5));
        await _world.JoinAsync(Keyless, (_, _) => _world.DelayAsync(0.01));
        var startedAt = _world.Now;
        await _world.WriteAndFlushAsync(600);
        Assert.InRange((_world.Now - startedAt).TotalSeconds, 5, 21);
    });

    [Fact]
    public void Crashes_that_no_message_has_caused_do_not_throttle_the_member() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        for (var start = 0; start < 6; start++)
        {
            var member = await _world.JoinAsync(Keyed with { Concurrency = 30 }, (_, token) => Task.Delay(TimeSpan.FromSeconds(start < 5 ? 100 : 0.2), _world.World.Time, token));
            await _world.WriteAsync(start == 0 ? 900 : 0);
            await _world.DelayAsync(1);
            if (start < 5)
                _world.World.Kill(member.Node);
        }

        await _world.DelayAsync(7);
        _world.AssertAllInOrder(allowsRepeats: false);
    });

    [Theory]
    [InlineData(3), InlineData(20), InlineData(600)]
    public void A_member_that_was_cut_off_starts_no_message_that_another_member_got(double seconds) => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        await _world.JoinAsync();
        var victim = await _world.JoinAsync(work: (_, _) => _world.DelayAsync(0.1));
        await _world.WriteAsync(1200);
        await _world.DelayAsync(1);
        _world.World.Isolate(victim.Node);
        await _world.DelayAsync(seconds);
        _world.World.Heal();
        await _world.DelayAsync(200);

        _world.AssertAllInOrder(allowsRepeats: true);
        var lastRuns = Enumerable.Reverse(_world.Handled).Select(static h => h.Message.Value).Distinct().Reverse();
        Assert.All(lastRuns.GroupBy(static r => r.Device, static r => r.Number), static numbers => Assert.Equal(numbers.Order(), numbers));
    });

    [Fact]
    public void A_silent_producer_does_not_delay_the_keys_of_another_and_its_messages_resume_in_order() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        var other = (await _world.StartNodeAsync()).Streams.Produce<Reading>(Readings);
        await _world.JoinAsync(work: (_, _) => _world.DelayAsync(0.05));
        await _world.WriteAsync(600);
        await _world.DelayAsync(1);
        _world.World.Isolate(_world.Gateway);
        await other.WriteAsync(new Reading(0, -1));
        await _world.DelayAsync(5);
        Assert.Equal(1, _world.Handled.RemoveAll(static h => h.Message.Value.Number < 0));
        _world.World.Heal();
        await _world.Producer.FlushAsync();
        _world.AssertAllInOrder(allowsRepeats: false);
    });

    [Fact]
    public void A_member_finishes_the_messages_of_a_killed_producer() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        await _world.JoinAsync(work: (_, _) => _world.DelayAsync(0.5));
        await _world.WriteAsync(100);
        await _world.DelayAsync(3);
        _world.World.Kill(_world.Gateway);
        await _world.DelayAsync(50);
        Assert.Equal(100, _world.Handled.Count);
    });

    [Theory]
    [InlineData(true, 0), InlineData(true, 200), InlineData(false, 200)]
    public void A_message_waits_for_a_member_that_can_read_it(bool hasKey, double updateSeconds) => _world.Run(async () =>
    {
        List<(int Order, int Number)> handled = [];
        List<DatumLoss> losses = [];
        var producer = (await _world.StartNodeAsync()).Streams.Produce(Readings, new ProducerOptions<NewEvent> { Format = DatumFormat.Json() });
        await JoinAsync<OldEvent>(static e => e.Order, static e => (e.Order, e.Number));
        await JoinAsync<OldEvent>(static e => e.Order, static e => (e.Order, e.Number));
        var update = UpdateAsync();
        for (var i = 0; i < 3000; i++)
            await producer.WriteAsync(i % 7 == 0 ? new NewEvent.Refunded(i % 20, i) : new NewEvent.Placed(i % 20, i));
        await producer.FlushAsync();
        await update;

        Assert.Equal(Enumerable.Range(0, 3000), handled.Select(static h => h.Number).Order());
        Assert.Empty(losses);
        Assert.InRange(_world.Now.TotalSeconds, updateSeconds, updateSeconds + 20);
        if (hasKey)
            Assert.All(handled.GroupBy(static h => h.Order, static h => h.Number), static numbers => Assert.Equal(numbers.Order(), numbers));

        async Task UpdateAsync()
        {
            await _world.DelayAsync(updateSeconds);
            await JoinAsync<NewEvent>(static e => e.Order, static e => (e.Order, e.Number));
        }

        async Task JoinAsync<T>(System.Linq.Expressions.Expression<Func<T, object?>> key, Func<T, (int, int)> read)
        {
            var options = new SharedSubscriptionOptions<T> { Name = "billing", Key = hasKey ? key : null, Consumer = new() { Format = DatumFormat.Json(), OnLoss = losses.Add } };
            _ = (await _world.StartNodeAsync()).Streams.ProcessAsync(Readings, (message, _) => Task.FromResult(Add(read(message.Value))), options);
            await _world.DelayAsync(1);
        }

        bool Add((int, int) item)
        {
            handled.Add(item);
            return true;
        }
    });

    [Fact]
    public void Messages_that_no_member_can_read_block_the_writer_only_once() => _world.Run(async () =>
    {
        var producer = (await _world.StartNodeAsync()).Streams.Produce("texts", new ProducerOptions<string> { BufferSize = 20 });
        var handled = 0;
        var options = new SharedSubscriptionOptions<string> { Name = "words", Key = static s => s, Consumer = new() { MaxDatumBytes = 10 } };
        for (var i = 0; i < 2; i++)
            _ = (await _world.StartNodeAsync()).Streams.ProcessAsync("texts", (_, _) => Task.FromResult(++handled), options);
        await _world.DelayAsync(1);
        var startedAt = _world.Now;
        for (var i = 0; i < 400; i++)
            await producer.WriteAsync(i % 2 == 0 ? $"{i}" : "a text that is too long");
        await _world.DelayAsync(1);
        Assert.Equal(200, handled);
        Assert.InRange((_world.Now - startedAt - SharingCore.BlockingUnreadableTime).TotalSeconds, 0, 20);
    });

    [Theory]
    [InlineData(true, false, "key '7' .* kept failing"), InlineData(false, false, "key '7' .* writers have waited"), InlineData(true, true, "key hash afc1a47a4d24d160")]
    public void After_30_s_the_status_names_the_key_of_a_stuck_message(bool throws, bool hasAccessRule, string pattern) => _world.Run(async () =>
    {
        await _world.ProduceAsync(new() { BufferSize = 5, AcceptIf = hasAccessRule ? static _ => true : null });
        await _world.JoinAsync(work: (_, _) => throws ? FailIf(true) : _world.DelayAsync(1000));
        for (var i = 0; i < 5; i++)
            await _world.Producer.WriteAsync(new Reading(7, i));
        await _world.DelayAsync(29);
        Assert.DoesNotContain(Diagnose(), static finding => finding.Level == FindingLevel.Degraded);
        await _world.DelayAsync(2);
        var stuck = Assert.Single(Diagnose(), static finding => finding.Level == FindingLevel.Degraded);
        Assert.Equal("subscription-stuck", stuck.Code);
        Assert.Matches(pattern, stuck.Cause);

        IEnumerable<Finding> Diagnose() => _world.Gateway.Streams.GetSharedSubscriptions().SelectMany(SharingHealth.Diagnose);
    });

    private static Task FailIf(bool fails) => fails ? throw new IOException("planned") : Task.CompletedTask;

    private async Task UseDependencyAsync(Reading reading, CancellationToken cancellationToken)
    {
        await _world.DelayAsync(0.001 * (1 + (reading.Number % 9)));
        await FailIf(_isDown);
    }

    private async Task FeedAsync(int seconds, int perSecond)
    {
        for (var i = 0; i < 10 * seconds; i++, await _world.DelayAsync(0.1))
            await _world.WriteAsync(perSecond / 10);
    }

    [JsonDerivedType(typeof(Placed), "placed")]
    public abstract record OldEvent(int Order, int Number)
    {
        public sealed record Placed(int Order, int Number) : OldEvent(Order, Number);
    }

    [JsonDerivedType(typeof(Placed), "placed"), JsonDerivedType(typeof(Refunded), "refunded")]
    public abstract record NewEvent(int Order, int Number)
    {
        public sealed record Placed(int Order, int Number) : NewEvent(Order, Number);

        public sealed record Refunded(int Order, int Number) : NewEvent(Order, Number);
    }
}
