using System.Runtime.CompilerServices;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>
/// An awaitable condition of a collection, as in <c>await prices.When.Online()</c>. Waiting is event-driven and does
/// not poll.
/// </summary>
/// <remarks>
/// A wait completes immediately if the condition is already met, and fails with <see cref="CollectionClosedException"/>
/// if the collection is closed or the node shuts down first. Conditions are thread-safe and need no disposal.
/// </remarks>
public readonly record struct CollectionCondition : IEquatable<CollectionCondition>
{
    private readonly GroupCondition _condition;
    private readonly StoreId _store;

    internal CollectionCondition(GroupCondition condition, StoreId store) => (_condition, _store) = (condition, store);

    /// <summary>Gets whether the condition is currently met.</summary>
    public bool IsMet => _condition.IsMet;

    /// <inheritdoc cref="GroupCondition.WaitReason"/>
    public string? WaitReason => _condition.WaitReason;

    /// <summary>Returns the negation of this condition.</summary>
    /// <returns>A new condition.</returns>
    public CollectionCondition Not() => new(_condition.Not(), _store);

    /// <summary>Waits until the condition is met.</summary>
    /// <param name="cancellationToken">Cancels this wait.</param>
    /// <returns>A task that completes when the condition is met.</returns>
    /// <exception cref="CollectionClosedException">The collection was closed, or the node is shutting down.</exception>
    public async ValueTask WaitAsync(CancellationToken cancellationToken = default)
    {
        try
        {
            await _condition.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
        catch (GroupTerminatedException e)
        {
            throw new CollectionClosedException(_store, e);
        }
    }

    /// <summary>Waits until the condition is met or the timeout expires on the node's clock.</summary>
    /// <param name="timeout">The maximum time to wait, or <see cref="Timeout.InfiniteTimeSpan"/> for no limit.</param>
    /// <param name="cancellationToken">Cancels this wait.</param>
    /// <returns>A task that completes when the condition is met.</returns>
    /// <exception cref="TimeoutException">The condition was not met within the timeout.</exception>
    [OverloadResolutionPriority(-1)] // WaitAsync(default) binds to the token overload
    public ValueTask WaitAsync(TimeSpan timeout, CancellationToken cancellationToken = default) =>
        TimeLimit.WaitAsync(WaitAsync, timeout, _condition.Time, "a collection", cancellationToken);

    /// <summary>
    /// Makes the condition awaitable. Equivalent to <see cref="WaitAsync(CancellationToken)"/> without a token.
    /// </summary>
    /// <returns>The awaiter.</returns>
    public ValueTaskAwaiter GetAwaiter() => WaitAsync().GetAwaiter();

    /// <inheritdoc/>
    public bool Equals(CollectionCondition other) => _condition.Equals(other._condition);

    /// <inheritdoc/>
    public override int GetHashCode() => _condition.GetHashCode();
}
