using Mosaik.Waiting;

namespace Mosaik.Primitives;

/// <summary>
/// The writable source of <see cref="Condition"/>s: a Boolean with a count of its transitions. The owner sets it, and any number of
/// conditions observe it, each tracking which transitions it has delivered.
/// </summary>
/// <remarks>
/// Transitions alternate, so the count is a complete history. Conditions do not register with the source, so they need no cleanup. This
/// class is thread-safe, and posts continuations to the given scheduler.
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
    /// <param name="scheduler">Where the continuations of waits run.</param>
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
    /// Closes the source: pending and future waits fail with <paramref name="error"/> unless they have an undelivered transition. The value
    /// is frozen, so set any final value first.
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
        /// <summary>Returns how often the value has changed to <paramref name="wanted"/>, which is every other transition.</summary>
        public long TransitionsTo(bool wanted) => Met == wanted ? (Transitions + 1) / 2 : Transitions / 2;
    }
}
