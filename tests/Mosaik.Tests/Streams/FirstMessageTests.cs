using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Streams.Protocol;
using Mosaik.Testing;
using Mosaik.Tests.Streams.Conformance;

namespace Mosaik.Tests.Streams;

/// <summary>A new producer waits briefly for the consumers that were waiting before it started.</summary>
public sealed class FirstMessageTests : IDisposable
{
    private const string Stream = "readings";

    private static readonly TimeSpan MaxWait = TimeSpan.FromSeconds(2);

    private readonly SimulatedWorld _world = new(1);

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(false), InlineData(true)]
    public void Near_and_far_consumers_get_the_only_message_of_a_new_node(bool usesTrySend) => _world.Run(async () =>
    {
        var (near, far) = (await StartAsync(), await StartAsync());
        Consumer<int>[] consumers = [near.Streams.Consume<int>(Stream), far.Streams.Consume<int>(Stream), far.Streams.Consume<int>(Stream)];
        await SettleAsync();
        var sensor = await StartAsync();
        SlowDown(sensor, far);
        var startedAt = _world.Time.GetTimestamp();
        await using (var producer = sensor.Streams.Produce<int>(Stream))
        {
            if (usesTrySend)
            {
                while (!producer.TryWrite(21))
                    await _world.DelayAsync(TimeSpan.FromMilliseconds(1));
            }
            else
            {
                await producer.WriteAsync(21);
            }

            Assert.True(_world.Time.GetElapsedTime(startedAt) < MaxWait);
        }

        await SettleAsync();
        Assert.All(consumers, static consumer => Assert.True(consumer.TryRead(out var reading) && reading == 21));
    });

    [Theory]
    [InlineData(false), InlineData(true)]
    public void A_waiting_consumer_with_a_ticket_gets_the_first_message(bool isTicketRequired) => _world.Run(async () =>
    {
        var (near, far) = (await StartAsync(), await StartAsync());
        var jwt = new TestJwt(TestJwt.DefaultKey, TestJwt.DefaultIssuer, _world.Time);
        Network[] nodes = [near, far];
        Array.ForEach(nodes, node => node.Discovery.AddTicket(jwt.Issue(node.Local.Id, _world.Time.GetUtcNow().AddHours(1))));
        var consumers = Array.ConvertAll(nodes, static node => node.Streams.Consume<int>(Stream));
        await SettleAsync();
        var sensor = await StartAsync();
        SlowDown(sensor, far);
        await using (var producer = sensor.Streams.Produce(Stream, new ProducerOptions<int> { Tickets = isTicketRequired ? [jwt] : [] }))
            await producer.WriteAsync(21);
        await SettleAsync();
        Assert.All(consumers, static consumer => Assert.True(consumer.TryRead(out var reading) && reading == 21));
    });

    [Fact]
    public void A_consumer_on_the_same_node_does_not_take_the_first_message_alone() => _world.Run(async () =>
    {
        var remote = (await StartAsync()).Streams.Consume<int>(Stream);
        await SettleAsync();
        var node = await StartAsync();
        var local = node.Streams.Consume(Stream, new ConsumerOptions<int> { IncludeOwnNode = true });
        await node.Streams.Produce<int>(Stream).WriteAsync(21);
        await SettleAsync();
        Assert.True(local.TryRead(out _));
        Assert.True(remote.TryRead(out _));
    });

    [Theory]
    [InlineData("crashed", true), InlineData("refused", false), InlineData("disposed", false), InlineData("other", false)]
    public void Only_a_consumer_that_never_answers_costs_the_whole_wait(string kind, bool isAwaited) => _world.Run(async () =>
    {
        var (node, willing, odd) = (await StartAsync(), await StartAsync(), await StartAsync());
        willing.Streams.Consume<int>(Stream);
        var consumer = odd.Streams.Consume<int>(kind == "other" ? "prices" : Stream);
        await SettleAsync();
        if (kind == "disposed")
            await consumer.DisposeAsync();
        if (kind == "crashed")
            odd.Abort();
        await SettleAsync();

        var producer = node.Streams.Produce(Stream, new ProducerOptions<int> { AcceptIf = peer => kind != "refused" || peer.Id != odd.Local.Id });
        var startedAt = _world.Time.GetTimestamp();
        await producer.WriteAsync(21);
        var expected = isAwaited ? MaxWait : TimeSpan.Zero;
        Assert.InRange(_world.Time.GetElapsedTime(startedAt), expected, expected + (MaxWait / 4));
    });

    [Fact]
    public void An_old_producer_does_not_wait_and_a_closed_one_stops_waiting() => _world.Run(async () =>
    {
        var (node, other, crashed) = (await StartAsync(), await StartAsync(), await StartAsync());
        crashed.Streams.Consume<int>(Stream);
        await SettleAsync();
        crashed.Abort();
        var producer = node.Streams.Produce<int>(Stream);
        await SettleAsync();
        await SettleAsync();
        other.Streams.Consume<int>(Stream);
        await producer.When.Online().WaitAsync(MaxWait / 2);
        await producer.DisposeAsync();
        await SettleAsync();

        producer = node.Streams.Produce<int>(Stream);
        await _world.DelayAsync(MaxWait / 2);
        Assert.Contains("waits briefly for more consumers", producer.WaitReason, StringComparison.Ordinal);
        await producer.DisposeAsync().AsTask().WaitAsync(TimeSpan.FromMilliseconds(100), _world.Time);
    });

    [Theory]
    [InlineData("reevaluated"), InlineData("replaced"), InlineData("tagged")]
    public void A_rejecting_consumer_delays_a_node_once_and_is_awaited_again_after_a_change(string change) => _world.Run(async () =>
    {
        var (node, near, far) = (await StartAsync(), await StartAsync(), await StartAsync());
        SlowDown(node, far);
        var accepts = false;
        near.Streams.Consume<int>(Stream);
        var consumer = far.Streams.Consume(Stream, new ConsumerOptions<int> { SubscribeIf = peer => accepts || peer.Tags.Contains("sensor") });
        await SettleAsync();
        Assert.InRange(await WriteOnceAsync(node), MaxWait * 0.9, MaxWait);
        Assert.InRange(await WriteOnceAsync(node), TimeSpan.Zero, MaxWait / 8);

        if (change == "reevaluated")
        {
            accepts = true;
            consumer.Reevaluate();
        }
        else if (change == "replaced")
        {
            await consumer.DisposeAsync();
            consumer = far.Streams.Consume(Stream, new ConsumerOptions<int> { SubscribeIf = static _ => true });
        }
        else
        {
            node.Discovery.AddTags("sensor");
        }

        await SettleAsync();
        await WriteOnceAsync(node);
        Assert.True(consumer.TryRead(out _));
    });

    [Fact]
    public void Producers_that_are_disposed_during_their_wait_stop_waiting_for_a_rejecting_consumer() => _world.Run(async () =>
    {
        var (node, other) = (await StartAsync(), await StartAsync());
        other.Streams.Consume<int>(Stream);
        other.Streams.Consume(Stream, new ConsumerOptions<int> { SubscribeIf = static _ => false });
        await SettleAsync();
        List<bool> results = [];
        for (var i = 0; i < 5; i++)
        {
            await using var producer = node.Streams.Produce<int>(Stream);
            await _world.DelayAsync(TimeSpan.FromSeconds(1.5));
            results.Add(producer.TryWrite(i));
        }

        Assert.Equal([false, false, true, true, true], results);
    });

    [Fact]
    public void An_absence_is_forgotten_after_a_late_arrival_and_the_table_is_bounded()
    {
        var core = new AbsentConsumersCore(MaxWait);
        var listed = new ListedConsumers(SecretKey.FromText("peer").PeerId, OrdinaryCount: 1, SelectiveCount: 2, UniqueId.Hash("list"u8));
        core.OnWaitEnded(Stream, listed, arrivalCount: 0, MaxWait);
        Assert.Equal(1, core.CountExpected(Stream, listed));
        core.OnWaitEnded(Stream, listed, arrivalCount: 2, TimeSpan.Zero);
        Assert.Equal(2, core.CountExpected(Stream, listed));
        core.OnLateArrival(Stream, listed.Peer);
        Assert.Equal(3, core.CountExpected(Stream, listed));

        core.OnWaitEnded(Stream, listed, arrivalCount: 0, MaxWait);
        for (var i = 0; i < AbsentConsumersCore.MaxCount; i++)
            core.OnWaitEnded((StreamId)UniqueId.Hash(BitConverter.GetBytes(i)), listed, arrivalCount: 0, MaxWait);
        Assert.Equal(3, core.CountExpected(Stream, listed));
    }

    [Theory]
    [InlineData(0), InlineData(100)]
    public void Replacing_a_selective_consumer_leaves_the_entry_unchanged(int pauseMs) => _world.Run(async () =>
    {
        var (sensor, node) = (await StartAsync(), await StartAsync());
        sensor.Streams.Produce<int>(Stream);
        var options = new ConsumerOptions<int> { SubscribeIf = static _ => false };
        var consumer = node.Streams.Consume(Stream, options);
        await SettleAsync();
        var entry = node.Discovery.Driver.Local.Entry;
        await consumer.DisposeAsync();
        await _world.DelayAsync(TimeSpan.FromMilliseconds(pauseMs));
        Assert.True(entry.ContentEquals(node.Discovery.Driver.Local.Entry));
        consumer = node.Streams.Consume(Stream, options);
        await SettleAsync();
        Assert.True(entry.ContentEquals(node.Discovery.Driver.Local.Entry));
        await consumer.DisposeAsync();
        await SettleAsync();
        Assert.False(entry.ContentEquals(node.Discovery.Driver.Local.Entry));
    });

    [Fact]
    public void Consumers_of_other_streams_do_not_renew_the_wait_for_a_rejecting_consumer() => _world.Run(async () =>
    {
        var (sensor, willing, odd) = (await StartAsync(), await StartAsync(), await StartAsync());
        var options = new ConsumerOptions<int> { SubscribeIf = static _ => false };
        willing.Streams.Consume<int>(Stream);
        odd.Streams.Consume(Stream, options);
        for (var round = 0; round < 4; round++)
        {
            odd.Streams.Consume($"prices {round}", round % 2 == 0 ? options : null);
            await SettleAsync();
            var startedAt = _world.Time.GetTimestamp();
            await using var producer = sensor.Streams.Produce<int>(Stream);
            await producer.WriteAsync(21);
            Assert.Equal(round == 0, _world.Time.GetElapsedTime(startedAt) > MaxWait / 2);
        }
    });

    [Fact]
    public void A_list_counts_each_consumer_and_is_bounded()
    {
        var stream = StreamId.From(Stream);
        var list = ConsumerList.Encode([stream, StreamId.From("prices"), stream]);
        Assert.Equal(2, ConsumerList.Count(list, stream));
        Assert.Equal(0, ConsumerList.Count([.. list, 0], stream));
        var fullList = ConsumerList.Encode(Enumerable.Repeat(stream, 1000));
        Assert.Equal(ConsumerList.MaxCount, ConsumerList.Count(fullList, stream));
        Assert.Equal(0, ConsumerList.Count([.. fullList, .. list], stream));
    }

    private async Task<Network> StartAsync() => await _world.StartAsync("house");

    private async Task<TimeSpan> WriteOnceAsync(Network node)
    {
        var startedAt = _world.Time.GetTimestamp();
        var producer = node.Streams.Produce<int>(Stream);
        await producer.WriteAsync(21);
        var elapsed = _world.Time.GetElapsedTime(startedAt);
        await producer.DisposeAsync();
        await SettleAsync();
        return elapsed;
    }

    private async Task SettleAsync() => await _world.DelayAsync(TimeSpan.FromSeconds(3));

    private void SlowDown(Network from, Network to)
    {
        var latency = TimeSpan.FromMilliseconds(80);
        _world.Links.Set(StreamWorld.HostOf(from), StreamWorld.HostOf(to), new LinkConditions { MinLatency = latency, MaxLatency = latency });
    }
}
