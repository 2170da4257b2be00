using System.Runtime.CompilerServices;

namespace Mosaik.Primitives;

/// <summary>
/// An awaitable condition, as in <c>await producer.When.Online()</c>. It is event-driven. If the object that it
/// observes is closed, waits fail instead of hanging.
/// </summary>
/// <remarks>
/// <para>By default, a condition is edge-triggered, and each instance remembers which transitions from "not met" to "met" it has reported.
/// The first wait completes immediately if the condition is met, and otherwise at the next such transition. Each later wait <b>on the same
/// instance</b> needs a new transition since the previous wait completed. That transition counts even if it happened before the call, or if
/// the condition is no longer met. A loop of waits therefore misses nothing, and does not spin while the condition stays met.</para>
/// <para>Conditions that are documented as met <i>while</i> a state holds, such as <c>When.Online()</c>, are level-triggered instead: every
/// wait completes immediately as long as the state holds.</para>
/// <para>A cancelled wait does not consume a transition, and concurrent waits complete on the same transition. A condition returned by
/// <see cref="Not"/> or <see cref="Clone"/> has no history of earlier waits. This class is thread-safe and does not need to be
/// disposed.</para>
/// </remarks>
public sealed class Condition
{
    private const long NeverAwaited = -1;

    private readonly ConditionSource _source;
    private readonly bool _targetValue; // the source's value at which this condition is met; false for an inverted condition
    private readonly bool _isLevelTriggered;

    // The number of transitions that waits on this instance have reported.
    private long _reportedCount = NeverAwaited;

    internal Condition(ConditionSource source, bool isInverted, bool isLevelTriggered = false)
    {
        _isLevelTriggered = isLevelTriggered;
        _source = source;
        _targetValue = !isInverted;
    }

    /// <summary>Whether the condition is currently met.</summary>
    public bool IsMet => _source.IsMet == _targetValue;

    /// <summary>
    /// Explains why the condition is not met, in sentences for people, or null if it is met. The exception of a wait that times out or is
    /// canceled contains the same text.
    /// </summary>
    public string? WaitReason => IsMet ? null : _source.Describe();

    /// <summary>Returns the negated condition, which has no history of earlier waits.</summary>
    /// <returns>A new condition.</returns>
    public Condition Not() => new(_source, isInverted: _targetValue, _isLevelTriggered);

    /// <summary>
    /// Returns a copy that has no history of earlier waits, so its first wait completes immediately if the condition is
    /// met.
    /// </summary>
    /// <returns>A new condition.</returns>
    public Condition Clone() => new(_source, isInverted: !_targetValue, _isLevelTriggered);

    /// <summary>
    /// Waits until the condition is met. The wait starts at the call, not when the task is awaited. See the remarks on
    /// <see cref="Condition"/> for repeated waits.
    /// </summary>
    /// <param name="cancellationToken">A token that cancels only this wait.</param>
    /// <returns>
    /// A task that completes when the condition is or has been met, and faults if it can no longer be met.
    /// </returns>
    public ValueTask WaitAsync(CancellationToken cancellationToken = default)
    {
        if (cancellationToken.IsCancellationRequested)
            return ValueTask.FromCanceled(cancellationToken);
        var state = _source.GetSnapshot();
        if (_isLevelTriggered)
        {
            return state.Met == _targetValue
                ? ValueTask.CompletedTask
                : WaitForTransitionAsync(state, state.CountTransitionsTo(_targetValue), cancellationToken);
        }

        var reportedCount = Volatile.Read(ref _reportedCount);
        if (reportedCount == NeverAwaited)
        {
            var initialCount = state.CountTransitionsTo(_targetValue);
            var isFirstWait = Interlocked.CompareExchange(ref _reportedCount, initialCount, NeverAwaited) == NeverAwaited;
            if (isFirstWait && state.Met == _targetValue)
                return ValueTask.CompletedTask;
            reportedCount = initialCount;
        }
        return TryReportTransition(state, reportedCount) ? ValueTask.CompletedTask : WaitForTransitionAsync(state, reportedCount, cancellationToken);
    }

    /// <summary>Waits until the condition is met, or until a timeout elapses on the node's clock.</summary>
    /// <param name="timeout">
    /// The maximum time to wait, or <see cref="Timeout.InfiniteTimeSpan"/> to wait indefinitely.
    /// </param>
    /// <param name="cancellationToken">A token that cancels only this wait.</param>
    /// <returns>A task that completes when the condition is or has been met.</returns>
    /// <exception cref="TimeoutException">The condition was not met in time.</exception>
    [OverloadResolutionPriority(-1)] // makes WaitAsync(default) select the CancellationToken overload
    public ValueTask WaitAsync(TimeSpan timeout, CancellationToken cancellationToken = default) =>
        TimeLimit.WaitAsync(WaitAsync, timeout, _source.Time, _source.Subject, cancellationToken);

    /// <summary>
    /// Makes the condition awaitable. Awaiting it is equivalent to <see cref="WaitAsync(CancellationToken)"/> without a
    /// token.
    /// </summary>
    /// <returns>The awaiter.</returns>
    public ValueTaskAwaiter GetAwaiter() => WaitAsync().GetAwaiter();

    /// <summary>
    /// Yields the current value of the condition, and then every change. The enumeration throws if the observed object
    /// is closed.
    /// </summary>
    /// <param name="cancellationToken">A token that cancels the enumeration.</param>
    /// <returns>True for each change to met, and false for each change to not met.</returns>
    public IAsyncEnumerable<bool> TransitionsAsync(CancellationToken cancellationToken = default) =>
        // Take the snapshot now, so that changes between this call and the start of the enumeration are included.
        EnumerateAsync(_source.GetSnapshot(), cancellationToken);

    private async IAsyncEnumerable<bool> EnumerateAsync(
        ConditionSource.Snapshot state, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        var value = state.Met == _targetValue;
        var yieldedCount = state.TransitionCount;
        yield return value;
        while (true)
        {
            while (yieldedCount < state.TransitionCount)
            {
                yieldedCount++;
                value = !value;
                yield return value;
            }
            await WaitForChangeAsync(state, cancellationToken).ConfigureAwait(false);
            state = _source.GetSnapshot();
        }
    }

    private async ValueTask WaitForTransitionAsync(
        ConditionSource.Snapshot state, long reportedCount, CancellationToken cancellationToken)
    {
        using var watch = _source.WatchWait?.Invoke();
        do
        {
            try
            {
                await WaitForChangeAsync(state, cancellationToken).ConfigureAwait(false);
            }
            catch (OperationCanceledException) when (cancellationToken.IsCancellationRequested)
            {
                throw WaitReasons.CreateCanceled(_source.Describe(), cancellationToken);
            }

            state = _source.GetSnapshot();
        }
        while (!TryReportTransition(state, reportedCount));
    }

    private static ValueTask WaitForChangeAsync(in ConditionSource.Snapshot state, CancellationToken cancellationToken) =>
        state.ErrorFactory is { } error
            ? ValueTask.FromException(error())
            : state.ChangeSignal!.WaitAsync(cancellationToken); // not null when ErrorFactory is null

    private bool TryReportTransition(in ConditionSource.Snapshot state, long reportedCount)
    {
        var transitionCount = state.CountTransitionsTo(_targetValue);
        if (transitionCount <= reportedCount)
            return false;
        // Concurrent waits may report the same transitions, so the count must only increase.
        var expectedCount = Volatile.Read(ref _reportedCount);
        while (expectedCount < transitionCount)
        {
            var actualCount = Interlocked.CompareExchange(ref _reportedCount, transitionCount, expectedCount);
            if (actualCount == expectedCount)
                break;
            expectedCount = actualCount;
        }
        return true;
    }
}
