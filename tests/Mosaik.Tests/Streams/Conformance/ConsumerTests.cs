using Mosaik.Streams;

namespace Mosaik.Tests.Streams.Conformance;

/// <summary>Ports of Rust's consumer tests: rtt, auth and when.</summary>
public abstract class ConsumerTests : ConformanceTests
{
    [Fact]
    public Task Rtt_require_rtt_accepts_fast_peers() => RunAsync(async harness =>
    {
        var nodes = await harness.StartManyAsync(2);
        var producer = nodes[0].Streams.Produce<Data1>();
        var consumer = nodes[1].Streams.Consume(
            new ConsumerOptions<Data1>().Require(peer => peer.RttBelow(TimeSpan.FromSeconds(5))));
        await harness.DiscoverAllAsync(nodes);
        await harness.SubscribedAsync(consumer, 5);
        await harness.WithinAsync(producer.WriteAsync(new Data1("rtt-ok")));
        Assert.Equal("rtt-ok", (await harness.ReceiveAsync(consumer, 5)).Value);
    });

    [Fact]
    public Task Rtt_require_rtt_rejects_slow_peers() => RunAsync(async harness =>
    {
        var nodes = await harness.StartManyAsync(3);
        nodes[0].Streams.Produce<Data1>();
        var consumer = nodes[1].Streams.Consume(
            new ConsumerOptions<Data1>().Require(peer => peer.RttBelow(TimeSpan.FromTicks(1))));
        var other = nodes[2].Streams.Consume<Data1>();
        var seen = false;
        await harness.DiscoverAllAsync(nodes);
        await harness.SubscribedAsync(other);
        await harness.UntilAsync(
            () =>
            {
                seen |= consumer.Producers.Count > 0;
                return nodes[1].Discovery.Catalog.Get(nodes[0].Local.Id)?.Rtt is not null;
            },
            3,
            "the time is known");
        await harness.SettleAsync(3);
        Assert.Empty(consumer.Producers);
        Assert.False(seen); // not even for a moment
    });

    [Fact]
    public Task Auth_require_chaining() => RunAsync(async harness =>
    {
        var nodes = await harness.StartManyAsync(4);
        nodes[1].Discovery.AddTags("tag1", "tag2");
        nodes[2].Discovery.AddTags("tag1");
        nodes[3].Discovery.AddTags("tag3");
        foreach (var node in nodes[1..])
            node.Streams.Produce<Data1>();
        var consumer = nodes[0].Streams.Consume(new ConsumerOptions<Data1>()
            .Require(peer => peer.Tags.Contains("tag1"))
            .Require(peer => peer.Tags.Contains("tag2")));
        await harness.DiscoverAllAsync(nodes);
        await harness.SubscribedAsync(consumer, 2);
        await harness.SettleAsync(2);
        Assert.Equal(nodes[1].Local.Id, Assert.Single(consumer.Producers).ProducerId);
    });

    [Fact]
    public Task Auth_by_tag() => RunAsync(async harness =>
    {
        var nodes = await harness.StartManyAsync(3);
        nodes[1].Discovery.AddTags("tag1", "tag2");
        nodes[2].Discovery.AddTags("tag4", "tag5");
        var (p1, p2) = (nodes[1].Streams.Produce<Data1>(), nodes[2].Streams.Produce<Data1>());
        var restricted = nodes[0].Streams.Consume(
            new ConsumerOptions<Data1> { SubscribeIf = peer => peer.Tags.Contains("tag2") });
        var unrestricted = nodes[0].Streams.Consume<Data1>();
        await harness.DiscoverAllAsync(nodes);
        await harness.SubscribedAsync(restricted, 2);
        await harness.SubscribedAsync(unrestricted, 2, 2);
        await harness.SubscribedAsync(p1, 2, 2);
        await harness.SubscribedAsync(p2, 2);
        Assert.Equal(nodes[1].Local.Id, Assert.Single(restricted.Producers).ProducerId);
        Assert.Equal(
            nodes[1..].Select(n => n.Local.Id).ToHashSet(), unrestricted.Producers.Select(c => c.ProducerId).ToHashSet());
    });

    [Fact]
    public Task Auth_by_jwt_ticket() => RunAsync(async harness =>
    {
        var nodes = await harness.StartManyAsync(4);
        var jwt = new TestJwt("some-test-secret"u8.ToArray(), TestJwt.DefaultIssuer, new HarnessClock(harness));
        nodes[1].Discovery.AddTicket(jwt.Issue(nodes[1].Local.Id, harness.UtcNow.AddHours(1)));
        nodes[2].Discovery.AddTicket(jwt.Issue(nodes[2].Local.Id, harness.UtcNow.AddHours(-1)));
        var producers = nodes[1..].Select(n => n.Streams.Produce<Data1>()).ToArray();
        var consumer = nodes[0].Streams.Consume(new ConsumerOptions<Data1> { SubscribeIf = jwt.Accepts });
        await harness.DiscoverAllAsync(nodes);
        await harness.SubscribedAsync(consumer, 5);
        await harness.SettleAsync(5);
        Assert.Equal(nodes[1].Local.Id, Assert.Single(consumer.Producers).ProducerId);
        await harness.WithinAsync(producers[0].WriteAsync(new Data1("hello")));
        Assert.Equal("hello", (await harness.ReceiveAsync(consumer, 2)).Value);
    });

    [Fact]
    public Task Auth_dynamic_tag_reevaluation() => RunAsync(async harness =>
    {
        var nodes = await harness.StartManyAsync(3);
        nodes[1].Discovery.AddTags("leader");
        foreach (var node in nodes[1..])
            node.Streams.Produce<Data1>();
        var consumer = nodes[0].Streams.Consume(
            new ConsumerOptions<Data1> { SubscribeIf = peer => peer.Tags.Contains("leader") });
        await harness.DiscoverAllAsync(nodes);
        await harness.SubscribedAsync(consumer);
        Assert.Equal(nodes[1].Local.Id, Assert.Single(consumer.Producers).ProducerId);
        nodes[1].Discovery.RemoveTags("leader");
        await nodes[0].Discovery.FeedAsync(nodes[1].Discovery.Me);
        await harness.WithinAsync(consumer.When.Unsubscribed().WaitAsync());
        Assert.Empty(consumer.Producers);
        nodes[2].Discovery.AddTags("leader");
        await nodes[0].Discovery.FeedAsync(nodes[2].Discovery.Me);
        await harness.SubscribedAsync(consumer);
        Assert.Equal(nodes[2].Local.Id, Assert.Single(consumer.Producers).ProducerId);
    });

    [Fact]
    public Task When_smoke() => RunAsync(async harness =>
    {
        var nodes = await harness.StartManyAsync(4);
        var consumer = nodes[0].Streams.Consume<Data1>();
        await WhenScenario.RunAsync(harness, consumer.When, async i =>
        {
            nodes[i].Streams.Produce<Data1>();
            await harness.DialAsync(nodes[0], nodes[i]);
        }, i => nodes[i].DisposeAsync());
    });

    [Fact]
    public Task When_online_when() => RunAsync(async harness =>
    {
        var nodes = await harness.StartManyAsync(3);
        foreach (var node in nodes[1..])
            node.Discovery.AddTags("t1", "t2");
        var consumer = nodes[0].Streams.Consume(
            new ConsumerOptions<Data1> { OnlineWhen = c => c.AtLeast(2).WithTags("t1", "t2") });
        Assert.False(consumer.IsOnline);
        await harness.DiscoverAllAsync(nodes);
        nodes[1].Streams.Produce<Data1>();
        await harness.DialAsync(nodes[0], nodes[1]);
        await harness.SubscribedAsync(consumer);
        Assert.False(consumer.IsOnline);
        nodes[2].Streams.Produce<Data1>();
        await harness.DialAsync(nodes[0], nodes[2]);
        await harness.WithinAsync(consumer.When.Online().WaitAsync());
        await nodes[2].DisposeAsync();
        await harness.WithinAsync(consumer.When.Offline().WaitAsync());
    });

    [Fact]
    public Task When_online_when_catalog_removal() => RunAsync(async harness =>
    {
        var nodes = await harness.StartManyAsync(3);
        foreach (var node in nodes[1..])
        {
            node.Discovery.AddTags("trusted");
            node.Streams.Produce<Data1>();
        }

        var consumer = nodes[0].Streams.Consume(new ConsumerOptions<Data1>
        {
            SubscribeIf = peer => peer.Tags.Contains("trusted"),
            OnlineWhen = c => c.AtLeast(2),
        });
        await harness.DiscoverAllAsync(nodes);
        await harness.WithinAsync(consumer.When.Online().WaitAsync());
        nodes[1].Discovery.RemoveTags("trusted");
        await nodes[0].Discovery.FeedAsync(nodes[1].Discovery.Me);
        await harness.WithinAsync(consumer.When.Offline().WaitAsync());
    });

    [Fact]
    public Task When_online_when_default_is_immediate() => RunAsync(async harness =>
    {
        // Unlike in Rust, a consumer is online immediately only if its OnlineWhen condition allows that.
        var nodes = await harness.StartManyAsync(2);
        var immediate = nodes[0].Streams.Consume(new ConsumerOptions<Data1> { OnlineWhen = c => c.AtLeast(0) });
        Assert.True(immediate.IsOnline);
        await harness.WithinAsync(immediate.When.Online().WaitAsync(), 1);
        var consumer = nodes[0].Streams.Consume<Data1>();
        Assert.False(consumer.IsOnline);
        nodes[1].Streams.Produce<Data1>();
        await harness.DialAsync(nodes[0], nodes[1]);
        await harness.WithinAsync(consumer.When.Online().WaitAsync());
    });
}

public sealed class ConsumerVirtualTests : ConsumerTests
{
    internal override Task RunAsync(Func<ConformanceHarness, Task> test) => RunInVirtualTimeAsync(test);
}

public sealed class ConsumerUdpTests : ConsumerTests
{
    internal override Task RunAsync(Func<ConformanceHarness, Task> test) => RunOverUdpAsync(test);
}

/// <summary>Exposes the harness clock to ticket validators.</summary>
internal sealed class HarnessClock(ConformanceHarness harness) : TimeProvider
{
    public override DateTimeOffset GetUtcNow() => harness.UtcNow;
}

/// <summary>The scenario shared by the producer and consumer ports of Rust's when::smoke.</summary>
internal static class WhenScenario
{
    /// <param name="harness">The test harness.</param>
    /// <param name="when">The conditions of the producer or consumer under test.</param>
    /// <param name="connect">Connects node 1, 2 or 3 as a counterpart.</param>
    /// <param name="leave">Disposes a counterpart's node.</param>
    public static async Task RunAsync(ConformanceHarness harness, StreamWhen when, Func<int, Task> connect, Func<int, ValueTask> leave)
    {
        var subscribed = when.Subscribed();
        var two = when.Subscribed().AtLeast(2);
        var fewer = two.Not();
        var unsubscribed = when.Unsubscribed();
        Assert.Equal((false, false, true, true), (subscribed.IsMet, two.IsMet, fewer.IsMet, unsubscribed.IsMet));
        Assert.False(await ConformanceHarness.PollAsync(subscribed));
        Assert.False(await ConformanceHarness.PollAsync(two));
        Assert.True(await ConformanceHarness.PollAsync(fewer.Clone()));
        Assert.True(await ConformanceHarness.PollAsync(unsubscribed.Clone()));

        await connect(1);
        await harness.WithinAsync(subscribed.WaitAsync());
        Assert.False(await ConformanceHarness.PollAsync(two));

        await connect(2);
        await harness.WithinAsync(two.WaitAsync());
        Assert.False(fewer.IsMet);
        Assert.False(unsubscribed.IsMet);
        Assert.True(await ConformanceHarness.PollAsync(subscribed.Clone()));
        Assert.True(await ConformanceHarness.PollAsync(two.Clone()));
        Assert.False(await ConformanceHarness.PollAsync(fewer.Clone()));

        var fallen = fewer.WaitAsync();
        await leave(2);
        await harness.WithinAsync(fallen);
        Assert.False(await ConformanceHarness.PollAsync(two.Clone()));
        Assert.True(await ConformanceHarness.PollAsync(fewer.Clone()));

        await connect(3);
        await harness.WithinAsync(two.WaitAsync());
        Assert.True(await ConformanceHarness.PollAsync(two.Clone()));
        Assert.False(await ConformanceHarness.PollAsync(fewer.Clone()));
    }
}
