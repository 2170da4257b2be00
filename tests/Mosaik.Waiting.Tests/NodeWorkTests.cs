using System.Collections.Concurrent;
using System.Diagnostics;

namespace Mosaik.Waiting.Tests;

/// <summary>The parts that keep a node running without the thread pool. <c>StarvationTests</c> covers them together.</summary>
public sealed class NodeWorkTests
{
    private static readonly TimeSpan TestTimeout = TimeSpan.FromMinutes(5);

    [Fact]
    public async Task Loops_are_node_work_and_their_callers_and_application_loops_are_not()
    {
        var (inLoop, inApplicationLoop) = (false, true);
        await TaskScheduler.Default.Start(async () =>
        {
            await new Signal().WaitAsync(TimeSpan.FromMilliseconds(1));
            inLoop = NodeWork.IsCurrent;
            await TaskScheduler.Default.StartApplicationCode(() => Task.FromResult(inApplicationLoop = NodeWork.IsCurrent));
        });
        Assert.True(NodeWork.Block(static () => ValueTask.FromResult(NodeWork.IsCurrent)));
        Assert.Equal((true, false, false), (inLoop, inApplicationLoop, NodeWork.IsCurrent));
    }

    [Fact]
    public void A_blocking_call_that_completes_at_once_allocates_only_the_marker()
    {
        var marker = AllocatedBy(static () => NodeWork.Enter().Dispose());
        Assert.Equal(marker, AllocatedBy(static () => NodeWork.Block(static () => ValueTask.FromResult(1000L))));
        Assert.Equal(marker, AllocatedBy(static () => NodeWork.Block(static () => Task.CompletedTask)));

        static long AllocatedBy(Action call)
        {
            call();
            var before = GC.GetAllocatedBytesForCurrentThread();
            call();
            return GC.GetAllocatedBytesForCurrentThread() - before;
        }
    }

    [Fact]
    public void A_blocking_call_registers_its_waits_only_after_its_operation_has_started()
    {
        var signal = new Signal();
        var deferred = NodeWork.Block(() =>
        {
            var inner = WaitAsync();
            var count = NodeWork.CurrentDeferredRegistrations?.Count;
            signal.Set();
            return ThenAsync(inner, count);
        });

        Assert.Equal(1, deferred);
        Assert.Null(NodeWork.CurrentDeferredRegistrations);

        async Task WaitAsync() => await signal.WaitAsync().ConfigureAwait(false);

        static async ValueTask<int?> ThenAsync(Task inner, int? count)
        {
            Assert.False(inner.IsCompleted);
            await inner.ConfigureAwait(false);
            return count;
        }
    }

    [Fact]
    public async Task Rescheduled_timers_fire_in_due_order_and_cancelled_timers_never_fire()
    {
        var random = new Random(1);
        var (fired, done) = (new ConcurrentQueue<int>(), new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously));
        var entries = Enumerable.Range(0, 1000).Select(i => new TimerThread.Entry(() => fired.Enqueue(i))).ToArray();

        // The timer thread waits in this entry, so that no other fires while they are being changed.
        var (isHeld, release) = (new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously), new TaskCompletionSource());
        TimerThread.Schedule(new(() => { isHeld.SetResult(); release.Task.Wait(); }), TimeSpan.Zero);
        await isHeld.Task.WaitAsync(TestTimeout);
        foreach (var entry in entries.Concat(entries))
            TimerThread.Schedule(entry, TimeSpan.FromMilliseconds(random.Next(100)));
        foreach (var entry in entries.Where(static (_, i) => i % 3 == 0))
            TimerThread.Cancel(entry);
        TimerThread.Schedule(new(done.SetResult), TimeSpan.FromMilliseconds(101));
        release.SetResult();

        await done.Task.WaitAsync(TestTimeout);
        Assert.Equal(Enumerable.Range(0, 1000).Where(static i => i % 3 != 0), fired.Order());
        Assert.Equal(fired.Select(i => entries[i].DueTime).Order(), fired.Select(i => entries[i].DueTime));
    }

    [Fact]
    public async Task A_periodic_timer_repeats_and_never_fires_early()
    {
        var (clock, ticks, third) = (Stopwatch.StartNew(), 0, new TaskCompletionSource<TimeSpan>());
        var period = TimeSpan.FromMilliseconds(20);
        var timer = TimeProvider.System.StartTimer(state => _ = Interlocked.Increment(ref ticks) == 3 && third.TrySetResult(clock.Elapsed), null, period, period);
        Assert.True(await third.Task.WaitAsync(TestTimeout) >= 3 * period);
        await timer.DisposeAsync();
        Assert.False(timer.Change(period, period));
    }

    [Fact]
    public async Task A_blocked_standby_thread_is_replaced()
    {
        var (second, first) = (new TaskCompletionSource(), new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously));
        Enqueue(() => first.SetResult(second.Task.Wait(TestTimeout)));
        Enqueue(second.SetResult);
        Assert.True(await first.Task);

        static void Enqueue(Action action) => StandbyThread.Enqueue(new Work(action));
    }

    private sealed class Work(Action action) : IThreadPoolWorkItem
    {
        public void Execute() => action();
    }
}
