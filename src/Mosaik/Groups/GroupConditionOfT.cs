using System.Runtime.CompilerServices;
using Mosaik.Groups.Driver.Reporting;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// An awaitable condition that returns the value that satisfied it. See <see cref="GroupCondition"/>.
/// </summary>
/// <typeparam name="TValue">The type of the value.</typeparam>
public readonly record struct GroupCondition<TValue> : IEquatable<GroupCondition<TValue>>
{
    private readonly Func<bool>? _isMet;
    private readonly Func<CancellationToken, ValueTask<TValue>>? _wait;
    private readonly IObservedValue? _source;

    private GroupCondition(Func<bool> isMet, Func<CancellationToken, ValueTask<TValue>> wait, IObservedValue source)
    {
        _isMet = isMet;
        _wait = wait;
        _source = source;
    }

    /// <summary>Gets whether the condition is currently met.</summary>
    public bool IsMet => _isMet is not null && _isMet();

    /// <inheritdoc cref="GroupCondition.WaitReason"/>
    public string? WaitReason => IsMet ? null : _source?.Describe();

    /// <summary>Waits until the condition is met.</summary>
    /// <param name="cancellationToken">Cancels this wait.</param>
    /// <returns>The value that satisfied the condition.</returns>
    /// <exception cref="GroupTerminatedException">
    /// The group stopped on this node before the condition was met.
    /// </exception>
    /// <exception cref="GroupDivergedException">
    /// The condition can never be met, because this node has diverged from the group.
    /// </exception>
    public ValueTask<TValue> WaitAsync(CancellationToken cancellationToken = default) => _wait is null
        ? throw new InvalidOperationException("The condition is uninitialized. Get it from the When property of a group.")
        : _wait(cancellationToken);

    /// <summary>Waits until the condition is met or the timeout expires on the node's clock.</summary>
    /// <param name="timeout">The maximum time to wait, or <see cref="Timeout.InfiniteTimeSpan"/> for no limit.</param>
    /// <param name="cancellationToken">Cancels this wait.</param>
    /// <returns>The value that satisfied the condition.</returns>
    /// <exception cref="TimeoutException">The condition was not met within the timeout.</exception>
    [OverloadResolutionPriority(-1)] // makes WaitAsync(default) bind to the CancellationToken overload
    public async ValueTask<TValue> WaitAsync(TimeSpan timeout, CancellationToken cancellationToken = default)
    {
        var self = this; // a lambda in a struct cannot capture this
        var result = default(TValue);
        await TimeLimit.WaitAsync(
            async token => result = await self.WaitAsync(token).ConfigureAwait(false), timeout, _source?.Clock ?? TimeProvider.System, "a group",
            cancellationToken).ConfigureAwait(false);
        return result!; // assigned by the callback above
    }

    /// <summary>
    /// Makes the condition awaitable. Equivalent to <see cref="WaitAsync(CancellationToken)"/> without a token.
    /// </summary>
    /// <returns>The awaiter.</returns>
    public ValueTaskAwaiter<TValue> GetAwaiter() => WaitAsync().GetAwaiter();

    /// <inheritdoc/>
    public bool Equals(GroupCondition<TValue> other) => _isMet == other._isMet;

    /// <inheritdoc/>
    public override int GetHashCode() => _isMet?.GetHashCode() ?? 0;

    /// <summary>
    /// Creates a condition on an observed value. <paramref name="selector"/> selects the result of the wait. <paramref name="getFailure"/>
    /// returns the exception for waiters if the condition can no longer be met, and otherwise null.
    /// </summary>
    internal static GroupCondition<TValue> Create<T>(
        ObservedValue<T> value, Func<T, bool> predicate, Func<T, TValue> selector, Func<T, Exception?>? getFailure = null)
        where T : class => new(
        () => predicate(value.Current),
        async token => selector(await value.WaitAsync(
            v => predicate(v) || GroupCondition.ThrowIfUnreachable(getFailure, v), explainsCancellation: true, token).ConfigureAwait(false)),
        value);
}
