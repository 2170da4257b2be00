using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.Tests.Streams.Conformance;

/// <summary>Ports of Rust's stream macro tests to <see cref="StreamDefinition{T}"/>.</summary>
public abstract class DeclareTests : ConformanceTests
{
    private const string SecondIssuer = "mosaik.test.jwt.beta";

    [Fact]
    public Task Simple() => RunAsync(harness => AssertDeliversAsync(harness, new StreamDefinition<Data1>(), "all::Data1"));

    [Fact]
    public Task Named() => RunAsync(harness => AssertDeliversAsync(harness, new StreamDefinition<Data1>("named.stream"), "named.stream"));

    [Fact]
    public Task Configured() => RunAsync(harness => AssertDeliversAsync(
        harness,
        new StreamDefinition<Data1>("configured.stream")
        {
            ConsumersMust = [_ => true],
            ProducersMust = [_ => true],
            ProducerOnlineWhen = c => c.AtLeast(1),
        },
        "configured.stream"));

    [Fact]
    public Task Const_id() => RunAsync(harness => AssertDeliversAsync(harness, new StreamDefinition<Data1>("const.stream"), "const.stream"));

    [Fact]
    public Task Producer_only() => RunAsync(async harness =>
    {
        var nodes = await harness.StartManyAsync(2);
        var producer = new StreamDefinition<Data1>("producer.only").ForProducers.Producer(nodes[0].Streams);
        var consumer = nodes[1].Streams.Consume(new ConsumerOptions<Data1> { StreamId = "producer.only" });
        await harness.DiscoverAllAsync(nodes);
        await harness.SubscribedAsync(consumer);
        await AssertDeliversAsync(harness, producer, consumer);
    });

    [Fact]
    public Task Producer_require() => RunAsync(async harness =>
    {
        var definition = new StreamDefinition<Data1>("tagged.producer.stream")
        {
            ConsumersMust = [peer => peer.Tags.Contains("trusted")],
        };
        var nodes = await harness.StartManyAsync(3);
        nodes[1].Discovery.AddTags("trusted");
        var producer = definition.Producer(nodes[0].Streams);
        await harness.DiscoverAllAsync(nodes);
        var consumers = nodes[1..].Select(n => definition.Consumer(n.Streams)).ToArray();
        await harness.SubscribedAsync(consumers[0]);
        await AssertDeliversAsync(harness, producer, consumers[0]);
        await ProducerTests.RefusedAsync(harness, consumers[1], nodes[0]);
        await harness.SettleAsync(2);
        Assert.False(consumers[1].When.Subscribed().IsMet);
    });

    [Fact]
    public Task Consumer_require() => RunAsync(async harness =>
    {
        var definition = new StreamDefinition<Data1>("tagged.consumer.stream")
        {
            ProducersMust = [peer => peer.Tags.Contains("trusted")],
        };
        var nodes = await harness.StartManyAsync(3);
        nodes[1].Discovery.AddTags("trusted");
        var producers = nodes[1..].Select(n => definition.Producer(n.Streams)).ToArray();
        var consumer = definition.ForConsumers.Consumer(nodes[0].Streams);
        await harness.DiscoverAllAsync(nodes);
        await harness.SubscribedAsync(consumer);
        await harness.SettleAsync(2);
        Assert.Equal(nodes[1].Local.Id, Assert.Single(consumer.Producers).ProducerId);
        await AssertDeliversAsync(harness, producers[0], consumer);
    });

    [Fact]
    public Task Require_ticket() => RunAsync(async harness =>
    {
        var jwt = new TestJwt(TestJwt.DefaultKey, TestJwt.DefaultIssuer);
        var definition = new StreamDefinition<Data1>("ticketed.stream") { ConsumerTickets = [jwt], ProducerTickets = [jwt] };
        var nodes = await harness.StartManyAsync(4);
        AddTicket(jwt, nodes[0], harness, 1);
        AddTicket(jwt, nodes[1], harness, 1);
        AddTicket(jwt, nodes[2], harness, -1);
        var producer = definition.Producer(nodes[0].Streams);
        await harness.DiscoverAllAsync(nodes);
        var consumers = nodes[1..].Select(n => definition.Consumer(n.Streams)).ToArray();
        await harness.SubscribedAsync(consumers[0]);
        foreach (var consumer in consumers[1..])
            await ProducerTests.RefusedAsync(harness, consumer, nodes[0]);
        await harness.SettleAsync(3);
        Assert.All(consumers[1..], consumer => Assert.False(consumer.When.Subscribed().IsMet));
        await AssertDeliversAsync(harness, producer, consumers[0]);
    });

    [Fact]
    public Task Producer_require_ticket() => RunAsync(async harness =>
    {
        var jwt = new TestJwt(TestJwt.DefaultKey, TestJwt.DefaultIssuer);
        var definition = new StreamDefinition<Data1>("producer.ticketed") { ConsumerTickets = [jwt] };
        var nodes = await harness.StartManyAsync(4);
        AddTicket(jwt, nodes[1], harness, 1);
        AddTicket(new TestJwt(TestJwt.DefaultKey, "somebody else"), nodes[3], harness, 1);
        var producer = definition.Producer(nodes[0].Streams);
        await harness.DiscoverAllAsync(nodes);
        var consumers = nodes[1..].Select(n => definition.Consumer(n.Streams)).ToArray();
        await harness.SubscribedAsync(consumers[0]);
        foreach (var consumer in consumers[1..])
            await ProducerTests.RefusedAsync(harness, consumer, nodes[0]);
        await harness.SettleAsync(2);
        Assert.All(consumers[1..], consumer => Assert.False(consumer.When.Subscribed().IsMet));
        await AssertDeliversAsync(harness, producer, consumers[0]);
    });

    [Fact]
    public Task Consumer_require_ticket() => RunAsync(async harness =>
    {
        var jwt = new TestJwt(TestJwt.DefaultKey, TestJwt.DefaultIssuer);
        var definition = new StreamDefinition<Data1>("consumer.ticketed") { ProducerTickets = [jwt] };
        var nodes = await harness.StartManyAsync(3);
        AddTicket(jwt, nodes[1], harness, 1);
        var producers = nodes[1..].Select(n => definition.Producer(n.Streams)).ToArray();
        var consumer = definition.Consumer(nodes[0].Streams);
        await harness.DiscoverAllAsync(nodes);
        await harness.SubscribedAsync(consumer);
        await harness.SettleAsync(2);
        Assert.Equal(nodes[1].Local.Id, Assert.Single(consumer.Producers).ProducerId);
        await AssertDeliversAsync(harness, producers[0], consumer);
    });

    [Fact]
    public Task Multiple_require_ticket() => RunAsync(async harness =>
    {
        var alpha = new TestJwt(TestJwt.DefaultKey, TestJwt.DefaultIssuer);
        var beta = new TestJwt(UniqueId.Hash("beta"u8).AsSpan().ToArray(), SecondIssuer);
        var definition = new StreamDefinition<Data1>("twice.ticketed") { ConsumerTickets = [alpha, beta] };
        var nodes = await harness.StartManyAsync(4);
        AddTicket(alpha, nodes[1], harness, 1);
        AddTicket(beta, nodes[1], harness, 1);
        AddTicket(alpha, nodes[2], harness, 1);
        AddTicket(beta, nodes[3], harness, 1);
        var producer = definition.Producer(nodes[0].Streams);
        await harness.DiscoverAllAsync(nodes);
        var consumers = nodes[1..].Select(n => definition.Consumer(n.Streams)).ToArray();
        await harness.SubscribedAsync(consumers[0]);
        foreach (var consumer in consumers[1..])
            await ProducerTests.RefusedAsync(harness, consumer, nodes[0]);
        await harness.SettleAsync(3);
        Assert.All(consumers[1..], consumer => Assert.False(consumer.When.Subscribed().IsMet));
        await AssertDeliversAsync(harness, producer, consumers[0]);
    });

    private static void AddTicket(TestJwt jwt, Network node, ConformanceHarness harness, int hours) =>
        node.Discovery.AddTicket(jwt.Issue(node.Local.Id, harness.UtcNow.AddHours(hours)));

    private static async Task AssertDeliversAsync(ConformanceHarness harness, StreamDefinition<Data1> definition, StreamId id)
    {
        var nodes = await harness.StartManyAsync(2);
        Assert.Equal(id, definition.StreamId);
        var opening = definition.OnlineProducerAsync(nodes[0].Streams).AsTask();
        var consuming = definition.OnlineConsumerAsync(nodes[1].Streams).AsTask();
        await harness.DiscoverAllAsync(nodes);
        var producer = await harness.WithinAsync(new ValueTask<Producer<Data1>>(opening));
        var consumer = await harness.WithinAsync(new ValueTask<Consumer<Data1>>(consuming));
        Assert.Equal((id, id), (producer.StreamId, consumer.StreamId));
        await AssertDeliversAsync(harness, producer, consumer);
    }

    private static async Task AssertDeliversAsync(ConformanceHarness harness, Producer<Data1> producer, Consumer<Data1> consumer)
    {
        await harness.WithinAsync(producer.WriteAsync(new Data1("it flows")));
        Assert.Equal("it flows", (await harness.ReceiveAsync(consumer)).Value);
    }
}

public sealed class DeclareVirtualTests : DeclareTests
{
    internal override Task RunAsync(Func<ConformanceHarness, Task> test) => RunInVirtualTimeAsync(test);
}

public sealed class DeclareUdpTests : DeclareTests
{
    internal override Task RunAsync(Func<ConformanceHarness, Task> test) => RunOverUdpAsync(test);
}
