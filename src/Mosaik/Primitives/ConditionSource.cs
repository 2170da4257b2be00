using Mosaik.Waiting;

namespace Mosaik.Primitives;

/// <summary>
/// The state behind a <see cref="Condition"/>: a Boolean value and the number of times it has changed. The owner sets the value, and any
/// number of conditions observe it. Each condition tracks which changes (transitions) it has already reported to its waiters.
/// </summary>
/// <remarks>
/// The value alternates between true and false, so the current value and the count describe its whole history. Conditions do not register
/// with the source, so they need no cleanup. This class is thread-safe.
/// </remarks>
/// <param name="isMet">The initial value.</param>
/// <param name="scheduler">The scheduler that runs the waiters' continuations.</param>
internal sealed class ConditionSource(bool isMet = false, TaskScheduler? scheduler = null)
{
    private readonly Lock _lock = new();
    private Completion? _changeSignal;
    private Func<Exception>? _errorFactory;
    private long _transitionCount;
    private bool _isMet = isMet;

    /// <summary>The clock for timeouts.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Names the observed object in timeout messages.</summary>
    public string Subject { get; init; } = "the node";

    /// <summary>Describes the current state in sentences, as the reason why a condition is not met. It is called without a lock.</summary>
    public Func<string> Describe { get; set; } = static () => "The state has not changed.";

    /// <summary>Is called when a wait cannot complete immediately, so that a long wait is logged. The result is disposed after the wait.</summary>
    public Func<IDisposable?>? WatchWait { get; init; }

    public bool IsMet => Volatile.Read(ref _isMet);

    /// <summary>Creates an edge-triggered condition with no history of waits.</summary>
    public Condition Condition => new(this, isInverted: false);

    /// <summary>Creates a level-triggered condition, whose waits complete immediately while it is met.</summary>
    public Condition LevelTriggeredCondition => new(this, isInverted: false, isLevelTriggered: true);

    /// <summary>Sets the value. Only a change counts as a transition.</summary>
    public void Set(bool isMet)
    {
        Completion? changeSignal;
        lock (_lock)
        {
            if (_isMet == isMet || _errorFactory is not null)
                return;
            Volatile.Write(ref _isMet, isMet);
            _transitionCount++;
            (changeSignal, _changeSignal) = (_changeSignal, null);
        }
        changeSignal?.TrySetResult();
    }

    /// <summary>
    /// Closes the source. Pending and future waits fail with <paramref name="error"/>, unless an earlier transition still satisfies them.
    /// The value cannot change afterward, so set the final value first.
    /// </summary>
    public void Fail(Exception error) => Fail(() => error);

    /// <summary>Closes the source with a new exception per wait. A shared exception would accumulate every waiter's stack trace.</summary>
    public void Fail(Func<Exception> error)
    {
        Completion? changeSignal;
        lock (_lock)
        {
            if (_errorFactory is not null)
                return;
            _errorFactory = error;
            (changeSignal, _changeSignal) = (_changeSignal, null);
        }
        changeSignal?.TrySetResult();
    }

    /// <summary>Atomically reads the state, together with a signal for its next change.</summary>
    public Snapshot GetSnapshot()
    {
        lock (_lock)
        {
            if (_errorFactory is null)
                _changeSignal ??= new Completion(scheduler);
            return new Snapshot(_isMet, _transitionCount, _errorFactory, _changeSignal);
        }
    }

    /// <param name="Met">The value.</param>
    /// <param name="TransitionCount">How often the value has changed.</param>
    /// <param name="ErrorFactory">Creates the exception for waits if the source is closed; otherwise null.</param>
    /// <param name="ChangeSignal">Completes at the next change. Null if the source is closed.</param>
    internal readonly record struct Snapshot(bool Met, long TransitionCount, Func<Exception>? ErrorFactory, Completion? ChangeSignal)
    {
        /// <summary>
        /// Returns how many times the value has changed to <paramref name="value"/>. Every second transition is such a change.
        /// </summary>
        public long CountTransitionsTo(bool value) => Met == value ? (TransitionCount + 1) / 2 : TransitionCount / 2;
    }
}
