using System.Text.Json;
using System.Text.Json.Serialization;
using Mosaik.Codecs.Protocol;
using Mosaik.Collections;
using Mosaik.Diagnostics;
using Mosaik.Functions;
using Mosaik.Functions.Driver;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Tests.Networking;
using PolyType;

namespace Mosaik.Tests.Streams;

/// <summary>Tests that streams, broadcasts and caches never misread a JSON type of another release, and accept compatible changes.</summary>
public sealed class JsonSchemaTests : IDisposable
{
    private static readonly DatumFormat Json = DatumFormat.Json();
    private static readonly DatumFormat Web = DatumFormat.Json(new JsonSerializerOptions(JsonSerializerDefaults.Web));
    private readonly StreamWorld _world = new();
    private readonly ListLogger _log = new();

    public enum State { Open, Paid }

    public enum RenumberedState { Paid, Open }

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Changes_that_would_be_misread_are_refused_with_a_remedy()
    {
        Assert.Contains("[FormerName(\"Amount\")]", FindConflict<Renamed, Payment>(), StringComparison.Ordinal);
        Assert.Contains("State.Paid has the number", FindConflict<Box<RenumberedState>, Box<State>>(), StringComparison.Ordinal);
        Assert.Contains("value.Inner.Amount", FindConflict<Box<Payment>, Outer>(), StringComparison.Ordinal);
        Assert.Contains("the same serializer options", FindConflict<Payment, Payment>(sender: Web), StringComparison.Ordinal);
    }

    [Fact]
    public void Compatible_changes_are_accepted_in_both_directions()
    {
        AssertCompatible<Longer, Payment>();
        AssertCompatible<Subset, Payment>();
        AssertCompatible<Declared, Payment>();
        AssertCompatible<RemovedOnPurpose, Payment>();
        AssertCompatible<AddedOnPurpose, Payment>();
        AssertCompatible<JsonElement, Payment>();
        AssertCompatible<Dictionary<string, long>, Payment>();
        AssertCompatible<NewEvent, OldEvent>();
        Assert.Null(FindConflict<Payment, Payment>(receiver: Web));
    }

    [Fact]
    public void A_consumer_refuses_a_renamed_property_and_degrades_the_status() => _world.Run(async () =>
    {
        var (old, updated) = (await _world.StartAsync(), await _world.StartAsync(log: _log));
        List<DatumLoss> losses = [];
        var producer = old.Streams.Produce("payments", new ProducerOptions<Payment> { Format = Json });
        var refusing = updated.Streams.Consume("payments", new ConsumerOptions<Renamed> { Format = Json, OnLoss = losses.Add });
        var third = await _world.StartAsync();
        var withoutCallback = third.Streams.Consume("payments", new ConsumerOptions<Renamed> { Format = Json });
        var declared = updated.Streams.Consume("payments", new ConsumerOptions<Declared> { Format = Json });
        await _world.SyncAsync(old, updated, third);
        await _world.WithinAsync(declared.When.Subscribed().WaitAsync());
        await producer.WriteAsync(new(1, 500));
        Assert.Equal([new Declared(1, 500)], await _world.TakeAsync(declared, 1));
        await _world.DelayAsync(20);

        Assert.Equal(0, refusing.Count);
        Assert.False(withoutCallback.TryRead(out _)); // a refused producer fails no read, so a rollout can continue
        Assert.Contains("value.Cents", losses[0].Message, StringComparison.Ordinal);
        Assert.Contains("FormerName", Assert.Single(_log.Lines, line => line.Id == 3200).Text, StringComparison.Ordinal);
        Assert.Equal(FindingLevel.Degraded, Assert.Single(updated.Streams.ReadFindings(), finding => finding.Code == "type-mismatch").Level);
    });

    [Fact]
    public void A_stream_keeps_the_subclasses_that_only_their_shapes_declare() => _world.Run(async () =>
    {
        var (sender, receiver) = (await _world.StartAsync(), await _world.StartAsync());
        var producer = sender.Streams.Produce("figures", new ProducerOptions<Box<Figure>> { Format = Json });
        var consumer = receiver.Streams.Consume("figures", new ConsumerOptions<Box<Figure>> { Format = Json });
        await _world.SyncAsync(sender, receiver);
        await producer.WriteAsync(new(new Circle(3)));
        Assert.Equal([new Box<Figure>(new Circle(3))], await _world.TakeAsync(consumer, 1));
    });

    [Fact]
    public void A_function_keeps_the_subclasses_that_only_their_shapes_declare() => _world.Run(async () =>
    {
        var (client, server) = (await _world.StartAsync(), await _world.StartAsync());
        var grow = new FunctionDefinition<Box<Figure>, Figure>("grow") { Format = Json };
        server.Functions.Serve(grow, static (box, _) => new Circle(((Circle)box.Inner).Radius + 1));
        var caller = client.Functions.Caller(grow);
        await _world.SyncAsync(client, server);
        Assert.Equal(new Circle(4), await caller.CallAsync(new Box<Figure>(new Circle(3))));
    });

    [Fact]
    public void No_subclass_is_stored_or_sent_as_its_base_class()
    {
        Action[] writes = [() => Store<Figure>(new Circle(3)), () => Store(new Box<Figure>(new Circle(3))), () => Store<List<Figure>>([new Circle(3)])];
        Assert.All(writes, static write => Assert.Contains("[JsonDerivedType", Assert.Throws<InvalidDataException>(write).Message, StringComparison.Ordinal));
        Assert.Throws<InvalidDataException>(static () => Store(new Box<Animal>(new Dog(4))));
        Assert.Throws<DatumEncodingException>(static () => new BodyCodec<Box<Animal>>(Json).Encode(new(new Dog(4)), maxBytes: 1000));

        static void Store<T>(T value) => ValueCodec.Create<T>(Json, "figures").Encode(value);
    }

    [Fact]
    public void A_broadcast_refuses_a_renamed_property() => _world.Run(async () =>
    {
        var (old, updated) = (await _world.StartAsync(), await _world.StartAsync(log: _log));
        var sender = old.Streams.Broadcast<Payment>("payments", new BroadcastOptions { Format = Json });
        _ = updated.Streams.Broadcast<Renamed>("payments", new BroadcastOptions { Format = Json });
        await _world.SyncAsync(old, updated);
        await sender.SendAsync(new(1, 500));
        await _world.DelayAsync(10);

        Assert.Equal(0, updated.Streams.GetCounters().Single(static counters => !counters.IsProducer).MessageCount);
        Assert.Contains("value.Cents", Assert.Single(_log.Lines, line => line.Id == 3200).Text, StringComparison.Ordinal);
    });

    [Fact]
    public void A_cache_misses_the_values_of_a_release_with_a_renamed_property() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(3);
        var options = new CacheOptions { Format = Json };
        var writer = nodes[0].Collections.Cache<int, Release1.Price>("prices", options);
        var peer = nodes[1].Collections.Cache<int, Release1.Price>("prices", options);
        var renamed = nodes[2].Collections.Cache<int, Release2.Price>("prices", options);
        await _world.SyncAsync(nodes);
        await _world.DelayAsync(3);
        renamed.Set(1, new(400));
        await _world.DelayAsync(3);
        writer.Set(1, new(500));
        await _world.DelayAsync(3);

        Assert.True(peer.TryGetValue(1, out var price) && price.Amount == 500);
        Assert.False(renamed.TryGetValue(1, out _));
    });

    private static string? FindConflict<TReceiver, TSender>(DatumFormat? receiver = null, DatumFormat? sender = null) =>
        MessageLayouts.FindConflict(MessageLayouts.Of((receiver ?? Json).GetCodec<TReceiver>()), MessageLayouts.Of((sender ?? Json).GetCodec<TSender>()));

    private static void AssertCompatible<TNew, TOld>() => Assert.Null(FindConflict<TNew, TOld>() ?? FindConflict<TOld, TNew>());

    public sealed record Payment(int Order, long Amount);

    public sealed record Renamed(int Order, long Cents);

    public sealed record Declared(int Order, [FormerName("Amount")] long Cents);

    public sealed record Longer(int Order, long Amount, string? Note);

    public sealed record Subset(int Order);

    [IntendedChange("Amount")]
    public sealed record RemovedOnPurpose(int Order, string? Note);

    [IntendedChange("Note")]
    public sealed record AddedOnPurpose(int Order, string? Note);

    public sealed record Box<T>(T Inner);

    public sealed record Outer(Subset Inner, long Amount);

    [JsonDerivedType(typeof(Placed), "placed")]
    public abstract record OldEvent
    {
        public sealed record Placed(int Order, string Note) : OldEvent;
    }

    [JsonDerivedType(typeof(Placed), "placed")]
    [JsonDerivedType(typeof(Refunded), "refunded")]
    public abstract record NewEvent
    {
        public sealed record Placed(int Order) : NewEvent;

        public sealed record Refunded(int Order, string Note) : NewEvent;
    }

    [DerivedTypeShape(typeof(Circle), Tag = 0)]
    public abstract record Figure;

    public sealed record Circle(int Radius) : Figure;

    [DerivedTypeShape(typeof(Dog), Tag = 0)]
    public record Animal;

    public sealed record Dog(int Legs) : Animal;

    public static class Release1
    {
        [WireName("Price")]
        public sealed record Price(long Amount);
    }

    public static class Release2
    {
        [WireName("Price")]
        public sealed record Price(long Cents);
    }
}
