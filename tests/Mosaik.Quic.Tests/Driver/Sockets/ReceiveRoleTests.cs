using Mosaik.Quic.Driver.Sockets;
using Mosaik.Quic.Scheduling;
using Mosaik.Waiting;

namespace Mosaik.Quic.Tests.Driver.Sockets;

/// <summary>Tests which thread holds the receive role when continuations, which may block, run on the receive thread.</summary>
public sealed class ReceiveRoleTests
{
    private static readonly TimeSpan TestTimeout = BusyMachine.Timeout;

    [Fact]
    public async Task A_thread_whose_continuation_returns_keeps_the_role()
    {
        using var receivers = new Receivers(watchInterval: TestTimeout); // a preempted thread must not count as blocked
        var ran = new TaskCompletionSource<Thread>(TaskCreationOptions.RunContinuationsAsynchronously);
        var again = new TaskCompletionSource<Thread>(TaskCreationOptions.RunContinuationsAsynchronously);
        receivers.Deliver(() => ran.SetResult(Thread.CurrentThread));
        var thread = await ran.Task.WaitAsync(TestTimeout);
        receivers.Deliver(() => again.SetResult(Thread.CurrentThread));
        Assert.Same(thread, await again.Task.WaitAsync(TestTimeout));
        Assert.Same(thread, receivers.Threads.Single());
    }

    [Fact]
    public async Task A_continuation_that_blocks_does_not_stop_the_receiving()
    {
        using var receivers = new Receivers();
        using var release = new ManualResetEventSlim();
        var blocked = await receivers.BlockAsync(release);
        var second = new TaskCompletionSource<Thread>(TaskCreationOptions.RunContinuationsAsynchronously);
        receivers.Deliver(() => second.SetResult(Thread.CurrentThread));
        var next = await second.Task.WaitAsync(TestTimeout);
        Assert.NotSame(blocked, next);
        release.Set();
        Assert.True(blocked.Join(TestTimeout)); // the blocked thread exits because it has lost the role

        // Receiving continues after that exit. The thread may differ, because the watchdog also replaces a preempted thread.
        var third = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        receivers.Deliver(() => third.SetResult());
        await third.Task.WaitAsync(TestTimeout);
    }

    [Fact]
    public async Task Inlining_is_disabled_while_a_thread_is_blocked_and_resumes_later()
    {
        using var receivers = new Receivers();
        using var release = new ManualResetEventSlim();
        var blocked = await receivers.BlockAsync(release);
        var next = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        receivers.Deliver(() => next.SetResult(receivers.Role.CanRunInline)); // runs inline on the replacement thread regardless
        Assert.False(await next.Task.WaitAsync(TestTimeout));
        release.Set();
        Assert.True(blocked.Join(TestTimeout));
        Assert.True(SpinWait.SpinUntil(() => receivers.Role.CanRunInline, TestTimeout));
    }

    [Fact]
    public async Task A_continuation_may_close_the_socket_and_wait_for_that()
    {
        using var receivers = new Receivers();
        var closed = new TaskCompletionSource<bool>(TaskCreationOptions.RunContinuationsAsynchronously);
        receivers.Deliver(() =>
        {
            using var done = new ManualResetEventSlim();
            ThreadPool.QueueUserWorkItem(_ =>
            {
                receivers.Close();
                done.Set();
            });
            closed.SetResult(done.Wait(TestTimeout));
        });
        Assert.True(await closed.Task.WaitAsync(TestTimeout));
        Assert.All(receivers.Threads, static thread => Assert.True(thread.Join(TestTimeout)));
    }

    [Fact]
    public async Task A_continuation_that_arrives_during_close_runs_on_another_thread()
    {
        using var receivers = new Receivers();
        using var closing = new ManualResetEventSlim();
        var ran = new TaskCompletionSource<Thread>(TaskCreationOptions.RunContinuationsAsynchronously);
        // The continuation is dispatched after the supervisor has closed, as when a last datagram arrives just before the close.
        var delivered = receivers.DeliverAfter(closing, () => ran.SetResult(Thread.CurrentThread));
        var close = new Thread(receivers.Close) { IsBackground = true };
        close.Start();
        Assert.True(SpinWait.SpinUntil(() => receivers.IsClosing && close.ThreadState.HasFlag(ThreadState.WaitSleepJoin), TestTimeout));
        closing.Set();
        Assert.True(close.Join(TestTimeout));
        Assert.NotSame(delivered, await ran.Task.WaitAsync(TestTimeout));
    }

    [Theory]
    [InlineData(false)]
    [InlineData(true)]
    public async Task A_continuation_that_blocks_does_not_stall_the_rest_of_its_batch(bool isClosed)
    {
        using var receivers = new Receivers(isClosed ? TestTimeout * 2 : null);
        using var release = new ManualResetEventSlim();
        Assert.True(receivers.Role.Batch.TryAdd(new Work(release.Set, null), mayAddToEmptyBatch: true));
        var blocked = await receivers.BlockAsync(release);
        if (isClosed)
            receivers.Close();
        Assert.True(blocked.Join(TestTimeout));
        Assert.True(release.IsSet);
    }

    /// <summary>Simulates a socket's receive threads, with a queue of continuations in place of the network.</summary>
    private sealed class Receivers : IDisposable
    {
        private readonly object _lock = new();
        private readonly Queue<Work> _queue = new();
        private readonly List<Thread> _threads = [];
        private bool _isClosing;

        public Receivers(TimeSpan? watchInterval = null)
        {
            Role = new ReceiveSupervisor(Start, "watch", watchInterval ?? ReceiveSchedulingPolicy.WatchdogInterval);
            Role.Start();
        }

        public ReceiveSupervisor Role { get; }

        public IReadOnlyList<Thread> Threads
        {
            get
            {
                lock (_lock)
                    return [.. _threads];
            }
        }

        public bool IsClosing
        {
            get
            {
                lock (_lock)
                    return _isClosing;
            }
        }

        public void Deliver(Action action) => Deliver(new Work(action, null));

        /// <summary>Delivers a continuation that blocks until <paramref name="release"/> is set, and returns the thread that runs it.</summary>
        public Task<Thread> BlockAsync(ManualResetEventSlim release)
        {
            var started = new TaskCompletionSource<Thread>(TaskCreationOptions.RunContinuationsAsynchronously);
            Deliver(() =>
            {
                started.SetResult(Thread.CurrentThread);
                Assert.True(release.Wait(TestTimeout));
            });
            return started.Task.WaitAsync(TestTimeout);
        }

        /// <summary>
        /// Delivers a continuation that the receive thread holds until <paramref name="gate"/> is set, and returns that thread.
        /// </summary>
        public Thread DeliverAfter(ManualResetEventSlim gate, Action action)
        {
            Deliver(new Work(action, gate));
            return Threads[^1];
        }

        public void Close()
        {
            lock (_lock)
            {
                _isClosing = true;
                Monitor.PulseAll(_lock);
            }

            Role.Dispose();
        }

        public void Dispose() => Close();

        private void Deliver(Work work)
        {
            lock (_lock)
            {
                _queue.Enqueue(work);
                Monitor.PulseAll(_lock);
            }
        }

        private Thread Start(long term)
        {
            var thread = new Thread(() => Receive(term)) { IsBackground = true };
            lock (_lock)
                _threads.Add(thread);
            thread.Start();
            return thread;
        }

        private void Receive(long term)
        {
            while (true)
            {
                Work? work;
                lock (_lock)
                {
                    while (!_queue.TryDequeue(out work))
                    {
                        if (_isClosing)
                            return;
                        Monitor.Wait(_lock);
                    }
                }

                work.Gate?.Wait(TestTimeout);
                if (!Role.RunInline(term, work))
                    return;
            }
        }
    }

    private sealed class Work(Action action, ManualResetEventSlim? gate) : IChainableContinuation
    {
        public ManualResetEventSlim? Gate => gate;

        public bool IsNodeWork => true;

        public void Queue() => ThreadPool.UnsafeQueueUserWorkItem(this, preferLocal: false);

        public void Run() => action();

        public void Execute() => action();
    }
}
