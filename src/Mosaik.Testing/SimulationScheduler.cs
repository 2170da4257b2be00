using System.Runtime.CompilerServices;
using System.Runtime.ExceptionServices;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Testing;

/// <summary>
/// A deterministic task scheduler with virtual time. It runs all tasks on the calling thread in first-in, first-out
/// order, and advances its clock to the next timer when no task is ready.
/// </summary>
/// <remarks>
/// <para>
/// Pass <see cref="TimeProvider"/> and the scheduler to every node, then drive the simulation with
/// <see cref="Run(Func{Task}, TimeSpan, string)"/>, <see cref="RunUntil"/> and <see cref="RunFor"/>. Nothing runs
/// between these calls. Timers that are due at the same instant fire in the order in which they were set.
/// </para>
/// <para>
/// Tasks start with the scheduler hidden (see <see cref="TaskSchedulerExtensions"/>), so <c>TaskScheduler.Current</c>
/// is the default scheduler inside them. Simulated code must therefore not use <c>Task.Run</c>, <c>Task.Yield</c>,
/// real-time timers or a cancelable <c>Task.Delay</c>, because these continue on the thread pool. Wait on a
/// <see cref="Signal"/> instead. A task that is queued from another thread fails the simulation, because the run would
/// not be reproducible.
/// </para>
/// <para>
/// This class is not thread-safe. It does not model nodes, faults or networks.
/// </para>
/// </remarks>
public sealed class SimulationScheduler : TaskScheduler, IContinuationScheduler
{
    /// <summary>
    /// The number of steps without virtual time advancing after which the simulation reports a livelock.
    /// </summary>
    public const int LivelockSteps = 1_000_000;

    private readonly Lock _lock = new();
    private readonly bool _isRuntimeUnsupported;
    private readonly Queue<object> _readyQueue = new(); // tasks and continuations
    private readonly VirtualTimeProvider _time;
    private readonly NameTable _names = RecentNames.CreateTable();
    private int _runningThreadId;
    private int _crossThreadPostCount;
    private SynchronizationContext? _previousContext;
    private NameTable? _previousNames;

    /// <summary>Creates a scheduler at virtual time zero.</summary>
    /// <param name="start">The wall-clock time at the start. Null means 2025-01-01 UTC.</param>
    public SimulationScheduler(DateTimeOffset? start = null) =>
        _time = new VirtualTimeProvider(start ?? new DateTimeOffset(2025, 1, 1, 0, 0, 0, TimeSpan.Zero));

    /// <summary>The virtual clock and its timers.</summary>
    public TimeProvider TimeProvider => _time;

    /// <summary>The virtual time that has elapsed since the start.</summary>
    public TimeSpan Now => _time.Now;

    /// <summary>
    /// The number of tasks and timers that have run. Two runs with the same seed have the same count.
    /// </summary>
    public long Steps { get; private set; }

    /// <summary>The number of timers that are scheduled to fire. It is 0 after everything has been disposed.</summary>
    public int PendingTimers => _time.PendingTimerCount;

    /// <summary>The size of the timer queue, including stale entries. It is bounded by a multiple of the pending timers.</summary>
    internal int QueuedTimerCount => _time.QueueEntryCount;

    /// <summary>If set, the simulation also runs the work that its thread hands to the thread pool. Assigning null marks the runtime as unsupported.</summary>
    internal LocalWorkQueue? LocalWork { get; init => (field, _isRuntimeUnsupported) = (value, value is null); }

    /// <summary>
    /// An optional callback whose result, such as the state of the nodes, is appended to failure messages.
    /// </summary>
    public Func<string>? Describe { get; set; }

    /// <inheritdoc/>
    public override int MaximumConcurrencyLevel => 1;

    /// <summary>Creates a clock for one node, to simulate clock drift and skew.</summary>
    /// <param name="rate">
    /// The clock's seconds per second of simulation time. Realistic values are within 1 ± 0.05.
    /// </param>
    /// <param name="wallOffset">How far the wall clock is ahead initially.</param>
    /// <returns>The clock.</returns>
    public SimulationClock CreateClock(double rate = 1, TimeSpan wallOffset = default) => new(_time, rate, wallOffset);

    /// <summary>Runs the simulation until an async method completes.</summary>
    /// <param name="body">The method.</param>
    /// <param name="limit">The maximum virtual time to run.</param>
    /// <param name="what">A description of the wait, for failure messages.</param>
    /// <exception cref="SimulationException">The limit was reached, or the simulation is deadlocked.</exception>
    public void Run(Func<Task> body, TimeSpan limit, [CallerArgumentExpression(nameof(body))] string what = "")
    {
        var task = this.Start(body);
        RunLoop(() => task.IsCompleted, limit, what);
        if (!task.IsCompletedSuccessfully)
            ExceptionDispatchInfo.Throw(task.Exception?.InnerException ?? new OperationCanceledException("cancelled"));
    }

    /// <summary>Runs the simulation until an async method completes, and returns the method's result.</summary>
    /// <typeparam name="T">The type of the result.</typeparam>
    /// <param name="body">The method.</param>
    /// <param name="limit">The maximum virtual time to run.</param>
    /// <param name="what">A description of the wait, for failure messages.</param>
    /// <returns>The result.</returns>
    /// <exception cref="SimulationException">The limit was reached, or the simulation is deadlocked.</exception>
    public T Run<T>(Func<Task<T>> body, TimeSpan limit, [CallerArgumentExpression(nameof(body))] string what = "")
    {
        T result = default!; // Run throws unless the body completes and assigns this
        Run(async () => { result = await body().ConfigureAwait(false); }, limit, what);
        return result;
    }

    /// <summary>Runs the simulation until a condition is true.</summary>
    /// <param name="condition">
    /// The condition. It is evaluated after every step, so it must be cheap and free of side effects.
    /// </param>
    /// <param name="limit">The maximum virtual time to run.</param>
    /// <param name="what">A description of the wait, for failure messages.</param>
    /// <exception cref="SimulationException">The limit was reached, or the simulation is deadlocked.</exception>
    public void RunUntil(
        Func<bool> condition, TimeSpan limit, [CallerArgumentExpression(nameof(condition))] string what = "")
    {
        ArgumentNullException.ThrowIfNull(condition);
        RunLoop(condition, limit, what);
    }

    /// <summary>Runs the simulation for a period of virtual time.</summary>
    /// <param name="duration">The virtual time to run.</param>
    public void RunFor(TimeSpan duration)
    {
        var deadline = _time.Now + duration;
        BeginRun();
        try
        {
            while (true)
            {
                if (TryRunStep())
                    continue;
                if (!_time.TryFireNext(deadline))
                    break;
                CountStep();
            }

            _time.AdvanceTo(deadline);
        }
        finally
        {
            EndRun();
        }
    }

    /// <inheritdoc/>
    void IContinuationScheduler.Post(IThreadPoolWorkItem continuation) => Enqueue(continuation);

    /// <inheritdoc/>
    protected override void QueueTask(Task task) => Enqueue(task);

    /// <inheritdoc/>
    protected override bool TryExecuteTaskInline(Task task, bool taskWasPreviouslyQueued) => false;

    /// <inheritdoc/>
    protected override IEnumerable<Task> GetScheduledTasks()
    {
        lock (_lock)
            return _readyQueue.OfType<Task>().ToArray();
    }

    private void RunLoop(Func<bool> isDone, TimeSpan limit, string what)
    {
        var deadline = _time.Now + limit;
        BeginRun();
        try
        {
            while (!isDone())
            {
                if (TryRunStep())
                    continue;
                if (_time.TryFireNext(deadline))
                    CountStep();
                else if (_time.PendingTimerCount == 0)
                    throw CreateException("deadlock: no task or timer is pending", what);
                else
                {
                    _time.AdvanceTo(deadline);
                    throw CreateException(FormattableString.Invariant($"timed out after {limit.TotalSeconds:0.###} s"), what);
                }
            }
        }
        finally
        {
            EndRun();
        }
    }

    private void Enqueue(object work)
    {
        lock (_lock)
        {
            if (_runningThreadId != 0 && _runningThreadId != Environment.CurrentManagedThreadId)
                _crossThreadPostCount++;
            _readyQueue.Enqueue(work);
        }
    }

    private bool TryRunStep()
    {
        object? work;
        lock (_lock)
        {
            if (_crossThreadPostCount > 0)
                throw CreateException("a continuation came from another thread (for example after Task.Yield or a real-time delay)", "work on the simulation thread");
            while (LocalWork?.Dequeue() is { } localWork)
                _readyQueue.Enqueue(localWork);
            if (!_readyQueue.TryDequeue(out work))
                return false;
        }

        if (work is Task task)
            TryExecuteTask(task);
        else
            ((IThreadPoolWorkItem)work).Execute();
        CountStep();
        return true;
    }

    private void CountStep()
    {
        Steps++;
        if (_time.CountStep() > LivelockSteps)
            throw CreateException("livelock: time does not advance", "the work at this instant to finish");
    }

    private void BeginRun()
    {
        lock (_lock)
        {
            if (_runningThreadId != 0)
                throw new InvalidOperationException("The simulation is already running.");
            _runningThreadId = Environment.CurrentManagedThreadId;
        }

        _previousContext = SynchronizationContext.Current;
        SynchronizationContext.SetSynchronizationContext(null); // a test runner's context would capture continuations
        (_previousNames, RecentNames.SimulationNames) = (RecentNames.SimulationNames, _names);
        LocalWork?.Attach();
    }

    private void EndRun()
    {
        LocalWork?.Detach();
        RecentNames.SimulationNames = _previousNames;
        SynchronizationContext.SetSynchronizationContext(_previousContext);
        lock (_lock)
            _runningThreadId = 0;
    }

    private SimulationException CreateException(string problem, string what)
    {
        var now = _time.Now;
        var message = FormattableString.Invariant(
            $"{problem} at t={now.TotalSeconds:0.######} s while waiting for: {what}\n  step {Steps}, {_time.PendingTimerCount} timers");
        if (_time.NextDueTime is { } next)
            message += FormattableString.Invariant($", the next at t={next.TotalSeconds:0.######} s");
        if (_isRuntimeUnsupported)
            message += "\n" + LocalWorkQueue.UnsupportedRuntimeHint;
        if (Describe is { } describe)
            message += "\n" + describe();
        return new SimulationException(message, what, now);
    }
}
