using Mosaik.Quic.Driver.Timers;
using Mosaik.Quic.Scheduling;
using Mosaik.Waiting;

namespace Mosaik.Quic.Driver;

/// <summary>
/// The endpoint's event loop. The loop has no dedicated thread. It runs on whichever receive, application, timer or scheduler thread holds
/// the <see cref="DriverLock"/>.
/// </summary>
/// <remarks>
/// <para>A thread that has work tries to acquire the lock and then calls the protocol code directly. If another thread holds the lock, the
/// work is queued for that thread instead of blocking the caller. A packet is therefore usually decrypted, delivered and answered on the
/// thread that received it.</para>
/// <para>A <em>turn</em> is one run of the loop. A turn runs posted work, handles expired timers, dispatches events and sends datagrams. It
/// repeats these steps until no work is left or its time budget is spent, and then arms the timer.</para>
/// <para>Callers acquire the lock with an <c>Enter</c> method and release it with a <c>Leave</c> method. On leaving,
/// <see cref="SendSchedulingPolicy"/> decides whether to run a turn inline, or to schedule it so that further writes can share a packet.</para>
/// <para>A <em>reader</em> is application code that awaits received data. Readers never run under the lock. To avoid a thread switch, a
/// thread can run them afterwards from its <see cref="ContinuationChain"/>, a per-thread list of continuations. The loop implements
/// <see cref="IChainableContinuation"/>, so that a turn can be added to that list too.</para>
/// </remarks>
internal sealed class EndpointEventLoop : IChainableContinuation, IDisposable
{
    private readonly IEventLoopSteps _steps; // the endpoint's protocol code
    private readonly DriverLock _lock;
    private readonly EventLoopTimer _timer;
    private readonly SendSchedulingPolicy _policy = new();
    private readonly NodeWorkSlot _turnWorkItem = new(); // queues a turn to the thread pool
    private IDriverWorkItem? _remainingWork; // posted work that was dequeued but did not fit into the time budget
    private int _isScheduled;
    private int _pendingReaderCount;

    public EndpointEventLoop(IEventLoopSteps work, TimeProvider clock, TaskScheduler scheduler)
    {
        _steps = work;
        Scheduler = scheduler;
        _lock = new DriverLock(RunQueueAndRequestedTurn, ScheduleTurn);
        _timer = new EventLoopTimer(clock, _lock.RequestTurn);
        TimerResolution = new TimerResolutionRequest(clock);
    }

    /// <summary>Controls the system timer resolution. Requires the lock.</summary>
    public TimerResolutionRequest TimerResolution { get; }

    public TaskScheduler Scheduler { get; }

    /// <summary>The cached current time, since an arbitrary epoch. Requires the lock.</summary>
    public TimeSpan Now { get; private set; }

    /// <summary>
    /// Whether another thread is already responsible for running a turn. Valid only immediately after acquiring the lock. If there is work
    /// at that point, the previous lock holder has either requested a turn or will request one after it has run a reader inline.
    /// </summary>
    public bool IsTurnPending => _steps.HasWork;

    /// <summary>
    /// Estimates how many writes are imminent, and could share a packet if the turn waits for them. Pending readers are likely to reply.
    /// The library's work items on the thread pool, such as Raft groups, are likely to send too.
    /// </summary>
    private int ExpectedWriterCount =>
        Math.Max(Volatile.Read(ref _pendingReaderCount), ReferenceEquals(Scheduler, TaskScheduler.Default) ? NodeWorkSlot.WaitingCount : 0);

    bool IChainableContinuation.IsNodeWork => true; // a turn is library code, not application code

    public bool TryEnter()
    {
        if (!_lock.TryEnter())
            return false;
        UpdateNow();
        return true;
    }

    /// <summary>
    /// Tries to acquire the lock for a write of <paramref name="length"/> bytes. For a small write, spins briefly if the lock is held.
    /// </summary>
    public bool TryEnterToWrite(int length)
    {
        var hasEntered = SendSchedulingPolicy.ShouldSpinToWrite(length) ? _lock.TryEnterWithSpin() : _lock.TryEnter();
        if (!hasEntered)
            return false;
        UpdateNow();
        return true;
    }

    /// <summary>Acquires the lock, spinning until it is free.</summary>
    public void Enter()
    {
        _lock.Enter();
        UpdateNow();
    }

    /// <summary>Releases the lock and schedules a turn if there is work.</summary>
    public void Leave() => Leave(SendSchedulingPolicy.DecideAfterOtherOperation(_steps.HasWork));

    /// <summary>Releases the lock after a read.</summary>
    /// <param name="wasTurnPending">The value of <see cref="IsTurnPending"/> before the read.</param>
    public void LeaveAfterRead(bool wasTurnPending) => Leave(SendSchedulingPolicy.DecideAfterRead(wasTurnPending, _steps.HasWork));

    /// <summary>Releases the lock after a write of <paramref name="length"/> bytes.</summary>
    public void LeaveAfterWrite(int length)
    {
        // If this thread is running a batch of Raft groups, append one turn to the batch, which sends all their messages together.
        var isTurnAppended = ContinuationChain.TryAppendToBatch(this);
        Leave(isTurnAppended ? SendAction.None : _policy.DecideAfterWrite(Now, length, ExpectedWriterCount, _steps.HasWork));
        _policy.OnWriteFinished(_timer.Elapsed);
    }

    /// <summary>
    /// Tries to acquire the lock in order to process received datagrams. Runs queued work first, because the queue may contain older
    /// datagrams, and processing datagrams out of order would look like packet loss.
    /// </summary>
    public bool TryEnterToReceive()
    {
        if (!TryEnter())
            return false;
        // One RunQueue call runs either the remaining work or the newly posted work, so two calls may be needed.
        var hasRunWork = _remainingWork is not null && RunQueue(deadline: TimeSpan.MaxValue);
        hasRunWork |= RunQueue(deadline: TimeSpan.MaxValue);
        if (hasRunWork)
            UpdateNow();
        return true;
    }

    /// <summary>
    /// Dispatches events and releases the lock after datagrams were processed. Responses are sent later, so that a reader can run inline
    /// first.
    /// </summary>
    public void LeaveAfterReceive()
    {
        try
        {
            _steps.DispatchEvents();
        }
        catch (Exception e)
        {
            _steps.OnTurnFailed(e);
        }
        finally
        {
            _lock.Leave(EventLoopBudget.DriverThread);
        }
    }

    /// <summary>Counts a reader whose operation completed but whose continuation has not run yet. Requires the lock.</summary>
    public void OnReaderNotified()
    {
        _policy.OnReaderNotified(Now);
        Interlocked.Increment(ref _pendingReaderCount);
    }

    /// <summary>Called when a notified reader has fetched its result.</summary>
    public void OnReaderResumed() => Interlocked.Decrement(ref _pendingReaderCount);

    /// <summary>Runs an action under the lock: immediately if the lock is free, otherwise on the holder's thread.</summary>
    public void Run<TState>(Action<TState> action, TState state)
    {
        if (!TryEnter())
        {
            Post(new ActionWork<TState>(action, state));
            return;
        }

        try
        {
            action(state);
        }
        finally
        {
            Leave();
        }
    }

    /// <summary>Queues work from an application thread, and runs it if the lock is free.</summary>
    public void Post(IDriverWorkItem work) => _lock.Post(work, EventLoopBudget.ApplicationThread);

    /// <summary>Like <see cref="Post"/>, but for a receive thread, which has the time budget of the library's own threads.</summary>
    public void PostReceived(IDriverWorkItem work) => _lock.Post(work, EventLoopBudget.DriverThread);

    /// <summary>
    /// Runs a turn now if the lock is free. Otherwise the thread that holds the lock, possibly the calling thread, runs the turn when it
    /// releases the lock.
    /// </summary>
    public void RequestTurn() => _lock.RequestTurn();

    /// <summary>Called by the scheduler after <see cref="ScheduleTurn"/>.</summary>
    public void Execute()
    {
        Volatile.Write(ref _isScheduled, 0);
        _lock.RequestTurn();
    }

    // The ContinuationChain calls Run to run the turn on this thread, or Queue to move it to another thread.
    void IChainableContinuation.Run()
    {
        ContinuationChain.HasRunBuiltInStep = true; // tells the chain that this is library code, which may take more time
        RequestTurn();
    }

    void IChainableContinuation.Queue() => ScheduleTurn();

    /// <summary>Stops the timer. Requires the lock.</summary>
    public void Dispose() => _timer.Dispose();

    private void UpdateNow() => Now = _timer.Elapsed;

    private void Leave(SendAction action)
    {
        switch (action)
        {
            case SendAction.SendInline:
                _lock.RunTurnAndLeave(EventLoopBudget.ApplicationThread);
                return;
            case SendAction.Schedule:
                ScheduleTurn();
                break;
        }

        _lock.Leave(EventLoopBudget.ApplicationThread);
    }

    private void ScheduleTurn()
    {
        if (Interlocked.Exchange(ref _isScheduled, 1) != 0)
            return;
        if (ReferenceEquals(Scheduler, TaskScheduler.Default))
        {
            // The thread's local queue runs the turn next. The global queue lets the expected writers run first.
            _turnWorkItem.Post(this, preferLocal: !SendSchedulingPolicy.ShouldQueueAfterReaders(ExpectedWriterCount));
            return;
        }

        using (CallerContext.Leave())
        {
            _ = Task.Factory.StartNew(
                static loop => ((EndpointEventLoop)loop!).Execute(), this, CancellationToken.None,
                TaskCreationOptions.DenyChildAttach | TaskCreationOptions.HideScheduler, Scheduler);
        }
    }

    /// <summary>Runs posted work, and a turn if one was requested. Requires the lock.</summary>
    private void RunQueueAndRequestedTurn(EventLoopBudget budget)
    {
        try
        {
            UpdateNow();
            var deadline = Now + budget.MaxTime;
            RunQueue(deadline);
            if (_lock.TryClearTurnRequest())
                RunTurn(deadline, budget.MaxBatches);
            else if (_steps.HasWork)
                ScheduleTurn();
        }
        catch (Exception e)
        {
            _steps.OnTurnFailed(e);
        }

        // This must follow TryClearTurnRequest. A turn that is scheduled earlier can make its request in time to be cleared above, and
        // nothing else would wake a stopped endpoint for the remaining work.
        if (_remainingWork is not null)
            ScheduleTurn();
    }

    /// <summary>Loops until no work is left. At the time limit, schedules another turn for the remainder.</summary>
    private void RunTurn(TimeSpan deadline, int maxBatches)
    {
        while (!_steps.IsStopped)
        {
            _steps.HandleTimeouts();
            _steps.DispatchEvents();
            var madeProgress = _steps.Transmit(maxBatches);
            // Sending frees buffer space for writers, and reading grants flow control credit, so either may create more work.
            madeProgress |= _steps.DispatchEvents();
            madeProgress |= RunQueue(deadline);
            if (!madeProgress)
                break;
            UpdateNow();
            if (Now >= deadline)
            {
                ScheduleTurn();
                break;
            }
        }

        if (!_steps.IsStopped)
            _timer.Arm(Now, _steps.NextDeadline);
    }

    /// <summary>Runs posted work until the deadline. Returns false if there was none.</summary>
    private bool RunQueue(TimeSpan deadline)
    {
        var work = _remainingWork ?? _lock.TakePostedWork();
        _remainingWork = null;
        if (work is null)
            return false;
        while (work is not null)
        {
            // Unlink the item first, because running it may queue it again.
            var next = work.Next;
            work.Next = null;
            try
            {
                work.Run();
            }
            catch (Exception e) // the later items must still run, because their callers are waiting
            {
                _steps.OnTurnFailed(e);
            }

            work = next;
            if (work is null)
                break;
            UpdateNow();
            if (Now >= deadline)
            {
                _remainingWork = work;
                break;
            }
        }

        return true;
    }

    private sealed class ActionWork<TState>(Action<TState> action, TState state) : IDriverWorkItem
    {
        public IDriverWorkItem? Next { get; set; }

        public void Run() => action(state);
    }
}
