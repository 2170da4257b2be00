using Mosaik.Networking;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Tests.Discovery;
using Mosaik.Tests.Networking;

namespace Mosaik.Tests.Streams;

/// <summary>
/// A bad message loses only itself, a pause within the read-ahead limit loses nothing, and every loss is reported to the application.
/// </summary>
public sealed class StreamLossTests : IDisposable
{
    private static readonly StreamId Stream = "tests.loss";
    private readonly StreamWorld _world = new();
    private readonly ListLogger _log = new();
    private readonly List<DatumLoss> _losses = [];

    public void Dispose() => _world.Dispose();

    [Fact]
    public void Only_a_message_that_its_constructor_rejects_is_lost_and_the_reason_is_reported() => _world.Run(async () =>
    {
        var nodes = (await _world.StartAsync(), await _world.StartAsync(log: _log));
        var producer = nodes.Item1.Streams.Produce<OldReading>(Stream);
        var consumer = nodes.Item2.Streams.Consume(new ConsumerOptions<NewReading> { StreamId = Stream, OnLoss = _losses.Add });
        await _world.SyncAsync(nodes.Item1, nodes.Item2);
        await _world.WithinAsync(producer.When.Subscribed().WaitAsync());
        for (var i = 0; i < 300; i++)
            await producer.WriteAsync(new OldReading(i, i % 100 == 50 ? 101 : 20));
        var ids = (await _world.TakeAsync(consumer, 297)).Select(r => r.Id);
        Assert.Equal(Enumerable.Range(0, 300).Where(i => i % 100 != 50), ids);

        Assert.Equal(3, _losses.Count);
        Assert.All(_losses, loss => Assert.Equal((nodes.Item1.Local.Id, DatumLossCause.Undecodable), (loss.ProducerId, loss.Cause)));
        Assert.Contains("More than all of it", _losses[0].Message, StringComparison.Ordinal);
        var line = Assert.Single(_log.Lines, l => l.Id == 3016);
        Assert.Contains("More than all of it", line.Text, StringComparison.Ordinal);
    });

    [Fact]
    public void An_oversized_message_is_skipped_and_reported_and_the_next_one_arrives() => _world.Run(async () =>
    {
        var (consumer, raw) = await ConsumerAsync(Options<byte[]>() with { MaxDatumBytes = 1000 });
        var (connection, bytes) = await StartAsync(raw);
        await bytes.WriteAsync(RawPeer.Frame([1, 7]));
        await bytes.WriteAsync(RawPeer.Frame(new byte[300_000]));
        await bytes.WriteAsync(RawPeer.Frame([1, 8]));
        Assert.Equal([7, 8], (await _world.TakeAsync(consumer, 2)).Select(d => (int)d[0]));
        Assert.Null(connection.CloseInfo);
        Assert.Equal(DatumLossCause.TooLarge, Assert.Single(_losses).Cause);
        Assert.Contains("300000", _losses[0].Message, StringComparison.Ordinal);
        Assert.Single(_log.Lines, l => l.Id == 3018);
    });

    [Theory]
    [InlineData("read"), InlineData("peek"), InlineData("batch"), InlineData("loop")]
    public void A_read_throws_once_at_the_place_of_skipped_messages(string api) => _world.Run(async () =>
    {
        var (producer, consumer) = await ConnectAsync(new());
        for (var round = 0; round < 2; round++) // the second skip is not logged, but throws too
        {
            foreach (var reading in new OldReading[] { new(1, 20), new(2, 20), new(3, 101), new(4, 20), new(5, 101), new(6, 20) })
                await producer.WriteAsync(reading);
            await _world.DelayAsync(1);
            List<int> ids = [];
            var error = await Assert.ThrowsAsync<InvalidDataException>(() => ReadAsync(ids));
            Assert.Equal([1, 2], ids);
            Assert.Matches("More than all of it.*OnLoss", error.Message);
            await ReadAsync(ids);
            Assert.Equal([1, 2, 4, 6], ids);
        }

        async Task ReadAsync(List<int> ids)
        {
            var batch = new NewReading[8];
            await using var loop = consumer.GetAsyncEnumerator();
            while (!ids.Contains(6))
            {
                if (api == "batch")
                    ids.AddRange(batch[..await consumer.ReadBatchAsync(batch)].Select(static reading => reading.Id));
                else if (api == "loop" && await loop.MoveNextAsync())
                    ids.Add(loop.Current.Id);
                else if (api == "read" || (consumer.TryPeek(out var next) && next is not null))
                    ids.Add((await consumer.ReadAsync()).Id);
                else
                    Assert.Fail("The consumer has no message.");
            }
        }
    });

    [Fact]
    public void An_oversized_message_fails_a_waiting_read_and_also_a_read_after_the_shutdown() => _world.Run(async () =>
    {
        var pair = await _world.PairAsync(consuming: new ConsumerOptions<byte[]> { MaxDatumBytes = 10 });
        var waiting = pair.Consumer.ReadAsync().AsTask();
        await pair.Producer.WriteAsync(new byte[100]);
        Assert.Contains("Raise MaxDatumBytes", (await Assert.ThrowsAsync<InvalidDataException>(() => waiting)).Message, StringComparison.Ordinal);

        await pair.Producer.WriteAsync(new byte[100]);
        await _world.DelayAsync(1);
        await pair.ConsumerNode.DisposeAsync();
        Assert.Throws<InvalidDataException>(() => pair.Consumer.TryRead(out _));
        await _world.WithinAsync(new ValueTask(pair.Consumer.Completion));
    });

    [Theory]
    [InlineData(true), InlineData(false)]
    public void A_consumer_that_has_accepted_losses_skips_without_an_exception(bool dropsOldest) => _world.Run(async () =>
    {
        ConsumerOptions<NewReading> options = dropsOldest ? new() { QueueFullMode = QueueFullMode.DropOldest } : new() { SkipUndecodable = true };
        var (producer, consumer) = await ConnectAsync(options);
        await producer.WriteAsync(new(1, 101));
        await producer.WriteAsync(new(2, 20));
        Assert.Equal(2, (await consumer.ReadAsync()).Id);
    });

    [Fact]
    public void Read_ahead_prevents_loss_from_a_Rust_producer_during_a_pause() => _world.Run(async () =>
    {
        var (consumer, raw) = await ConsumerAsync(Options<int>() with { QueueSize = 100 });
        var (_, bytes) = await StartAsync(raw);
        await WriteManyAsync(bytes, 6000);
        await _world.UntilAsync(() => consumer.Count == 6000, 5, "everything is read although nobody takes it");
        Assert.Equal(Enumerable.Repeat(-1, 6000), await _world.TakeAsync(consumer, 6000));
        Assert.Empty(_losses);
    });

    [Fact]
    public void Read_ahead_respects_its_limit_and_stays_readable_after_shutdown() => _world.Run(async () =>
    {
        _world.Transports.StreamWindow = 1000;
        var node = await _world.StartAsync(log: _log);
        var raw = new RawStreamPeer(_world);
        await raw.IntroduceAsync(node, Stream);
        var consumer = node.Streams.Consume(Options<int>() with { QueueSize = 100, MaxReadAheadBytes = 65_000 });
        var (_, bytes) = await StartAsync(raw);
        var writing = WriteManyAsync(bytes, 6000);
        await _world.DelayAsync(5);
        Assert.Equal(1100, consumer.Count); // each counts for 65 bytes
        await _world.TakeAsync(consumer, 1050);
        await _world.DelayAsync(5);
        var waiting = consumer.Count;
        Assert.InRange(waiting, 1050, 1100); // read-ahead has resumed
        await node.DisposeAsync();
        Assert.Equal(waiting, (await _world.DrainAsync(consumer)).Count);
        await writing; // the rest fits into the transport's buffers
    });

    [Fact]
    public void Being_dropped_as_too_slow_is_reported() => _world.Run(async () =>
    {
        var (consumer, raw) = await ConsumerAsync(Options<int>());
        var (connection, _) = await StartAsync(raw);
        await _world.WithinAsync(consumer.When.Subscribed().WaitAsync());
        await connection.CloseAsync(CloseCode.TooSlow, "");
        await _world.UntilAsync(() => _losses.Count == 1, 1, "it is told");
        Assert.Equal((raw.Id, DatumLossCause.TooSlow), (_losses[0].ProducerId, _losses[0].Cause));
        Assert.Single(_log.Lines, l => l.Id == 3019);
        await StartAsync(raw);
    });

    [Fact]
    public void A_throwing_OnLoss_callback_does_not_affect_delivery() => _world.Run(async () =>
    {
        var (consumer, raw) = await ConsumerAsync(Options<bool>() with { OnLoss = _ => throw new FormatException("no") });
        var (_, bytes) = await StartAsync(raw);
        await bytes.WriteAsync(RawPeer.Frame([9]));
        await bytes.WriteAsync(RawPeer.Frame([1]));
        Assert.Equal([true], await _world.TakeAsync(consumer, 1));
        Assert.Single(_log.Lines, l => l.Id == 3020);
    });

    [Fact]
    public void Unread_large_messages_do_not_block_other_streams() => _world.Run(async () =>
    {
        var nodes = await _world.StartManyAsync(2);
        var (unread, read) = (nodes[0].Streams.Produce<byte[]>("unread"), nodes[0].Streams.Produce<byte[]>("read"));
        var idle = nodes[1].Streams.Consume<byte[]>("unread", new ConsumerOptions<byte[]> { QueueSize = 1 });
        var busy = nodes[1].Streams.Consume<byte[]>("read");
        await _world.SyncAsync(nodes);
        await _world.WithinAsync(unread.When.Subscribed().WaitAsync());
        await _world.WithinAsync(read.When.Subscribed().WaitAsync());
        var datum = new byte[3 * 1024 * 1024];
        for (var i = 0; i < 2; i++)
            await unread.WriteAsync(datum);
        await _world.UntilAsync(() => idle.Producers[0].Datums == 2, 10, "the second one waits for room in the queue");
        for (var i = 0; i < 3; i++)
            await read.WriteAsync(datum);
        Assert.Equal(3, (await _world.TakeAsync(busy, 3)).Count);
    });

    private static async Task WriteManyAsync(ITransportStream bytes, int count)
    {
        var frames = Enumerable.Repeat(RawPeer.Frame([1]), count).SelectMany(f => f).ToArray(); // −1 each
        for (var at = 0; at < frames.Length; at += 5000)
            await bytes.WriteAsync(frames.AsMemory(at, Math.Min(5000, frames.Length - at)));
    }

    private ConsumerOptions<T> Options<T>() => new() { StreamId = Stream, OnLoss = _losses.Add };

    private async Task<(Producer<OldReading> Producer, Consumer<NewReading> Consumer)> ConnectAsync(ConsumerOptions<NewReading> options)
    {
        var nodes = await _world.StartManyAsync(2);
        var (producer, consumer) = (nodes[0].Streams.Produce<OldReading>(Stream), nodes[1].Streams.Consume(Stream, options));
        await _world.SyncAsync(nodes);
        await _world.WithinAsync(producer.When.Subscribed().WaitAsync());
        return (producer, consumer);
    }

    private async Task<(Consumer<T> Consumer, RawStreamPeer Raw)> ConsumerAsync<T>(ConsumerOptions<T> options)
    {
        var node = await _world.StartAsync(log: _log);
        var raw = new RawStreamPeer(_world);
        await raw.IntroduceAsync(node, Stream);
        return (node.Streams.Consume(options), raw);
    }

    /// <summary>Answers as Rust does.</summary>
    private async Task<(ITransportConnection Connection, ITransportStream Stream)> StartAsync(RawStreamPeer raw)
    {
        var (connection, stream) = await raw.AcceptAsync();
        await stream.WriteAsync(RawStreamPeer.Handshake(_world.Id, Stream));
        return (connection, stream);
    }

    public sealed record OldReading(int Id, int Percent);

    public sealed record NewReading(int Id, int Percent)
    {
        public int Percent { get; init; } = Percent is >= 0 and <= 100 ? Percent : throw new FormatException("More than all of it.");
    }
}
