using Mosaik.Collections;
using Mosaik.Streams;
using Mosaik.Testing;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Streams;

/// <summary>Tests that each way of bounding a wait reports why the wait was pending, with the exception type that it always had.</summary>
public sealed class WaitReasonTests : IDisposable
{
    private static readonly TimeSpan Limit = TimeSpan.FromSeconds(2);
    private readonly SimulatedWorld _world = new(1);
    private readonly ListLogger _log = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Every_read_says_that_no_producer_is_known() => Run(async (_, node) =>
    {
        const string Reason = "No known peer produces the stream.";
        var consumer = node.Streams.Consume<int>("prices");
        await AssertCanceledAsync(Reason, async token => await consumer.ReadAsync(token));
        await AssertCanceledAsync(Reason, token => consumer.WaitToReadAsync(token).AsTask());
        await AssertCanceledAsync(Reason, token => consumer.ReadBatchAsync(new int[1], token).AsTask());
        await AssertCanceledAsync(Reason, async token => await consumer.GetAsyncEnumerator(token).MoveNextAsync());
        await AssertCanceledAsync(Reason, token => consumer.When.Online().WaitAsync(token).AsTask());
        await AssertCanceledAsync(Reason, token => consumer.When.Subscribed().WaitAsync(Timeout.InfiniteTimeSpan, token).AsTask(), keepsToken: false);
        await AssertTimeoutAsync(Reason, consumer.When.Online().WaitAsync(Limit));
        await AssertTimeoutAsync(Reason, consumer.When.Subscribed().WaitAsync(Limit));
        node.Streams.Produce<int>("prices");
        AssertSays("set IncludeOwnNode", consumer.WaitReason);
    });

    [Fact]
    public void Both_sides_name_the_rule_that_keeps_them_apart() => Run(async (a, b) =>
    {
        var producer = a.Streams.Produce("refusing", new ProducerOptions<int> { AcceptIf = _ => false });
        var refused = b.Streams.Consume<int>("refusing");
        a.Streams.Produce<int>("distrusted");
        var distrusting = b.Streams.Consume("distrusted", new ConsumerOptions<int> { SubscribeIf = _ => false });
        await _world.DelayAsync(Limit);
        await AssertCanceledAsync($"rejected consumer {b.Local.Id:N}: 10403 (NotAllowed)", token => producer.WriteAsync(1, token).AsTask());
        AssertSays($"Producer {a.Local.Id:N} has closed the subscription: 10403 (NotAllowed)", refused.WaitReason);
        AssertSays("is not allowed by this consumer's SubscribeIf", distrusting.WaitReason);
    });

    [Fact]
    public void A_connected_stream_says_what_else_is_missing() => Run(async (a, b) =>
    {
        var producer = a.Streams.Produce("prices", new ProducerOptions<byte[]> { BufferSize = 1, StallTimeout = Timeout.InfiniteTimeSpan });
        var consumer = b.Streams.Consume("prices", new ConsumerOptions<byte[]> { QueueSize = 1 });
        await producer.When.Online();
        await consumer.When.Online();
        Assert.Null(producer.WaitReason);
        Assert.Null(producer.When.Subscribed().WaitReason);
        AssertSays("have sent no further message", consumer.WaitReason);
        AssertSays("is online", producer.When.Offline().WaitReason);
        await AssertTimeoutAsync("1 connected consumer, and the condition requires at least 2", producer.When.Subscribed().AtLeast(2).WaitAsync(Limit));
        AssertSays("0 matching consumers", producer.When.Subscribed().WithTags("eu").WaitReason);

        while (producer.TryWrite(new byte[1_000_000]))
            await _world.DelayAsync(TimeSpan.FromSeconds(1));
        Assert.Null(consumer.WaitReason);
        await AssertCanceledAsync($"throttled by consumer {b.Local.Id:N}", token => producer.WriteAsync([1], token).AsTask());
        await AssertCanceledAsync($"Consumer {b.Local.Id:N} has not acknowledged", token => producer.FlushAsync(token).AsTask());
    });

    [Fact]
    public void A_write_without_a_token_logs_its_reason_once() => Run(async (node, _) =>
    {
        var write = node.Streams.Produce<int>("prices").WriteAsync(1).AsTask();
        await _world.DelayAsync(TimeSpan.FromSeconds(9));
        Assert.DoesNotContain(_log.Lines, line => line.Id == 3903);
        await _world.DelayAsync(TimeSpan.FromMinutes(3));
        AssertSays("0 connected consumers", Assert.Single(_log.Lines, line => line.Id == 3903).Text);
        Assert.False(write.IsCompleted);
    });

    [Fact]
    public void A_collection_gives_the_reason_of_its_readiness_check() => Run(async (a, b) =>
    {
        const string Reason = "The map \"stock\" has no leader: 1 of the 2 voters needed to bootstrap the group are reachable";
        var options = new CollectionOptions { Safety = Mosaik.Groups.Safety.Majority(2) };
        var map = a.Collections.Map<string, int>("stock", options);
        await AssertTimeoutAsync(Reason, map.When.Online().WaitAsync(Limit));
        await AssertCanceledAsync(Reason, token => map.When.Online().WaitAsync(token).AsTask());
        AssertSays(Reason, map.When.Online().WaitReason);

        b.Collections.Map<string, int>("stock", options);
        await map.When.Online();
        Assert.Null(map.When.Online().WaitReason);
        await _world.DelayAsync(TimeSpan.FromSeconds(20));
        await AssertTimeoutAsync("the commit index is", map.When.Updated().WaitAsync(Limit));
    });

    [Fact]
    public void A_canceled_feed_says_why_its_group_applies_nothing() => Run(async (node, _) =>
    {
        var group = node.Groups.Join(
            Groups.GroupWorld.Key, () => new Groups.Book.BookCounter(), new() { Safety = Mosaik.Groups.Safety.Majority(2), WatchCapacity = 10 });
        await AssertCanceledAsync("has no leader", async token => await group.WatchAsync(default, token).FirstAsync(token));
    });

    [Fact]
    public void A_consumer_that_skips_every_message_says_so() => Run(async (a, b) =>
    {
        var format = Mosaik.Primitives.DatumFormat.Json();
        var consumer = b.Streams.Consume("prices", new ConsumerOptions<int> { Format = format, SkipUndecodable = true });
        await a.Streams.Produce("prices", new ProducerOptions<string> { Format = format }).WriteAsync("cheap");
        await AssertCanceledAsync("no further message that this consumer can decode", async token => await consumer.ReadAsync(token));
    });

    [Fact]
    public void A_node_without_a_way_to_find_peers_says_so() => _world.Run(async () =>
    {
        const string Reason = "This node has no way to find a peer.";
        var node = await _world.StartAsync("alone");
        AssertSays(Reason, node.Streams.Produce<int>("a").WaitReason);
        AssertSays(Reason, node.Streams.Consume<int>("b").WaitReason);
        AssertSays(Reason, node.Collections.MapReader<string, int>("c").When.Online().WaitReason);
        AssertSays(Reason, node.Collections.Cache<string, int>("d").When.WaitReason);
    });

    private static void AssertSays(string expected, string? reason) =>
        Assert.True(reason?.Contains(expected, StringComparison.Ordinal), $"Expected \"{expected}\" in \"{reason}\".");

    private static async Task AssertTimeoutAsync(string reason, ValueTask wait) =>
        AssertSays(reason, (await Assert.ThrowsAsync<TimeoutException>(wait.AsTask)).Message);

    private async Task AssertCanceledAsync(string reason, Func<CancellationToken, Task> wait, bool keepsToken = true)
    {
        using var source = new CancellationTokenSource(Limit, _world.Time);
        var error = await Assert.ThrowsAsync<OperationCanceledException>(() => wait(source.Token));
        AssertSays(reason, error.Message);
        if (keepsToken)
            Assert.Equal(source.Token, error.CancellationToken);
    }

    private void Run(Func<Network, Network, Task> scenario) => _world.Run(async () =>
        await scenario(await _world.StartAsync("shop", new NetworkOptions { LoggerFactory = _log }), await _world.StartAsync("shop")));
}
