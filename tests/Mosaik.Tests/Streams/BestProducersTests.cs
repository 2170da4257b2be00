using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Streams;

/// <summary>Tests consumers with <see cref="ConsumerOptions{T}.MaxProducers"/>. The world <c>streams/best</c> adds jitter and crashes.</summary>
public sealed class BestProducersTests : IDisposable
{
    private readonly StreamWorld _world = new();
    private readonly ListLogger _log = new();
    private readonly List<Network> _nodes = [];
    private Network _home = null!; // set by StartAsync

    public void Dispose() => _world.Dispose();

    [Fact]
    public void The_nearest_producers_are_selected_without_subscribing_to_others() => _world.Run(async () =>
    {
        var producers = await StartAsync(30, 5, 40, 10);
        var consumer = _home.Streams.Consume(new ConsumerOptions<int> { MaxProducers = 2 });
        await _world.DelayAsync(60);
        Assert.Equal([1, 3], GetConnected(consumer));
        Assert.Equal([false, true, false, true], producers.Select(producer => producer.IsOnline));
        Assert.Equal(2, _log.Lines.Count(line => line.Id == 3011));
    });

    [Fact]
    public void The_rank_is_compared_exactly_and_the_round_trip_time_decides_ties() => _world.Run(async () =>
    {
        await StartAsync(5, 40, 20);
        double[] ranks = [101, 100, 100];
        var consumer = _home.Streams.Consume(new ConsumerOptions<int> { MaxProducers = 1, RankBy = peer => ranks[IndexOf(peer.Id)] });
        await _world.DelayAsync(2);
        Assert.Equal([2], GetConnected(consumer));
        ranks[1] = 99;
        consumer.Reevaluate();
        await _world.DelayAsync(20);
        Assert.Equal([1], GetConnected(consumer));
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_slightly_faster_producer_causes_no_switch(bool ranksByRtt) => _world.Run(async () =>
    {
        await StartAsync(20, 30);
        var consumer = _home.Streams.Consume(new ConsumerOptions<int>
        {
            MaxProducers = 1,
            RankBy = ranksByRtt ? peer => peer.Rtt?.TotalMilliseconds ?? double.NaN : null,
        });
        await _world.DelayAsync(2);
        SetLatency(1, 17);
        await _world.DelayAsync(120);
        Assert.Equal([0], GetConnected(consumer));
        SetLatency(1, 10);
        await _world.DelayAsync(45);
        Assert.Equal([1], GetConnected(consumer));
    });

    [Fact]
    public void A_switch_between_producers_of_the_same_feed_loses_no_message() => _world.Run(async () =>
    {
        var producers = await StartAsync(100, 200);
        var consumer = _home.Streams.Consume(new ConsumerOptions<int> { MaxProducers = 1, QueueSize = 10_000 });
        await _world.DelayAsync(3);
        SetLatency(1, 1);
        for (var i = 0; i < 4500; i++)
        {
            Array.ForEach(producers, producer => producer.TrySend(i));
            await _world.DelayAsync(0.01);
        }

        Assert.Equal([1], GetConnected(consumer));
        Assert.Equal(Enumerable.Range(0, 4500), (await _world.TakeAsync(consumer, consumer.Count)).Distinct().Order());
    });

    [Fact]
    public void A_producer_that_refuses_or_is_not_allowed_is_passed_over() => _world.Run(async () =>
    {
        var producers = await StartAsync(1, 2, 30, 60);
        await producers[0].DisposeAsync();
        _nodes[0].Streams.Produce(new ProducerOptions<int> { AcceptIf = _ => false });
        var consumer = _home.Streams.Consume(new ConsumerOptions<int> { MaxProducers = 1, SubscribeIf = peer => IndexOf(peer.Id) != 1 });
        await _world.DelayAsync(2);
        Assert.Equal([2], GetConnected(consumer));
    });

    [Fact]
    public void Without_an_alternative_the_consumer_reconnects_to_a_failed_producer() => _world.Run(async () =>
    {
        await StartAsync(5, 10);
        var consumer = _home.Streams.Consume(new ConsumerOptions<int> { MaxProducers = 1 });
        await _world.DelayAsync(2);
        _nodes.ForEach(node => _world.Partition(_home, node));
        await _world.UntilAsync(() => !consumer.IsOnline, 60, "the failure is detected");
        await _world.DelayAsync(20);
        _world.Transports.Links.Heal();
        await _world.UntilAsync(() => consumer.IsOnline, 30, "the consumer reconnects");
        await _world.DelayAsync(30);
        Assert.Single(consumer.Producers);
    });

    [Fact]
    public void A_ranking_that_throws_ranks_the_producer_last() => _world.Run(async () =>
    {
        await StartAsync(1, 30);
        var consumer = _home.Streams.Consume(
            new ConsumerOptions<int> { MaxProducers = 1, RankBy = peer => IndexOf(peer.Id) == 0 ? throw new FormatException() : 7 });
        await _world.DelayAsync(2);
        Assert.Equal([1], GetConnected(consumer));
        Assert.Contains(_log.Lines, line => line.Id == 3902);
    });

    [Fact]
    public void Options_that_cannot_work_are_rejected() => _world.Run(async () =>
    {
        await StartAsync();
        ConsumerOptions<int>[] invalid = [new() { MaxProducers = 0 }, new() { RankBy = _ => 0 }, new() { MaxProducers = 1, OnlineWhen = c => c.AtLeast(2) }];
        Assert.All(invalid, options =>
            Assert.Equal("MaxProducers", Assert.Throws<MosaikConfigurationException>(() => _home.Streams.Consume(options)).Property));
    });

    private async Task<Producer<int>[]> StartAsync(params int[] latenciesMs)
    {
        _home = await _world.StartAsync(log: _log);
        _nodes.AddRange(await _world.StartManyAsync(latenciesMs.Length));
        var producers = _nodes.Select(node => node.Streams.Produce<int>()).ToArray();
        await _world.SyncAsync([_home, .. _nodes]);
        for (var i = 0; i < latenciesMs.Length; i++)
            SetLatency(i, latenciesMs[i]);
        return producers;
    }

    private void SetLatency(int producer, int milliseconds)
    {
        var conditions = new LinkConditions { MinLatency = TimeSpan.FromMilliseconds(milliseconds), MaxLatency = TimeSpan.FromMilliseconds(milliseconds) };
        var (a, b) = (StreamWorld.HostOf(_home), StreamWorld.HostOf(_nodes[producer]));
        _world.Transports.Links.Set(a, b, conditions);
        _world.Transports.Links.Set(b, a, conditions);
    }

    private int IndexOf(PeerId id) => _nodes.FindIndex(node => node.Local.Id == id);

    private int[] GetConnected(Consumer<int> consumer) => [.. consumer.Producers.Where(c => c.IsConnected).Select(c => IndexOf(c.ProducerId)).Order()];
}
