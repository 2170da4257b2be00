using Mosaik.Postcard.Layouts;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Streams.Protocol;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Streams;

/// <summary>
/// Tests schema evolution: message types of different releases are either compatible, or the consumer rejects the stream and names the
/// mismatched member.
/// </summary>
public sealed class StreamLayoutTests : IDisposable
{
    private static readonly StreamId Stream = "tests.layouts";
    private readonly StreamWorld _world = new();
    private readonly ListLogger _log = new();

    public void Dispose() => _world.Dispose();

    [Fact]
    public void An_appended_member_works_in_both_directions() => _world.Run(async () =>
    {
        var (old, updated) = (await _world.StartAsync(), await _world.StartAsync());
        var (oldProducer, newProducer) = (old.Streams.Produce<Cart>(Stream), updated.Streams.Produce<LongerCart>(Stream));
        var (oldConsumer, newConsumer) = (old.Streams.Consume<Cart>(Stream), updated.Streams.Consume<LongerCart>(Stream));
        await _world.SyncAsync(old, updated);
        await _world.WithinAsync(oldProducer.When.Subscribed().WaitAsync());
        await _world.WithinAsync(newProducer.When.Subscribed().WaitAsync());
        await oldProducer.WriteAsync(new Cart(2, 999));
        await newProducer.WriteAsync(new LongerCart(3, 5, "spring"));
        Assert.Equal([new LongerCart(2, 999, null)], await _world.TakeAsync(newConsumer, 1));
        Assert.Equal([new Cart(3, 5)], await _world.TakeAsync(oldConsumer, 1));
    });

    [Fact]
    public void Swapped_members_are_refused_by_name_and_no_datum_is_misread() => _world.Run(async () =>
    {
        var (old, updated) = (await _world.StartAsync(), await _world.StartAsync(log: _log));
        List<DatumLoss> losses = [];
        var producer = old.Streams.Produce(new ProducerOptions<Cart> { StreamId = Stream, OnlineWhen = static c => c.AtLeast(0) });
        var consumer = updated.Streams.Consume(new ConsumerOptions<SwappedCart> { StreamId = Stream, OnLoss = losses.Add });
        await _world.SyncAsync(old, updated);
        for (var i = 0; i < 100; i++)
        {
            await producer.WriteAsync(new Cart(2, 999));
            await _world.DelayAsync(0.1);
        }

        Assert.Equal(0, consumer.Count);
        Assert.Contains("SwappedCart.Cents is member 1", losses[0].Message, StringComparison.Ordinal);
        Assert.Contains("SwappedCart.Cents", Assert.Single(_log.Lines, line => line.Id == 3200).Text, StringComparison.Ordinal);
    });

    [Fact]
    public void A_large_layout_is_compressed_and_a_truncated_one_is_ignored()
    {
        var layout = new Layout(
        [
            new(NodeKind.Roles, "", [new("datum", 1)]),
            new(NodeKind.Enum, "Code", [.. Enumerable.Range(0, 500).Select(i => new LayoutMember($"ErrorNumber{i}", LayoutMember.NoType, (ulong)i))]),
        ]);
        var block = StreamLayout.Encode(layout)!;
        Assert.InRange(block.Length, 1, 4096 - StreamHandshake.Size - 15);
        Assert.Equal(layout, StreamLayout.Decode(block));
        Assert.All(Enumerable.Range(0, block.Length), length => Assert.Null(StreamLayout.Decode(block.AsSpan(0, length))));
    }

    public sealed record Cart(int Quantity, int Cents);

    public sealed record LongerCart(int Quantity, int Cents, string? Coupon);

    public sealed record SwappedCart(int Cents, int Quantity);
}
