using System.Buffers;
using System.Text;
using Mosaik.Primitives;
using Mosaik.Streams;

namespace Mosaik.Tests.Streams.Conformance;

/// <summary>Ports of Rust's stream smoke tests.</summary>
public abstract class SmokeTests : ConformanceTests
{
    [Fact]
    public Task Send_recv() => RunAsync(async harness =>
    {
        var nodes = await harness.StartManyAsync(3);
        var producer = nodes[0].Streams.Produce<string>();
        Consumer<string>[] consumers = [nodes[1].Streams.Consume<string>(), nodes[2].Streams.Consume<string>()];
        await harness.DialAsync(nodes[1], nodes[0]);
        await harness.DialAsync(nodes[2], nodes[0]);
        await harness.SubscribedAsync(producer, count: 2);
        for (var i = 0; i < 100; i++)
            await harness.WithinAsync(producer.WriteAsync("hello from n0"));
        foreach (var consumer in consumers)
        {
            for (var i = 0; i < 100; i++)
                Assert.Equal("hello from n0", await harness.ReceiveAsync(consumer));
            Assert.Equal(100, consumer.Stats.Datums);
        }
    });

    [Fact]
    public Task Subscription_triggers_catalog_sync() => RunAsync(async harness =>
    {
        var nodes = await harness.StartManyAsync(2);
        nodes[0].Discovery.AddTags("tag1");
        nodes[0].Discovery.AddTags("tag2", "tag3");
        nodes[0].Streams.Produce<string>();
        Assert.True(await nodes[1].Discovery.InsertAsync(nodes[0].Discovery.Me.Entry));
        Assert.Equal(1, nodes[1].Discovery.Catalog.PeersCount);

        // An isolated node contacts unsigned peers in its next join round. In real time, that round can finish before the next statement.
        if (harness is VirtualHarness)
        {
            Assert.Single(nodes[1].Discovery.Catalog.UnsignedPeers);
            Assert.Equal(0, nodes[0].Discovery.Catalog.PeersCount);
        }

        var consumer = nodes[1].Streams.Consume<string>();
        await harness.SubscribedAsync(consumer);
        if (harness is UdpHarness) // after a join round, the producer can accept the consumer before its own signed entry has arrived
            await harness.UntilAsync(() => nodes[1].Discovery.Catalog.SignedPeersCount == 1, 3, "the signed entry has arrived");
        var signed = Assert.Single(nodes[1].Discovery.Catalog.SignedPeers);
        Assert.Equal(3, signed.Entry.Tags.Count);
        Assert.Equal(nodes[1].Local.Id, Assert.Single(nodes[0].Discovery.Catalog.SignedPeers).Id);
    });

    [Fact]
    public Task Custom_stream_id() => RunAsync(async harness =>
    {
        var nodes = await harness.StartManyAsync(2);
        StreamId[] ids = ["stream1234", "stream5678"];
        var producers = ids.Select(id => nodes[0].Streams.Produce(new ProducerOptions<string> { StreamId = id })).ToArray();
        var consumers = ids.Select(id => nodes[1].Streams.Consume(new ConsumerOptions<string> { StreamId = id })).ToArray();
        Assert.Equal(
            "67502aa345d1dfdc945219d3c783a1e3448ba4db3ff45c273d37902ee3522c01",
            Convert.ToHexStringLower(((UniqueId)producers[0].StreamId).AsSpan()));
        await harness.DialAsync(nodes[1], nodes[0]);
        for (var i = 0; i < 2; i++)
        {
            await harness.SubscribedAsync(consumers[i]);
            await harness.WithinAsync(producers[i].WriteAsync($"message {i}"));
        }

        for (var i = 0; i < 2; i++)
        {
            Assert.Equal($"message {i}", await harness.ReceiveAsync(consumers[i]));
            Assert.Equal(ReceiveResult.Empty, consumers[i].TryReceive(out _));
        }
    });

    [Fact]
    public Task Custom_datum_encoding() => RunAsync(async harness =>
    {
        var nodes = await harness.StartManyAsync(2);
        var producer = nodes[0].Streams.Produce<RawText>(); // a datum that encodes itself
        var consumer = nodes[1].Streams.Consume(new ConsumerOptions<RawText> { Codec = DatumCodec.Of<RawText>() });
        await harness.DiscoverAllAsync(nodes);
        await harness.SubscribedAsync(consumer);
        await harness.SubscribedAsync(producer);
        await harness.WithinAsync(producer.WriteAsync(new RawText("hello custom encoding")));
        Assert.Equal("hello custom encoding-custom-decode", (await harness.ReceiveAsync(consumer)).Text);
        Assert.Equal(21, consumer.Stats.Bytes); // nothing is added to the codec's bytes
    });

    [Fact]
    public Task Stream_def() => RunAsync(async harness =>
    {
        var definition = new StreamDefinition<string>("my-stream1");
        var nodes = await harness.StartManyAsync(2);
        var producer = definition.Producer(nodes[0].Streams);
        var consumer = definition.Consumer(nodes[1].Streams);
        Assert.Equal("my-stream1", producer.StreamId);
        Assert.Equal(producer.StreamId, consumer.StreamId);
        await harness.DialAsync(nodes[1], nodes[0]);
        await harness.SubscribedAsync(consumer);
        await harness.WithinAsync(producer.WriteAsync("x"));
        Assert.Equal("x", await harness.ReceiveAsync(consumer));
    });

    internal sealed record RawText(string Text) : IDatum<RawText>
    {
        public static void Encode(RawText datum, IBufferWriter<byte> writer) => writer.Write(Encoding.UTF8.GetBytes(datum.Text));

        public static bool TryDecode(ReadOnlySpan<byte> payload, out RawText datum)
        {
            datum = new RawText(Encoding.UTF8.GetString(payload) + "-custom-decode");
            return true;
        }
    }
}

public sealed class SmokeVirtualTests : SmokeTests
{
    internal override Task RunAsync(Func<ConformanceHarness, Task> test) => RunInVirtualTimeAsync(test);
}

public sealed class SmokeUdpTests : SmokeTests
{
    internal override Task RunAsync(Func<ConformanceHarness, Task> test) => RunOverUdpAsync(test);
}
