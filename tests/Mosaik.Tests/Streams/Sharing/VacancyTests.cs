using Mosaik.Diagnostics;
using Mosaik.Streams;
using Mosaik.Streams.Protocol.Sharing;
using static Mosaik.Tests.Streams.Sharing.SharingWorld;

namespace Mosaik.Tests.Streams.Sharing;

/// <summary>A subscription keeps its messages while it has no member, and a new producer learns of it.</summary>
public sealed class VacancyTests : IDisposable
{
    private const int SmallBufferBytes = 100 * 700;

    private readonly SharingWorld _world = new();
    private int _dashboardCount;

    private IEnumerable<Finding> Findings => _world.Gateway.Streams.ReadFindings().Where(static finding => finding.Code == "subscription-without-members");

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(false), InlineData(true)]
    public void Messages_wait_for_the_next_member_without_pausing_other_consumers(bool isSilent) => _world.Run(async () =>
    {
        await _world.ProduceAsync(new() { BufferSize = 10 });
        await WatchAsync();
        var member = await _world.JoinAsync();
        if (isSilent)
            _world.World.Isolate(member.Node);
        else
            await member.LeaveAsync();
        var startedAt = _world.Now;
        await _world.WriteAsync(2000);
        Assert.InRange((_world.Now - startedAt).TotalSeconds, 0, isSilent ? 5 : 1);

        await _world.DelayAsync(3600); // nobody waits, so the subscription is not retired
        Assert.Equal((2000, FindingLevel.Degraded), (_dashboardCount, Assert.Single(Findings).Level));
        await _world.JoinAsync();
        await _world.Producer.FlushAsync();
        _world.AssertAllInOrder(allowsRepeats: false);
    });

    [Fact]
    public void Writes_continue_while_a_returned_member_catches_up_and_its_backlog_shrinks() => _world.Run(async () =>
    {
        await _world.ProduceAsync(new() { BufferSize = 10 });
        await WatchAsync();
        await (await _world.JoinAsync()).LeaveAsync();
        await _world.WriteAsync(500);
        await _world.JoinAsync(work: (_, _) => _world.DelayAsync(0.1));
        for (var i = 0; i < 2000; i++)
        {
            var startedAt = _world.Now;
            await _world.WriteAsync(1);
            Assert.InRange((_world.Now - startedAt).TotalSeconds, 0, 1);
        }

        Assert.InRange(_world.Gateway.Streams.GetSharedSubscriptions()[0].UnfinishedCount, 1, 11);
    });

    [Fact]
    public void A_full_subscription_is_retired_after_five_minutes_and_its_loss_is_reported() => _world.Run(async () =>
    {
        await _world.ProduceAsync(new() { MaxBufferedBytes = SmallBufferBytes, BufferSize = 10 });
        await WatchAsync();
        await (await _world.JoinAsync()).LeaveAsync();
        var writes = _world.WriteAsync(300);
        await _world.DelayAsync(299);
        Assert.Equal((100, 0), (_dashboardCount, _world.Sink.Reader.Count));
        await _world.DelayAsync(2);
        Assert.True(writes.IsCompletedSuccessfully);
        Assert.Equal((300, 300), (_dashboardCount, _world.Sink.Reader.Count));

        await _world.DelayAsync(600);
        Assert.Contains("300 were given up", Assert.Single(Findings).Cause, StringComparison.Ordinal);
        await _world.DelayAsync(SharingCore.RetentionTime.TotalSeconds);
        Assert.Empty(_world.Gateway.Streams.GetSharedSubscriptions());
        Assert.Equal(100, (await Assert.ThrowsAsync<MessagesLostException>(() => _world.Producer.FlushAsync().AsTask())).Count);
        await _world.Producer.FlushAsync();
    });

    [Fact]
    public void A_waiting_flush_retires_the_subscription_and_later_flushes_succeed() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        await WatchAsync();
        await (await _world.JoinAsync()).LeaveAsync();
        var startedAt = _world.Now;
        var loss = await Assert.ThrowsAsync<MessagesLostException>(() => _world.WriteAndFlushAsync(10));
        Assert.InRange((_world.Now - startedAt).TotalSeconds, 300, 301);
        Assert.Equal(("alerts", 10, 10), (loss.Subscription, loss.Count, _world.Sink.Reader.Count));
        await _world.WriteAndFlushAsync(5);
        Assert.Equal(15, _world.Sink.Reader.Count);
    });

    [Fact]
    public void Time_without_other_consumers_does_not_count_towards_the_retirement() => _world.Run(async () =>
    {
        await _world.ProduceAsync();
        _world.World.Kill((await _world.JoinAsync()).Node);
        var flush = _world.WriteAndFlushAsync(10);
        await _world.DelayAsync(1000);
        await WatchAsync();
        await _world.DelayAsync(60);
        await _world.JoinAsync();
        await flush;
        _world.AssertAllInOrder(allowsRepeats: false);
    });

    [Theory]
    [InlineData(200, true), InlineData(310, false)]
    public void A_new_producer_learns_of_a_subscription_from_any_node_for_five_minutes(int seconds, bool isKnown) => _world.Run(async () =>
    {
        await _world.StartNodeAsync(); // has nothing to do with the stream
        await _world.ProduceAsync();
        var options = Keyed with { Consumer = new() { Criteria = Criteria.Default.WhereAtLeast((Reading r) => r.Number, 10) } };
        await (await _world.JoinAsync(options)).Node.DisposeAsync();
        await _world.Gateway.DisposeAsync();
        await _world.DelayAsync(seconds);
        await _world.ProduceAsync();
        await WatchAsync();
        await _world.WriteAsync(100);
        await _world.JoinAsync(options);
        await _world.Producer.FlushAsync();
        Assert.Equal((isKnown ? 90 : 0, 0), (_world.Handled.Count, _world.Sink.Reader.Count));
    });

    [Fact]
    public void A_flush_that_waits_for_a_removed_subscription_says_so_after_ten_seconds() => _world.Run(async () =>
    {
        await WatchAsync(waits: false);
        await (await _world.JoinAsync()).LeaveAsync();
        await _world.ProduceAsync();
        var flush = _world.WriteAndFlushAsync(10);
        await _world.DelayAsync(12);
        Assert.Contains(_world.Log.Lines, static line => line.Text.Contains("removed on purpose, catch that exception", StringComparison.Ordinal));

        await Assert.ThrowsAsync<MessagesLostException>(() => flush);
        await _world.WriteAndFlushAsync(10);
        await _world.DelayAsync(1);
        Assert.Equal(20, _dashboardCount);
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_producer_does_not_wait_for_members_that_an_access_rule_excludes(bool isProducersRule) => _world.Run(async () =>
    {
        var member = await _world.JoinAsync(isProducersRule ? Keyed : Keyed with { Consumer = new() { SubscribeIf = static _ => false } });
        await WatchAsync(waits: false);
        await _world.ProduceAsync(new() { AcceptIf = isProducersRule ? peer => peer.Id != member.Node.Local.Id : null });
        var startedAt = _world.Now;
        await _world.WriteAndFlushAsync(10);
        Assert.InRange((_world.Now - startedAt).TotalSeconds, 0, 5);
        Assert.Empty(_world.Gateway.Streams.GetSharedSubscriptions());
    });

    [Fact]
    public void The_list_of_subscriptions_is_bounded_and_rejects_malformed_bytes()
    {
        var core = new SubscriptionDirectoryCore();
        var own = new ListedSubscription(1, "älerts");
        Assert.Equal("0100000000000000" + "01" + "07" + "C3A46C65727473", Convert.ToHexString(core.Update([own], [], TimeSpan.Zero)));
        var list = core.Update([own], Enumerable.Range(0, 1000).Select(static i => new ListedSubscription(2, $"name {i}")), TimeSpan.Zero);
        Assert.InRange(list.Length, 400, SubscriptionDirectoryCore.MaxBytes);
        Assert.Equal((own, true), Assert.Single(SubscriptionDirectoryCore.Decode(list), static item => item.IsMember));
        Assert.Empty(SubscriptionDirectoryCore.Decode(list.AsSpan(..^1)));
        Assert.Empty(SubscriptionDirectoryCore.Decode([.. list, .. list]));
        Assert.NotEmpty(core.Update([], [], TimeSpan.Zero));
        Assert.Empty(core.Update([], [], SharingCore.RetirementTime));
    }

    private async Task WatchAsync(bool waits = true)
    {
        var consumer = (await _world.StartNodeAsync()).Streams.Consume<Reading>(Readings);
        _ = ReadAsync();
        await (waits ? consumer.When.Subscribed().WaitAsync().AsTask() : _world.DelayAsync(1));

        async Task ReadAsync()
        {
            await foreach (var _ in consumer.ReadAllAsync())
                _dashboardCount++;
        }
    }
}
