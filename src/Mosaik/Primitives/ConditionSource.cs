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
internal sealed class ConditionSource
{
    private readonly Lock _lock = new();
    private readonly TaskScheduler? _scheduler;
    private Completion? _changed;
    private Func<Exception>? _error;
    private long _transitions;
    private bool _met;

    /// <param name="met">The initial value.</param>
    /// <param name="scheduler">The scheduler that runs the waiters' continuations.</param>
    public ConditionSource(bool met = false, TaskScheduler? scheduler = null)
    {
        _met = met;
        _scheduler = scheduler;
    }

    /// <summary>The clock for timeouts.</summary>
    public TimeProvider Time { get; init; } = TimeProvider.System;

    /// <summary>Names the observed object in timeout messages.</summary>
    public string Subject { get; init; } = "the node";

    public bool IsMet => Volatile.Read(ref _met);

    /// <summary>Creates an edge-triggered condition with no history of waits.</summary>
    public Condition Condition => new(this, inverted: false);

    /// <summary>Creates a level-triggered condition, whose waits complete immediately while it is met.</summary>
    public Condition Level => new(this, inverted: false, isLevel: true);

    /// <summary>Sets the value. Only a change counts as a transition.</summary>
    public void Set(bool met)
    {
        Completion? changed;
        lock (_lock)
        {
            if (_met == met || _error is not null)
                return;
            Volatile.Write(ref _met, met);
            _transitions++;
            (changed, _changed) = (_changed, null);
        }
        changed?.TrySetResult();
    }

    /// <summary>
    /// Closes the source. Pending and future waits fail with <paramref name="error"/>, unless an earlier transition still satisfies them.
    /// The value cannot change afterward, so set the final value first.
    /// </summary>
    public void Fail(Exception error) => Fail(() => error);

    /// <summary>Closes the source with a new exception per wait. A shared exception would accumulate every waiter's stack trace.</summary>
    public void Fail(Func<Exception> error)
    {
        Completion? changed;
        lock (_lock)
        {
            if (_error is not null)
                return;
            _error = error;
            (changed, _changed) = (_changed, null);
        }
        changed?.TrySetResult();
    }

    /// <summary>Atomically reads the state, together with a signal for its next change.</summary>
    public Snapshot GetSnapshot()
    {
        lock (_lock)
        {
            if (_error is null)
                _changed ??= new Completion(_scheduler);
            return new Snapshot(_met, _transitions, _error, _changed);
        }
    }

    /// <param name="Met">The value.</param>
    /// <param name="Transitions">How often the value has changed.</param>
    /// <param name="Error">Creates the exception for waits if the source is closed; otherwise null.</param>
    /// <param name="Changed">Completes at the next change. Null if the source is closed.</param>
    internal readonly record struct Snapshot(bool Met, long Transitions, Func<Exception>? Error, Completion? Changed)
    {
        /// <summary>
        /// Returns how many times the value has changed to <paramref name="wanted"/>. Every second transition is such a change.
        /// </summary>
        public long TransitionsTo(bool wanted) => Met == wanted ? (Transitions + 1) / 2 : Transitions / 2;
    }
}
