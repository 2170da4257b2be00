using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Streams.Protocol;

namespace Mosaik.Tests.Streams;

/// <summary>A stream whose message type has a different name in Rust is advertised and looked up under both ids.</summary>
public sealed class StreamNameTests : IDisposable
{
    private static readonly StreamId Own = "System::Collections::Generic::IList<i32>";
    private static readonly StreamId InRust = "alloc::vec::Vec<i32>";
    private readonly StreamWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Theory]
    [InlineData(typeof(IEnumerable<string>), "alloc::vec::Vec<alloc::string::String>")]
    [InlineData(typeof(ICollection<int>), "alloc::vec::Vec<i32>")]
    [InlineData(typeof(IList<IList<int>>), "alloc::vec::Vec<alloc::vec::Vec<i32>>")]
    [InlineData(typeof(ISet<Guid>), "std::collections::hash::set::HashSet<uuid::Uuid>")]
    [InlineData(typeof(IDictionary<int, decimal>), "std::collections::hash::map::HashMap<i32, rust_decimal::decimal::Decimal>")]
    [InlineData(typeof(DateTimeOffset), "chrono::datetime::DateTime<chrono::offset::utc::Utc>")]
    [InlineData(typeof((DateOnly, TimeOnly?)), "(chrono::naive::date::NaiveDate, core::option::Option<chrono::naive::time::NaiveTime>)")]
    [InlineData(typeof(List<int>), null)]
    [InlineData(typeof(StreamNameTests), null)]
    public void Types_map_to_their_Rust_names(Type type, string? name) => Assert.Equal(name, WireNames.GetRustName(type));

    [Fact]
    public void A_consumer_finds_the_stream_by_either_id_and_is_answered_with_it() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        var producer = node.Streams.Produce<IList<int>>();
        Assert.Equal(Own, producer.StreamId);
        Assert.Equal(Sorted(Own, InRust), Listed(node));
        var raw = new RawStreamPeer(_world);
        await raw.IntroduceAsync(node);
        await raw.SubscribeAsync(node, Own); // also verifies the id in the response
        await raw.SubscribeAsync(node, InRust);
        await producer.DisposeAsync();
        Assert.Empty(Listed(node));
    });

    [Fact]
    public void A_producer_is_asked_for_the_id_that_it_lists() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        var consumer = node.Streams.Consume(new StreamDefinition<IList<int>>());
        var raw = new RawStreamPeer(_world);
        await raw.IntroduceAsync(node, InRust);
        var (handshake, bytes) = await raw.AcceptHandshakeAsync();
        Assert.Equal(new StreamHandshake(_world.Id, InRust).Encode(), handshake);
        await bytes.WriteAsync(RawStreamPeer.Handshake(_world.Id, InRust));
        await _world.WithinAsync(consumer.When.Subscribed().WaitAsync());

        // The subscription survives when the producer lists both ids, and then only the other id.
        foreach (var listed in (StreamId[][])[[InRust, Own], [Own]])
        {
            await _world.DelayAsync(1);
            await raw.IntroduceAsync(node, listed);
            await _world.DelayAsync(1);
            Assert.True(Assert.Single(consumer.Producers).IsConnected);
        }
    });

    [Fact]
    public void Different_list_types_interoperate() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        var producer = nodes[0].Streams.Produce<IList<int>>();
        var consumer = nodes[1].Streams.Consume<List<int>>();
        var reverse = nodes[0].Streams.Consume<ICollection<long>>();
        var other = nodes[1].Streams.Produce<long[]>();
        await _world.SyncAsync(nodes);
        await _world.WithinAsync(producer.When.Subscribed().WaitAsync());
        await _world.WithinAsync(other.When.Subscribed().WaitAsync());
        await producer.WriteAsync([1, 2]);
        await other.WriteAsync([3]);
        Assert.Equal([1, 2], (await _world.TakeAsync(consumer, 1))[0]);
        Assert.Equal([3L], (await _world.TakeAsync(reverse, 1))[0]);
    });

    [Fact]
    public void A_node_that_produces_both_keeps_them_apart() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        var own = nodes[0].Streams.Produce<IList<int>>();
        var vec = nodes[0].Streams.Produce<List<int>>();
        Assert.Equal(Sorted(Own, InRust), Listed(nodes[0]));
        var ownConsumer = nodes[1].Streams.Consume<IList<int>>();
        var vecConsumer = nodes[1].Streams.Consume<List<int>>();
        await _world.SyncAsync(nodes);
        await _world.WithinAsync(own.When.Subscribed().WaitAsync());
        await _world.WithinAsync(vec.When.Subscribed().WaitAsync());
        await own.WriteAsync([1]);
        await vec.WriteAsync([2]);
        Assert.Equal([1], (await _world.TakeAsync(ownConsumer, 1))[0]);
        Assert.Equal([2], (await _world.TakeAsync(vecConsumer, 1))[0]);

        await vec.DisposeAsync();
        Assert.Equal(Sorted(Own, InRust), Listed(nodes[0])); // the second id of the one that is left
        await own.DisposeAsync();
        Assert.Empty(Listed(nodes[0]));
    });

    [Fact]
    public void An_explicitly_named_stream_has_one_id() => _world.Run(async () =>
    {
        var node = await _world.StartAsync();
        node.Streams.Produce<IList<int>>("numbers");
        Assert.Equal([(StreamId)"numbers"], Listed(node));
    });

    private static StreamId[] Sorted(params StreamId[] ids) => [.. ids.OrderBy(static id => (UniqueId)id)];

    private static StreamId[] Listed(Network node) => Sorted([.. node.Discovery.Me.Entry.Streams]);
}
