using Mosaik.Streams;
using Mosaik.Streams.Protocol;
using Mosaik.Testing;
using Mosaik.Waiting;

namespace Mosaik.Tests.Streams;

/// <summary>Tests that no write of a handler or reading loop deadlocks, and that a pipeline without a cycle only waits.</summary>
public sealed class WriteCycleTests : IDisposable
{
    private const int Total = 2000; // more than the buffers and the reserve hold together
    private static readonly string Text = new('x', 8000);
    private static readonly ProducerOptions<Hop> Small = new() { BufferSize = 8 };
    private static readonly ConsumerOptions<Hop> Reading = new() { QueueSize = 8, IncludeOwnNode = true };
    private readonly SimulatedWorld _world = new(1);

    public static TheoryData<string> Readers { get; } =
        ["handler", "foreach", "ReadAllAsync", "Streams.ReadAllAsync", "ReadAsync", "TryRead", "ReadBatchAsync", "LINQ", "wrapper", "channel"];

    public void Dispose() => _world.Dispose();

    [Theory]
    [MemberData(nameof(Readers))]
    public void A_reader_that_writes_to_its_own_stream_finishes_an_import(string reader) => Run(async () =>
    {
        var node = await _world.StartAsync("shop");
        var producer = node.Streams.Produce("orders", Small);
        List<int> followUps = [];
        var reads = ReadAsync(reader, node, "orders", async step =>
        {
            await DelayAsync(0.001);
            if (step.IsFollowUp)
                followUps.Add(step.Order);
            else
                await producer.WriteAsync(step with { IsFollowUp = true });
        });
        await ImportAsync(producer);
        await UntilAsync(() => followUps.Count == Total, reads);
        Assert.Equal(Enumerable.Range(0, Total), followUps);
    });

    [Theory]
    [InlineData("handler", "handler")]
    [InlineData("foreach", "handler")]
    [InlineData("foreach", "foreach")]
    [InlineData("LINQ", "foreach")]
    [InlineData("handler", "wrapper")]
    [InlineData("channel", "LINQ")]
    public void Two_services_that_answer_each_other_finish_an_import(string first, string second) => Run(async () =>
    {
        var (shop, billing) = (await _world.StartAsync("shop"), await _world.StartAsync("shop"));
        var (orders, invoices, doneCount) = (shop.Streams.Produce("orders", Small), billing.Streams.Produce("invoices", Small), 0);
        var answers = ReadAsync(first, billing, "orders", async step =>
        {
            if (step.IsFollowUp)
                doneCount++;
            else
                await invoices.WriteAsync(step);
        });
        var followUps = ReadAsync(second, shop, "invoices", async step =>
        {
            while (!orders.TryWrite(step with { IsFollowUp = true }))
                await orders.WaitToWriteAsync();
        });
        await ImportAsync(orders);
        await UntilAsync(() => doneCount == Total, answers, followUps);
    });

    [Theory]
    [InlineData("handler", LagPolicy.SlowProducer)]
    [InlineData("foreach", LagPolicy.SlowProducer)]
    [InlineData("foreach", LagPolicy.Disconnect)]
    [InlineData("TryRead", LagPolicy.SlowProducer)]
    public void A_cycle_that_keeps_growing_gets_an_error_that_names_it(string reader, LagPolicy policy) => Run(async () =>
    {
        var (shop, billing) = (await _world.StartAsync("shop"), await _world.StartAsync("shop"));
        var (orders, invoices) = (shop.Streams.Produce("orders", Small with { Lagging = policy }), billing.Streams.Produce("invoices", Small with { Lagging = policy }));
        List<StreamCycleException> errors = [];
        var answers = ReadAsync(reader, billing, "orders", step => WriteTwiceAsync(invoices, step));
        var followUps = ReadAsync(reader, shop, "invoices", step => WriteTwiceAsync(orders, step));
        await orders.WriteAsync(new(0, IsFollowUp: false, Text));
        await UntilAsync(() => errors.Count > 0, answers, followUps);

        Assert.Matches("(orders.* -> .*invoices.* -> .*orders)|(invoices.* -> .*orders.* -> .*invoices)", errors[0].Message);

        async Task WriteTwiceAsync(Producer<Hop> producer, Hop step)
        {
            try
            {
                for (var i = 0; i < 2 && errors.Count == 0; i++)
                    await producer.WriteAsync(step);
            }
            catch (StreamCycleException error)
            {
                errors.Add(error);
            }
        }
    });

    [Theory, Slow]
    [InlineData("LINQ", 1, 0.005)]
    [InlineData("LINQ", 3, 0.001)]
    [InlineData("channel", 1, 0)]
    [InlineData("wrapper", 1, 0)]
    public void A_loop_without_a_mark_keeps_its_pace_through_an_import_that_exceeds_the_default_reserve(string reader, int fanOut, double seconds) => Run(async () =>
    {
        const int orderCount = 80_000;
        var node = await _world.StartAsync("shop");
        var (producer, doneCount, startedAt) = (node.Streams.Produce<Hop>("orders"), 0, _world.Time.GetTimestamp());
        var reads = ReadAsync(reader, node, "orders", async step =>
        {
            await DelayAsync(step.IsFollowUp ? 0 : seconds);
            doneCount += step.IsFollowUp ? 1 : 0;
            for (var i = 0; i < fanOut && !step.IsFollowUp; i++)
                await producer.WriteAsync(step with { IsFollowUp = true });
        }, new() { IncludeOwnNode = true });
        for (var i = 0; i < orderCount; i++)
            await producer.WriteAsync(new(i, IsFollowUp: false, Text[..100]));
        await UntilAsync(() => doneCount == fanOut * orderCount, reads);
        Assert.InRange(_world.Time.GetElapsedTime(startedAt).TotalSeconds, 0, (orderCount * seconds) + (300 * fanOut));
    });

    [Theory]
    [InlineData("ReadAsync", 0), InlineData("ReadAsync", 60), InlineData("foreach", 0), InlineData("foreach", 60)]
    public void A_method_that_has_read_before_the_loop_only_waits_while_that_loop_is_stalled(string firstRead, int startSeconds) => Run(async () =>
    {
        var node = await _world.StartAsync("shop");
        var (producer, consumer, readCount) = (node.Streams.Produce("orders", Small), node.Streams.Consume("orders", Reading), 0);
        await producer.WriteAsync(new(-1, IsFollowUp: false, Text));
        if (firstRead == "ReadAsync")
        {
            await consumer.ReadAsync();
        }
        else
        {
            await using var messages = consumer.GetAsyncEnumerator();
            await messages.MoveNextAsync();
        }

        var loop = LoopAsync();
        await ImportAsync(producer);
        await UntilAsync(() => readCount == Total, loop);

        async Task LoopAsync()
        {
            await DelayAsync(startSeconds);
            while (await consumer.WaitToReadAsync())
                while (consumer.TryRead(out _))
                    await DelayAsync(readCount++ == 0 ? 60 : 0);
        }
    });

    [Theory]
    [InlineData("handler"), InlineData("foreach"), InlineData("TryRead")]
    public void An_import_that_a_reader_has_started_only_waits_while_that_reader_is_stalled(string reader) => Run(async () =>
    {
        var node = await _world.StartAsync("shop");
        var (producer, import, readCount) = (node.Streams.Produce("orders", Small), Task.CompletedTask, 0);
        var reads = ReadAsync(reader, node, "orders", step =>
        {
            import = step.Order < 0 ? ImportAsync(producer) : import;
            return DelayAsync(readCount++ == 1 ? 60 : 0);
        });
        await producer.WriteAsync(new(-1, IsFollowUp: false, Text));
        await UntilAsync(() => readCount > Total || import.IsFaulted, reads);
        await import;
    });

    [Fact]
    public void A_stalled_consumer_on_the_writers_node_still_applies_backpressure_and_keeps_the_order() => Run(async () =>
    {
        var node = await _world.StartAsync("shop");
        var (producer, consumer) = (node.Streams.Produce("orders", Small), node.Streams.Consume("orders", Reading));
        await producer.When.Online();
        using var cancellation = new CancellationTokenSource();
        var writes = Enumerable.Range(0, Total).Select(i => producer.WriteAsync(new(i, IsFollowUp: false, Text), cancellation.Token).AsTask()).ToList();
        await DelayAsync(300);
        Assert.InRange(writes.Count(static write => write.IsCompleted), 1, 150);
        Assert.Equal("stream-stalled", Assert.Single(node.Streams.ReadFindings()).Code);

        // Exactly the writes that succeed are delivered, although the trials have published some that were still waiting.
        cancellation.Cancel();
        await DelayAsync(1);
        var sentCount = writes.Count(static write => write.IsCompletedSuccessfully);
        Assert.InRange(sentCount, 151, 400);
        for (var i = 0; i < sentCount; i++)
            Assert.Equal((i, true), ((await consumer.ReadAsync()).Order, writes[i].IsCompletedSuccessfully));
        await DelayAsync(1);
        Assert.Equal(0, consumer.Count);
    });

    [Fact]
    public void A_slow_consumer_on_the_writers_node_soon_causes_no_more_trials() => Run(async () =>
    {
        var node = await _world.StartAsync("shop");
        var producer = node.Streams.Produce("orders", Small);
        _ = ReadAsync("LINQ", node, "orders", _ => DelayAsync(3));
        _ = ImportAsync(producer);
        for (var i = 0; i < 500; i++)
        {
            await DelayAsync(1);
            Assert.All(node.Streams.GetConsumerLags(producer.StreamId), static lag => Assert.InRange(lag.BacklogCount, 0, 100));
        }
    });

    [Theory]
    [InlineData("handler")]
    [InlineData("foreach")]
    public void A_pipeline_on_one_node_only_waits_for_its_stalled_last_stage(string reader) => Run(async () =>
    {
        var node = await _world.StartAsync("shop");
        var (orders, invoices, mails) = (node.Streams.Produce("orders", Small), node.Streams.Produce("invoices", Small), node.Streams.Produce("mails", Small));
        var (invoiceCount, mailCount) = (0, 0);
        Task[] stages =
        [
            ReadAsync(reader, node, "orders", async step =>
            {
                await invoices.WriteAsync(step);
                invoiceCount++;
            }),
            ReadAsync(reader, node, "invoices", step => mails.WriteAsync(step).AsTask()),
            ReadAsync(reader, node, "mails", _ => DelayAsync(mailCount++ == 0 ? 120 : 0)),
        ];
        var import = ImportAsync(orders);
        await DelayAsync(100);
        Assert.InRange(invoiceCount, 1, 150); // a reserve would hold more than 500
        await UntilAsync(() => mailCount == Total, [import, .. stages]);
    });

    [Fact]
    public void Two_full_loops_continue_after_a_partition_has_closed_their_connections() => Run(async () =>
    {
        var (shop, billing) = (await _world.StartAsync("shop"), await _world.StartAsync("shop"));
        var (orders, invoices, answerCount) = (shop.Streams.Produce("orders", Small), billing.Streams.Produce("invoices", Small), 0);
        var answers = ReadAsync("foreach", billing, "orders", async step =>
        {
            await DelayAsync(0.1);
            await invoices.WriteAsync(step);
            answerCount++;
        });
        var followUps = ReadAsync("foreach", shop, "invoices", async step =>
        {
            await DelayAsync(0.2);
            await orders.WriteAsync(step);
        });
        _ = ImportAsync(orders);
        await DelayAsync(30);
        _world.Isolate(billing);
        await DelayAsync(60);
        _world.Heal();
        var target = answerCount + 500;
        await UntilAsync(() => answerCount >= target, answers, followUps);
    });

    [Fact]
    public void Reports_are_bounded_and_expire()
    {
        var (core, receiver) = (new WriteCycleCore("orders", bufferSize: 8, maxBufferedBytes: 1 << 26), new object());
        List<FullReceiver> full = [new(receiver, Count: 8, Bytes: 80)];
        var frames = WaitReport.Encode(reader: 1, Enumerable.Range(2, 1000).Select(static id => WaitReport.Extend(new string('€', 500), new((ulong)id, 0, ""))));
        Assert.All(frames, static frame => Assert.InRange(frame.Length, 1, 4096));
        foreach (var frame in frames.Append(WaitReport.Encode(reader: 5000, [])[0]))
            core.OnReport(receiver, WaitReport.Decode(frame), TimeSpan.Zero);

        Assert.Equal(WaitReport.MaxPaths, core.GetPaths(full, TimeSpan.Zero).Count);
        Assert.Equal(CycleVerdict.UseReserve, core.Decide(reader: 1, full, TimeSpan.Zero, out _));
        Assert.Equal(CycleVerdict.Wait, core.Decide(reader: 1, [.. full, new(new object(), Count: 8, Bytes: 80)], TimeSpan.Zero, out _));
        Assert.Equal(CycleVerdict.Wait, core.Decide(reader: 1, full, WaitReport.Lifetime, out _));
        Assert.All(Enumerable.Range(1, 8), length => Assert.InRange(WaitReport.Decode(frames[0].AsSpan(0, length)).Count, 0, 1));
    }

    private static async Task ImportAsync(Producer<Hop> producer)
    {
        for (var i = 0; i < Total; i++)
            await producer.WriteAsync(new(i, IsFollowUp: false, Text));
    }

    private static async Task ReadAsync(string reader, Network node, string stream, Func<Hop, Task> handle, ConsumerOptions<Hop>? options = null)
    {
        if (reader == "channel")
        {
            var source = node.Streams.Consume(stream, options ?? Reading);
            var channel = new Mailbox<Hop>(capacity: 4, source.Driver.Context.Scheduler); // a Channel would resume its writer outside the simulation
            _ = PumpAsync();
            while (true)
                await handle(await channel.ReadAsync());

            async Task PumpAsync()
            {
                await foreach (var step in source)
                    await channel.PostAsync(step);
            }
        }

        if (reader == "handler")
        {
            await node.Streams.ProcessAsync<Hop>(stream, (message, _) => handle(message.Value), new() { Name = "service", Consumer = Reading });
            return;
        }

        var consumer = reader == "Streams.ReadAllAsync" ? null : node.Streams.Consume(stream, options ?? Reading);
        var batch = new Hop[4];
        switch (reader)
        {
            case "ReadAsync":
                while (true)
                    await handle(await consumer!.ReadAsync());
            case "wrapper":
                while (true)
                    await handle(await ReadOneAsync());
            case "LINQ":
                await foreach (var step in consumer!.Where(static step => step.Order >= 0))
                    await handle(step);
                break;
            case "TryRead":
                while (await consumer!.WaitToReadAsync())
                    while (consumer.TryRead(out var step))
                        await handle(step);
                break;
            case "ReadBatchAsync":
                while (await consumer!.ReadBatchAsync(batch) is > 0 and var count)
                    foreach (var step in batch[..count])
                        await handle(step);
                break;
            default:
                await foreach (var step in reader == "foreach" ? consumer! : consumer?.ReadAllAsync() ?? node.Streams.ReadAllAsync(Reading with { StreamId = stream }))
                    await handle(step);
                break;
        }

        async Task<Hop> ReadOneAsync() => await consumer!.ReadAsync();
    }

    private async Task UntilAsync(Func<bool> condition, params Task[] tasks)
    {
        while (!condition())
        {
            await (Array.Find(tasks, static task => task.IsFaulted) ?? Task.CompletedTask);
            await DelayAsync(0.1);
        }
    }

    private void Run(Func<Task> test) => _world.Run(test, TimeSpan.FromMinutes(20));

    private Task DelayAsync(double seconds) => _world.DelayAsync(TimeSpan.FromSeconds(seconds));

    public sealed record Hop(int Order, bool IsFollowUp, string Text);
}
