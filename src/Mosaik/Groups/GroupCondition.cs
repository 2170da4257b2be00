using System.Runtime.CompilerServices;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// An awaitable condition of a group, as in <c>await group.When.Online()</c>. Waiting is event-driven and does not
/// poll.
/// </summary>
/// <remarks>
/// A wait completes immediately if the condition is already met, and fails with <see cref="GroupTerminatedException"/>
/// if the group stops first. A pending wait does not miss a condition that is met only briefly. Conditions are
/// thread-safe and need no disposal.
/// </remarks>
public readonly record struct GroupCondition : IEquatable<GroupCondition>
{
    private readonly Func<bool>? _isMet;
    private readonly Func<bool, CancellationToken, ValueTask>? _wait; // the bool argument is _isInverted
    private readonly bool _isInverted;
    private readonly IObservedValue? _source;

    private GroupCondition(Func<bool>? isMet, Func<bool, CancellationToken, ValueTask>? wait, bool isInverted, IObservedValue? source)
    {
        _isMet = isMet;
        _wait = wait;
        _isInverted = isInverted;
        _source = source;
    }

    /// <summary>Gets whether the condition is currently met.</summary>
    public bool IsMet => _isMet is not null && _isMet() != _isInverted;

    /// <summary>
    /// Gets why the condition is not met, in sentences for people, or null if it is met. The exception of a wait that times out or is
    /// canceled contains the same text.
    /// </summary>
    public string? WaitReason => IsMet ? null : _source?.Describe();

    internal TimeProvider Time => _source?.Clock ?? TimeProvider.System;

    /// <summary>Returns the negation of this condition.</summary>
    /// <returns>A new condition.</returns>
    public GroupCondition Not() => new(_isMet, _wait, !_isInverted, _source);

    /// <summary>Waits until the condition is met.</summary>
    /// <param name="cancellationToken">Cancels this wait.</param>
    /// <returns>A task that completes when the condition is met.</returns>
    /// <exception cref="GroupTerminatedException">
    /// The group stopped on this node before the condition was met.
    /// </exception>
    /// <exception cref="GroupDivergedException">
    /// The condition can never be met, because this node has diverged from the group.
    /// </exception>
    public ValueTask WaitAsync(CancellationToken cancellationToken = default) => _wait is null
        ? throw new InvalidOperationException("The condition is uninitialized. Get it from the When property of a group.")
        : _wait(_isInverted, cancellationToken);

    /// <summary>Waits until the condition is met or the timeout expires on the node's clock.</summary>
    /// <param name="timeout">The maximum time to wait, or <see cref="Timeout.InfiniteTimeSpan"/> for no limit.</param>
    /// <param name="cancellationToken">Cancels this wait.</param>
    /// <returns>A task that completes when the condition is met.</returns>
    /// <exception cref="TimeoutException">The condition was not met within the timeout.</exception>
    [OverloadResolutionPriority(-1)] // makes WaitAsync(default) bind to the CancellationToken overload
    public ValueTask WaitAsync(TimeSpan timeout, CancellationToken cancellationToken = default) =>
        TimeLimit.WaitAsync(WaitAsync, timeout, Time, "a group", cancellationToken);

    /// <summary>
    /// Makes the condition awaitable. Equivalent to <see cref="WaitAsync(CancellationToken)"/> without a token.
    /// </summary>
    /// <returns>The awaiter.</returns>
    public ValueTaskAwaiter GetAwaiter() => WaitAsync().GetAwaiter();

    /// <inheritdoc/>
    public bool Equals(GroupCondition other) => _isMet == other._isMet && _isInverted == other._isInverted;

    /// <inheritdoc/>
    public override int GetHashCode() => HashCode.Combine(_isMet, _isInverted);

    /// <summary>Creates a condition on an observed value. <paramref name="getFailure"/> returns an error once it can no longer be met.</summary>
    internal static GroupCondition Create<T>(ObservedValue<T> value, Func<T, bool> predicate, Func<T, Exception?>? getFailure = null)
        where T : class
    {
        return new(() => predicate(value.Current), WaitForPredicateAsync, isInverted: false, value);

        // Waits for the predicate to be true, or false if inverted. Only a wait that is not inverted can fail as unreachable.
        async ValueTask WaitForPredicateAsync(bool isInverted, CancellationToken token) => await value.WaitAsync(
            v => predicate(v) != isInverted || (!isInverted && ThrowIfUnreachable(getFailure, v)), explainsCancellation: true, token).ConfigureAwait(false);
    }

    /// <summary>Creates a condition on a source that can be replaced. A wait continues on the new source when the old one's group stops.</summary>
    internal static GroupCondition Follow<T>(Func<T> getSource, Func<T, GroupCondition> create)
        where T : class
    {
        return new(() => create(getSource()).IsMet, WaitOnLatestAsync, isInverted: false, new FollowedValue(() => create(getSource())));

        async ValueTask WaitOnLatestAsync(bool isInverted, CancellationToken token)
        {
            var source = getSource();
            try
            {
                await (isInverted ? create(source).Not() : create(source)).WaitAsync(token).ConfigureAwait(false);
            }
            catch (GroupTerminatedException) when (getSource() != source)
            {
                await WaitOnLatestAsync(isInverted, token).ConfigureAwait(false);
            }
        }
    }

    /// <summary>Throws if an unmet condition can no longer be met, and otherwise returns false.</summary>
    internal static bool ThrowIfUnreachable<T>(Func<T, Exception?>? getFailure, T value) => getFailure?.Invoke(value) is { } error ? throw error : false;

    /// <summary>Creates a condition that is met whenever a counter has increased since the last wait.</summary>
    internal static GroupCondition CreateRecurring<T>(ObservedValue<T> value, Func<T, long> getCount, bool isMetNow, Func<T, Exception?> getFailure)
        where T : class
    {
        var lastSeenCount = getCount(value.Current) - (isMetNow ? 1 : 0); // one less makes the first wait complete immediately
        return new(() => HasIncreased(value.Current), WaitForCountAsync, isInverted: false, value);

        bool HasIncreased(T current) => getCount(current) > Volatile.Read(ref lastSeenCount);

        async ValueTask WaitForCountAsync(bool isInverted, CancellationToken token)
        {
            bool IsDone(T current) => isInverted ? !HasIncreased(current) : HasIncreased(current) || ThrowIfUnreachable(getFailure, current);
            var matchingValue = await value.WaitAsync(IsDone, explainsCancellation: true, token).ConfigureAwait(false);
            if (!isInverted)
                Volatile.Write(ref lastSeenCount, getCount(matchingValue));
        }
    }

    private sealed class FollowedValue(Func<GroupCondition> getCurrent) : IObservedValue
    {
        public TimeProvider Clock => getCurrent().Time;

        public Func<string> Describe => () => getCurrent()._source?.Describe() ?? "";
    }
}
