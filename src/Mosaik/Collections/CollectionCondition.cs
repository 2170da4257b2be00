using System.Runtime.CompilerServices;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Collections;

/// <summary>
/// Something about a collection that is met or not, and can be awaited: <c>await prices.When.Online()</c>. Event-driven.
/// </summary>
/// <remarks>
/// A wait completes at once if the condition is met and otherwise when it is; it fails with
/// <see cref="CollectionClosedException"/> when the collection was left or the node stops. Thread-safe; nothing has to be
/// disposed.
/// </remarks>
public readonly struct CollectionCondition : IEquatable<CollectionCondition>
{
    private readonly GroupCondition _condition;
    private readonly StoreId _store;

    internal CollectionCondition(GroupCondition condition, StoreId store) => (_condition, _store) = (condition, store);

    /// <summary>Whether it is met now.</summary>
    public bool IsMet => _condition.IsMet;

    /// <summary>The opposite condition.</summary>
    /// <returns>A new condition.</returns>
    public CollectionCondition Not() => new(_condition.Not(), _store);

    /// <summary>Waits until it is met.</summary>
    /// <param name="cancellationToken">Ends this wait only.</param>
    /// <returns>A task for that.</returns>
    /// <exception cref="CollectionClosedException">The collection was left, or the node stops.</exception>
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

    /// <summary>The same for a limited time, by the clock of the node.</summary>
    /// <param name="timeout">How long; <see cref="Timeout.InfiniteTimeSpan"/> for ever.</param>
    /// <param name="cancellationToken">Ends this wait only.</param>
    /// <returns>A task for that.</returns>
    /// <exception cref="TimeoutException">It was not met in time.</exception>
    [OverloadResolutionPriority(-1)] // WaitAsync(default) means no token
    public ValueTask WaitAsync(TimeSpan timeout, CancellationToken cancellationToken = default) =>
        TimeLimit.WaitAsync(WaitAsync, timeout, _condition.Time, "a collection", cancellationToken);

    /// <summary>Lets the condition be awaited: the same as <see cref="WaitAsync(CancellationToken)"/> without a token.</summary>
    /// <returns>The awaiter.</returns>
    public ValueTaskAwaiter GetAwaiter() => WaitAsync().GetAwaiter();

    /// <inheritdoc/>
    public bool Equals(CollectionCondition other) => _condition.Equals(other._condition);

    /// <inheritdoc/>
    public override bool Equals(object? obj) => obj is CollectionCondition other && Equals(other);

    /// <inheritdoc/>
    public override int GetHashCode() => _condition.GetHashCode();

    /// <summary>Whether two conditions are the same object's.</summary>
    /// <param name="left">One condition.</param>
    /// <param name="right">Another condition.</param>
    public static bool operator ==(CollectionCondition left, CollectionCondition right) => left.Equals(right);

    /// <summary>Whether two conditions are different ones.</summary>
    /// <param name="left">One condition.</param>
    /// <param name="right">Another condition.</param>
    public static bool operator !=(CollectionCondition left, CollectionCondition right) => !left.Equals(right);
}
