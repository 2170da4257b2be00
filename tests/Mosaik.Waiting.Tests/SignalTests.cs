using Microsoft.Extensions.Time.Testing;

namespace Mosaik.Waiting.Tests;

public sealed class SignalTests
{
    [Fact]
    public async Task A_set_before_the_wait_is_not_lost_and_sets_coalesce()
    {
        var signal = new Signal();
        signal.Set();
        signal.Set();
        Assert.True(await signal.WaitAsync());
        Assert.False(await signal.WaitAsync(TimeSpan.Zero));
    }

    [Fact]
    public async Task A_set_ends_a_pending_wait_once()
    {
        var signal = new Signal();
        var wait = signal.WaitAsync();
        Assert.False(wait.IsCompleted);
        signal.Set();
        Assert.True(await wait);
        var again = signal.WaitAsync();
        Assert.False(again.IsCompleted);
        signal.Set();
        Assert.True(await again);
    }

    [Fact]
    public async Task A_deadline_ends_a_wait_with_false()
    {
        var time = new FakeTimeProvider();
        var signal = new Signal(null, time);
        var wait = signal.WaitAsync(TimeSpan.FromSeconds(2));
        time.Advance(TimeSpan.FromSeconds(1.999));
        Assert.False(wait.IsCompleted);
        time.Advance(TimeSpan.FromMilliseconds(1));
        Assert.False(await wait);
    }

    [Fact]
    public async Task An_earlier_deadline_does_not_end_a_later_wait()
    {
        var time = new FakeTimeProvider();
        var signal = new Signal(null, time);
        var first = signal.WaitAsync(TimeSpan.FromSeconds(1));
        signal.Set();
        Assert.True(await first);
        var second = signal.WaitAsync(TimeSpan.FromSeconds(3));
        time.Advance(TimeSpan.FromSeconds(1));
        Assert.False(second.IsCompleted);
        time.Advance(TimeSpan.FromSeconds(2));
        Assert.False(await second);
        var third = signal.WaitAsync();
        time.Advance(TimeSpan.FromDays(1));
        Assert.False(third.IsCompleted);
        signal.Set();
        Assert.True(await third);
    }

    [Fact]
    public async Task A_deadline_beyond_the_longest_timer_is_kept()
    {
        var time = new FakeTimeProvider();
        var signal = new Signal(null, time);
        var wait = signal.WaitAsync(TimeSpan.FromDays(100));
        time.Advance(TimeSpan.FromDays(99));
        Assert.False(wait.IsCompleted);
        time.Advance(TimeSpan.FromDays(1));
        Assert.False(await wait);
    }

    [Fact]
    public async Task Cancelling_ends_a_wait_and_leaves_the_signal_usable()
    {
        var signal = new Signal();
        using var cancel = new CancellationTokenSource();
        var wait = signal.WaitAsync(cancel.Token);
        cancel.Cancel();
        await Assert.ThrowsAsync<OperationCanceledException>(async () => await wait);
        signal.Set();
        Assert.True(await signal.WaitAsync());
    }

    [Fact]
    public async Task Cancelling_a_wait_that_has_ended_does_not_touch_the_next()
    {
        var signal = new Signal();
        using var cancel = new CancellationTokenSource();
        var wait = signal.WaitAsync(cancel.Token);
        signal.Set();
        Assert.True(await wait);
        var next = signal.WaitAsync();
        cancel.Cancel();
        Assert.False(next.IsCompleted);
        signal.Set();
        Assert.True(await next);
    }

    [Fact]
    public async Task Has_a_single_waiter()
    {
        var signal = new Signal();
        var wait = signal.WaitAsync();
        Assert.Throws<InvalidOperationException>(() => { _ = signal.WaitAsync(); });
        signal.Set();
        Assert.True(await wait);
    }

    [Fact]
    public async Task Waits_with_deadlines_share_one_timer()
    {
        var time = new CountingTimeProvider();
        var signal = new Signal(null, time);
        for (var i = 0; i < 100; i++)
        {
            var wait = signal.WaitAsync(TimeSpan.FromSeconds(1));
            signal.Set();
            Assert.True(await wait);
        }

        Assert.Equal(1, time.Timers);
    }

    [Fact]
    public void A_late_timer_does_not_postpone_the_next_deadline()
    {
        var time = new StoppedTimeProvider();
        var signal = new Signal(null, time);
        var first = signal.WaitAsync(TimeSpan.FromSeconds(10));
        var next = new Thread(() =>
        {
            signal.Set();
            Assert.True(first.GetAwaiter().GetResult());
            _ = signal.WaitAsync(TimeSpan.FromSeconds(1)).AsTask();
        });

        // Fire a stale timer callback. While it re-arms the timer for the remaining time, another thread completes the wait and starts a
        // new one, unless the callback blocks that thread.
        time.Changing = () =>
        {
            time.Changing = null;
            next.Start();
            SpinWait.SpinUntil(() => !next.IsAlive || next.ThreadState.HasFlag(ThreadState.WaitSleepJoin));
        };
        time.Fire();
        next.Join();
        Assert.Equal(TimeSpan.FromSeconds(1), time.Due);
    }

    /// <summary>A frozen clock with one timer, which the test fires manually.</summary>
    private sealed class StoppedTimeProvider : TimeProvider, ITimer
    {
        private TimerCallback? _callback;
        private object? _state;

        public Action? Changing { get; set; }

        public TimeSpan Due { get; private set; }

        public override long GetTimestamp() => 0;

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            (_callback, _state, Due) = (callback, state, dueTime);
            return this;
        }

        public void Fire() => _callback!(_state); // set by the first wait

        public bool Change(TimeSpan dueTime, TimeSpan period)
        {
            Changing?.Invoke();
            Due = dueTime;
            return true;
        }

        public void Dispose()
        {
        }

        public ValueTask DisposeAsync() => default;
    }

    private sealed class CountingTimeProvider : FakeTimeProvider
    {
        public int Timers { get; private set; }

        public override ITimer CreateTimer(TimerCallback callback, object? state, TimeSpan dueTime, TimeSpan period)
        {
            Timers++;
            return base.CreateTimer(callback, state, dueTime, period);
        }
    }
}
