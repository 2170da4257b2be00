using Mosaik.Streams;
using static Mosaik.Tests.Streams.Sharing.SharingWorld;

namespace Mosaik.Tests.Streams.Sharing;

/// <summary>Members of a shared subscription join, leave and fail.</summary>
public sealed class MembershipTests : IDisposable
{
    private readonly SharingWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Each_subscription_and_each_consumer_gets_one_copy() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        Member[] alerts = [await _world.JoinAsync(), await _world.JoinAsync(), await _world.JoinAsync(node: _world.Gateway)];
        var archive = await _world.JoinAsync(Keyed with { Name = "archive" }, node: alerts[0].Node);
        var dashboard = alerts[1].Node.Streams.Consume<Reading>(Readings);
        await dashboard.When.Subscribed();
        await _world.WriteAndFlushAsync(600);

        Assert.Equal(600, _world.Handled.RemoveAll(h => h.Member == archive));
        _world.AssertAllInOrder(allowsRepeats: false);
        Assert.All(_world.Handled.GroupBy(static h => h.Message.Value.Device), static device => Assert.Single(device.DistinctBy(static h => h.Member)));
        Assert.All(alerts, member => Assert.InRange(_world.Handled.Count(h => h.Member == member), 100, 300));
        for (var i = 0; i < 600; i++)
            Assert.Equal(i, (await dashboard.ReadAsync()).Number);
    });

    [Fact]
    public void A_join_delays_only_the_moved_key_that_has_unfinished_messages() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        var first = await _world.JoinAsync(Keyed with { Concurrency = 100 }, (r, _) => r.Number < DeviceCount / 2 ? _world.DelayAsync(10) : Task.CompletedTask);
        await _world.WriteAsync(DeviceCount);
        var second = await _world.JoinAsync();
        var startedAt = _world.Now;
        await _world.WriteAndFlushAsync(DeviceCount);

        _world.AssertAllInOrder(allowsRepeats: false);
        var later = _world.Handled.FindAll(static h => h.Message.Value.Number >= DeviceCount);
        Assert.All(later, h => Assert.Equal(h.Message.Value.Device < DeviceCount / 2, h.At - startedAt > TimeSpan.FromSeconds(1)));
        Assert.Contains(later, h => h.Member == second && h.Message.Value.Device < DeviceCount / 2);
        Assert.Contains(later, h => h.Member == second && h.Message.Value.Device >= DeviceCount / 2);
        Assert.Single(_world.Handled.Where(h => h.Member == first).DistinctBy(static h => h.Message.Generation));
    });

    [Fact]
    public void A_key_that_returns_to_a_member_has_a_new_generation() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        await _world.JoinAsync();
        await _world.WriteAndFlushAsync(DeviceCount);
        var (owners, generation) = (_world.GetOwners(), _world.Handled[0].Message.Generation);
        var visitor = await _world.JoinAsync();
        await _world.WriteAndFlushAsync(DeviceCount);
        await visitor.LeaveAsync();
        await _world.WriteAndFlushAsync(DeviceCount);

        Assert.Equal(owners, _world.GetOwners());
        Assert.All(_world.Handled[^DeviceCount..], h => Assert.NotEqual(generation, h.Message.Generation));
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_graceful_exit_finishes_the_running_handlers_and_repeats_nothing(bool stopsNode) => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        await _world.JoinAsync();
        var leaver = await _world.JoinAsync(Keyed with { Concurrency = 3 }, (_, _) => _world.DelayAsync(1));
        await _world.WriteAsync(600);
        await _world.DelayAsync(1.5);
        if (stopsNode)
            await leaver.Node.DisposeAsync();
        await leaver.LeaveAsync();
        await _world.WriteAndFlushAsync(60);

        _world.AssertAllInOrder(allowsRepeats: false);
        Assert.Equal(6, _world.Handled.Count(h => h.Member == leaver));
        Assert.DoesNotContain(_world.Log.Lines, static line => line.Id is >= 3400 and < 3500);
    });

    [Fact]
    public void A_handler_that_outlasts_the_drain_is_canceled_and_its_message_moves() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        var leaver = await _world.JoinAsync(work: (_, token) => Task.Delay(Timeout.InfiniteTimeSpan, _world.World.Time, token));
        await _world.WriteAsync(5);
        await _world.DelayAsync(1);
        var startedAt = _world.Now;
        await leaver.LeaveAsync();
        Assert.InRange((_world.Now - startedAt).TotalSeconds, 2, 2.2);
        await _world.JoinAsync();
        _world.AssertAllInOrder(allowsRepeats: false);
    });

    [Theory]
    [InlineData("killed", 1), InlineData("power", 3), InlineData("partition", 3)]
    public void The_messages_of_a_failed_member_are_delivered_again_in_order(string fault, double seconds) => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        await _world.JoinAsync();
        var victim = await _world.JoinAsync(work: (_, _) => _world.DelayAsync(0.01));
        await _world.WriteAsync(600);
        await _world.DelayAsync(0.5);
        if (fault == "killed")
            _world.World.Kill(victim.Node);
        else if (fault == "power")
            _world.World.Crash(victim.Node);
        else
            _world.World.Isolate(victim.Node);
        var failedAt = _world.Now;
        await _world.WriteAndFlushAsync(600);

        Assert.InRange((_world.Now - failedAt).TotalSeconds, 0.2, seconds);
        _world.AssertAllInOrder(allowsRepeats: true);
        Assert.Contains("delivered again", _world.SingleLine(3401), StringComparison.Ordinal);
        Assert.True(_world.Gateway.Streams.GetSharedSubscriptions()[0].RedeliveredCount > 100);
    });

    [Fact]
    public void The_last_member_is_not_removed_for_silence() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        var member = await _world.JoinAsync();
        _world.World.Isolate(member.Node);
        await _world.WriteAsync(100);
        await _world.DelayAsync(8);
        _world.World.Heal();
        await _world.Producer.FlushAsync();
        _world.AssertAllInOrder(allowsRepeats: false);
        Assert.DoesNotContain(_world.Log.Lines, static line => line.Id == 3401);
    });

    [Fact]
    public void Without_a_key_the_member_with_the_most_room_gets_the_message() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        var options = new SharedSubscriptionOptions<Reading> { Name = "jobs", Consumer = new() { QueueSize = 2 } };
        var slow = await _world.JoinAsync(options, (_, _) => _world.DelayAsync(1));
        await _world.JoinAsync(options, (_, _) => _world.DelayAsync(0.1));
        await _world.WriteAndFlushAsync(110);
        Assert.Equal(Enumerable.Range(0, 110), _world.Handled.Select(static h => h.Message.Value.Number).Order());
        Assert.InRange(_world.Handled.Count(h => h.Member == slow), 9, 13);
    });

    [Fact]
    public void A_member_never_runs_one_key_concurrently_for_several_producers() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        var other = (await _world.StartNodeAsync()).Streams.Produce<Reading>(Readings);
        HashSet<int> running = [];
        var (overlaps, peak) = (0, 0);
        await _world.JoinAsync(Keyed with { Concurrency = 8 }, async (reading, _) =>
        {
            overlaps += running.Add(reading.Device) ? 0 : 1;
            peak = Math.Max(peak, running.Count);
            await _world.DelayAsync(0.05);
            running.Remove(reading.Device);
        });
        for (var i = 0; i < 100; i++)
            await Task.WhenAll(other.WriteAsync(new Reading(i % 10, i)).AsTask(), _world.Producer.WriteAsync(new Reading(i % 10, i)).AsTask());
        await other.FlushAsync();
        await _world.Producer.FlushAsync();
        Assert.Equal((0, 8, 200), (overlaps, peak, _world.Handled.Count));
    });

    [Fact]
    public void A_member_with_another_key_and_filter_waits_until_the_others_have_left() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        var old = await _world.JoinAsync(work: (_, _) => _world.DelayAsync(1));
        var filter = Criteria.Default.WhereAtMost((Reading r) => r.Number, 7);
        var updated = await _world.JoinAsync(Keyed with { Key = static r => r.Number, Consumer = new() { Criteria = filter } });
        await _world.WriteAsync(10);
        await _world.DelayAsync(2.5);
        Assert.All(_world.Handled, h => Assert.Equal(old, h.Member));
        Assert.Contains("another key or filter", _world.SingleLine(3404), StringComparison.Ordinal);

        await old.LeaveAsync();
        await _world.FlushWithLossAsync();
        Assert.Equal([3, 4, 5, 6, 7], _world.Handled.Where(h => h.Member == updated).Select(static h => h.Message.Value.Number));
        Assert.Equal((8, 9), ((await _world.Sink.Reader.ReadAsync()).Number, (await _world.Sink.Reader.ReadAsync()).Number));
        Assert.Contains("2 messages, because the filter", _world.SingleLine(3400), StringComparison.Ordinal);
    });

    [Fact]
    public void A_producer_that_cannot_share_sends_nothing_and_is_named() => _world.Run(async () =>
    {
        var (rust, untyped) = (await _world.StartNodeAsync(new StreamsOptions { EmulatesRust = true }), await _world.StartNodeAsync());
        var producer = rust.Streams.Produce<Reading>(Readings);
        untyped.Streams.Produce<string>(Readings);
        var member = await _world.JoinAsync();
        await _world.DelayAsync(60);

        Assert.False(producer.IsOnline);
        var problems = Assert.Single(member.Node.Streams.GetMembers()).RefusingProducers.ToDictionary();
        Assert.Contains("Update the producer.", problems[rust.Local.Id], StringComparison.Ordinal);
        Assert.Contains("lacks the key's property", problems[untyped.Local.Id], StringComparison.Ordinal);
        Assert.Equal(2, _world.Log.Lines.Count(static line => line.Id == 3403));
    });

    [Fact]
    public void A_producer_applies_its_access_rule_to_members() => _world.Run(async () =>
    {
        var isAllowed = true;
        await _world.ProduceAsync(new() { AcceptIf = _ => isAllowed });
        await _world.JoinAsync();
        Assert.True(_world.Producer.IsOnline);
        isAllowed = false;
        _world.Producer.Reevaluate();
        await _world.DelayAsync(20);
        Assert.False(_world.Producer.IsOnline);
    });

    [Fact]
    public void Thirty_producers_and_thirty_members_form_within_five_seconds() => _world.Run(async () =>
    {
        List<Producer<Reading>> producers = [];
        for (var i = 0; i < 30; i++)
        {
            producers.Add((await _world.StartNodeAsync()).Streams.Produce<Reading>(Readings));
            _ = (await _world.StartNodeAsync()).Streams.ProcessAsync(Readings, static (_, _) => Task.CompletedTask, Keyed);
        }

        await Task.WhenAll(producers.Select(static p => p.When.Subscribed().WithSubscription("alerts").AtLeast(30).WaitAsync().AsTask()))
            .WaitAsync(TimeSpan.FromSeconds(5), _world.World.Time);
    });
}
