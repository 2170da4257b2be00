namespace Mosaik.Waiting.Tests;

/// <summary>Tests continuation chaining: a reader resumes on the thread of the loop that posted to it, once that loop waits again.</summary>
public sealed class ContinuationChainTests
{
    [Fact]
    public void A_batch_is_bounded_and_keeps_only_distinct_node_work_in_order()
    {
        var batch = new ContinuationBatch();
        Work[] items = [.. Enumerable.Range(0, ContinuationBatch.Capacity).Select(static _ => new Work(isNodeWork: true))];
        Assert.False(batch.TryAdd(new Work(isNodeWork: false), mayAddToEmptyBatch: true));
        Assert.False(batch.TryAdd(items[0], mayAddToEmptyBatch: false));
        Assert.True(batch.TryAdd(items[0], mayAddToEmptyBatch: true));
        Assert.All(items, item => Assert.True(batch.TryAdd(item, mayAddToEmptyBatch: false)));
        Assert.False(batch.TryAdd(new Work(isNodeWork: true), mayAddToEmptyBatch: true));
        Assert.All(items, item => Assert.Same(item, batch.TakeNext()));
        Assert.Null(batch.TakeNext());
    }

    [Fact]
    public async Task The_reader_of_an_item_posted_last_continues_on_the_same_thread_when_the_loop_waits_again()
    {
        var input = new Mailbox<int>(4);
        var output = new Mailbox<int>(4);
        var loopThread = 0;
        var isLoopDone = false;
        var reading = ReadAsync();
        var looping = LoopAsync();
        Assert.True(input.TryPost(7));
        Assert.Equal((7, true, true), await reading.WaitAsync(BusyMachine.Timeout));
        input.Complete();
        await looping;

        async Task<(int Item, bool SameThread, bool AfterLoop)> ReadAsync()
        {
            var item = await output.ReadAsync().ConfigureAwait(false);
            return (item, Environment.CurrentManagedThreadId == loopThread, isLoopDone);
        }

        async Task LoopAsync()
        {
            while (await input.WaitToReadAsync().ConfigureAwait(false))
            {
                Assert.True(input.TryRead(out var item));
                loopThread = Environment.CurrentManagedThreadId;
                Assert.True(TryPostLast(output, item));
                isLoopDone = true;
            }
        }
    }

    [Fact]
    public async Task A_hand_off_passes_the_thread_to_node_work_but_never_to_application_code()
    {
        var (start, application, node, hasReturned) = (new Signal(), new Signal(), new Signal(), false);
        using var applicationRan = new ManualResetEventSlim();
        var (calling, looping, waking) = (CallAsync(), LoopAsync(), WakeAsync());
        start.Set();
        Assert.Equal((await waking, true), await looping.WaitAsync(BusyMachine.Timeout));
        await calling;

        async Task CallAsync()
        {
            await application.WaitAsync().ConfigureAwait(false);
            applicationRan.Set();
        }

        async Task<(int Thread, bool AfterWaker)> LoopAsync()
        {
            using var scope = NodeWork.Enter();
            await node.WaitAsync().ConfigureAwait(false);
            return (Environment.CurrentManagedThreadId, hasReturned);
        }

        async Task<int> WakeAsync()
        {
            await start.WaitAsync().ConfigureAwait(false);
            using var handOff = ContinuationChain.BeginHandOff();
            application.Set();
            node.Set();
            Assert.True(applicationRan.Wait(BusyMachine.Timeout));
            hasReturned = true;
            return Environment.CurrentManagedThreadId;
        }
    }

    [Fact]
    public async Task A_chain_of_readers_shares_a_thread_and_continues_on_the_pool_beyond_its_bound()
    {
        Mailbox<int>[] boxes = [.. Enumerable.Range(0, 20).Select(static _ => new Mailbox<int>(1))];
        var stages = Task.WhenAll(boxes.Zip(boxes[1..], ForwardAsync));
        Assert.True(boxes[0].TryPost(7));
        Assert.Single((await stages.WaitAsync(BusyMachine.Timeout))[..4].Distinct());
        Assert.Equal(7, await boxes[^1].ReadAsync());

        static async Task<int> ForwardAsync(Mailbox<int> from, Mailbox<int> to)
        {
            Assert.True(TryPostLast(to, await from.ReadAsync().ConfigureAwait(false)));
            return Environment.CurrentManagedThreadId;
        }
    }

    [Fact]
    public async Task A_loop_that_continues_to_run_releases_its_successor_to_another_thread()
    {
        var (input, output) = (new Mailbox<int>(1), new Mailbox<int>(1));
        var reading = output.ReadAsync().AsTask();
        var looping = LoopAsync();
        Assert.True(input.TryPost(7));
        await looping;
        Assert.Equal(7, await reading);

        async Task LoopAsync()
        {
            Assert.True(TryPostLast(output, await input.ReadAsync().ConfigureAwait(false)));
            ContinuationChain.QueueSuccessor();
            Assert.True(SpinWait.SpinUntil(() => reading.IsCompleted, BusyMachine.Timeout));
        }
    }

    [Fact]
    public async Task A_second_reader_is_posted()
    {
        var input = new Mailbox<int>(4);
        Mailbox<int>[] outputs = [new(4), new(4)];
        var first = outputs[0].ReadAsync().AsTask();
        var second = outputs[1].WaitToReadAsync().AsTask();
        var looping = LoopAsync();
        Assert.True(input.TryPost(7));
        Assert.Equal(7, await first.WaitAsync(BusyMachine.Timeout));
        Assert.True(await second.WaitAsync(BusyMachine.Timeout));
        await looping;

        async Task LoopAsync()
        {
            var item = await input.ReadAsync().ConfigureAwait(false);
            foreach (var output in outputs)
                Assert.True(TryPostLast(output, item));
        }
    }

    [Fact]
    public async Task Outside_of_a_continuation_the_reader_is_posted()
    {
        var output = new Mailbox<int>(1);
        var reading = output.ReadAsync().AsTask();
        Assert.True(TryPostLast(output, 3));
        Assert.Equal(3, await reading.WaitAsync(BusyMachine.Timeout));
        Assert.True(TryPostLast(output, 4)); // no reader is waiting, so the item is queued
        Assert.False(TryPostLast(output, 5));
        Assert.Equal(4, await output.ReadAsync());
    }

    private sealed class Work(bool isNodeWork) : IChainableContinuation
    {
        public bool IsNodeWork => isNodeWork;

        public void Queue() => throw new NotSupportedException();

        public void Run() => throw new NotSupportedException();

        public void Execute() => throw new NotSupportedException();
    }

    private static bool TryPostLast<T>(Mailbox<T> mailbox, T item) => mailbox.PostMany([item], willAwait: true) == 1;
}
