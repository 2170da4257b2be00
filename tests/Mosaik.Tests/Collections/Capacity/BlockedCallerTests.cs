using System.Runtime.CompilerServices;
using Mosaik.Collections;
using Mosaik.Groups;

namespace Mosaik.Tests.Collections.Capacity;

/// <summary>
/// An application may block after a call, as in <c>await table.GetAsync(1); app.Run();</c>. The library's frames then stay on its stack, and
/// must not keep the old version of the collection alive.
/// </summary>
[Collection(nameof(BlockedCallerTests))]
[CollectionDefinition(nameof(BlockedCallerTests), DisableParallelization = true)] // forced garbage collections would pause other tests
public sealed class BlockedCallerTests : IAsyncDisposable
{
    private static readonly CollectionOptions Options = new() { Safety = Safety.Majority(1) };

    private readonly LoopbackNodes _nodes = new();

    public ValueTask DisposeAsync() => _nodes.DisposeAsync();

    [Theory, Slow]
    [InlineData("catch up")]
    [InlineData("get")]
    [InlineData("set")]
    [InlineData("read-only transaction")]
    [InlineData("transaction")]
    [InlineData("watch")]
    public async Task A_table_call_does_not_retain_the_state(string call)
    {
        await using var table = (await _nodes.StartAsync()).Collections.Table<int, int>("table", Options);
        await AssertReleasedAsync(table, value => table.SetAsync(1, value).AsTask(), () => call switch
        {
            "catch up" => table.CatchUpAsync().AsTask(),
            "get" => table.GetAsync(1).AsTask(),
            "watch" => table.WatchAsync().AnyAsync().AsTask(),
            "set" => table.SetAsync(2, 2).AsTask(),
            "read-only transaction" => table.TransactAsync(static transaction => transaction.Find(1)).AsTask(),
            _ => table.TransactAsync(static transaction => transaction.Set(2, 2)).AsTask(),
        });
    }

    [Fact]
    public async Task A_map_read_does_not_retain_the_state()
    {
        await using var map = (await _nodes.StartAsync()).Collections.Map<int, int>("map", Options);
        await AssertReleasedAsync(map, value => map.SetAsync(1, value).AsTask(), () => map.GetAsync(1).AsTask());
    }

    [Fact]
    public async Task A_map_watch_that_was_left_does_not_retain_the_state()
    {
        await using var map = (await _nodes.StartAsync()).Collections.Map<int, int>("map", Options);
        var key = 1;
        await AssertReleasedAsync(map, value => map.SetAsync(1, value).AsTask(), async () =>
        {
            Task? write = null;
            await foreach (var _ in map.WatchAsync().ConfigureAwait(false))
            {
                if (write is not null)
                    break;
                write = map.SetAsync(++key, 0).AsTask();
            }
        });
    }

    [Fact]
    public async Task Leaving_a_watch_that_has_not_waited_needs_no_other_thread()
    {
        await using var map = (await _nodes.StartAsync()).Collections.Map<int, int>("map", Options);
        await map.When.Online();
        var watch = map.WatchAsync().GetAsyncEnumerator();
        Assert.True(await watch.MoveNextAsync());

        Assert.True(await Task.Run(() => IsDisposedSynchronouslyAsync(watch)));
    }

    [Fact]
    public async Task Leaving_a_watch_does_not_post_to_the_scheduler_of_its_caller()
    {
        await using var map = (await _nodes.StartAsync()).Collections.Map<int, int>("map", Options);
        await map.When.Online();
        var watch = map.WatchAsync().GetAsyncEnumerator();
        Assert.True(await watch.MoveNextAsync());
        var update = watch.MoveNextAsync().AsTask();
        await map.SetAsync(1, 1);
        Assert.True(await update);

        var scheduler = new ConcurrentExclusiveSchedulerPair().ExclusiveScheduler;
        var disposal = Task.Factory.StartNew(() => IsDisposedSynchronouslyAsync(watch), CancellationToken.None, TaskCreationOptions.None, scheduler);
        Assert.True(await disposal.Unwrap());
    }

    [Fact]
    public async Task A_condition_does_not_retain_the_state()
    {
        await using var map = (await _nodes.StartAsync()).Collections.Map<int, int>("map", Options);
        List<CollectionCondition> conditions = [];
        await AssertReleasedAsync(map, value => map.SetAsync(1, value).AsTask(), () =>
        {
            conditions.Add(map.When.Updated());
            return Task.CompletedTask;
        });
        Assert.All(conditions, static condition => Assert.True(condition.IsMet));
    }

    private static async Task<bool> IsDisposedSynchronouslyAsync(IAsyncDisposable watch)
    {
        var disposal = watch.DisposeAsync();
        var isCompleted = disposal.IsCompleted;
        await disposal;
        return isCompleted;
    }

    private static async Task AssertReleasedAsync(CollectionReader collection, Func<int, Task> write, Func<Task> call)
    {
        await collection.When.Online();
        await write(0);

        // A call that happens to complete synchronously leaves no frame behind, so the check is repeated.
        for (var value = 1; value <= 3; value++)
        {
            var oldState = GetWeakState(collection);
            await call().ConfigureAwait(false);
            var overwrite = write(value);
            Assert.True(SpinWait.SpinUntil(() => overwrite.IsCompleted, BusyMachine.Timeout), "The write has not completed.");
            await overwrite; // does not yield, so the call's frames remain
            Assert.True(SpinWait.SpinUntil(() => IsCollected(oldState), BusyMachine.Timeout), "The old state is still alive.");
        }
    }

    [MethodImpl(MethodImplOptions.NoInlining)]
    private static WeakReference GetWeakState(CollectionReader collection) => new(collection.State);

    private static bool IsCollected(WeakReference reference)
    {
        GC.Collect();
        return !reference.IsAlive;
    }
}
