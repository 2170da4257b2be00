using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Groups;

namespace Mosaik.Collections;

/// <summary>A read-write handle to a replicated set: <c>network.Collections.Set&lt;string&gt;("members")</c>.</summary>
/// <inheritdoc cref="Map{TKey, TValue}" path="/remarks"/>
/// <typeparam name="T">The type of the elements.</typeparam>
public sealed class Set<T> : SetReader<T>
    where T : notnull
{
    internal Set(CollectionHandleContext handle)
        : base(handle)
    {
    }

    /// <summary>Adds an element if the set does not contain it.</summary>
    /// <param name="element">The element.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> AddAsync(T element, CancellationToken cancellationToken = default) =>
        SubmitAsync(SetCommands<T>.EncodeAdd, element, cancellationToken);

    /// <summary>
    /// Adds an element and returns whether it was new. If several callers add the same element concurrently, only one
    /// gets true.
    /// </summary>
    /// <param name="element">The element.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>True if this call added the element.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.TryCompareExchangeAsync" path="/exception"/>
    public ValueTask<bool> TryAddAsync(T element, CancellationToken cancellationToken = default) =>
        SubmitConditionalAsync(SetCommands<T>.EncodeAdd, element, cancellationToken);

    /// <summary>Adds several elements in one atomic write.</summary>
    /// <param name="elements">The elements to add.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> AddManyAsync(IEnumerable<T> elements, CancellationToken cancellationToken = default) =>
        SubmitManyAsync(SetCommands<T>.EncodeAddMany, elements, cancellationToken);

    /// <summary>Removes an element if the set contains it.</summary>
    /// <param name="element">The element.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> RemoveAsync(T element, CancellationToken cancellationToken = default) =>
        SubmitAsync(SetCommands<T>.EncodeRemove, element, cancellationToken);

    /// <summary>
    /// Removes an element and returns whether it was present. If several callers remove the same element concurrently,
    /// only one gets true.
    /// </summary>
    /// <param name="element">The element.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>True if this call removed the element.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.TryCompareExchangeAsync" path="/exception"/>
    public ValueTask<bool> TryRemoveAsync(T element, CancellationToken cancellationToken = default) =>
        SubmitConditionalAsync(SetCommands<T>.EncodeRemove, element, cancellationToken);

    /// <summary>Removes several elements in one atomic write.</summary>
    /// <param name="elements">The elements to remove.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> RemoveManyAsync(IEnumerable<T> elements, CancellationToken cancellationToken = default) =>
        SubmitManyAsync(SetCommands<T>.EncodeRemoveMany, elements, cancellationToken);

    /// <inheritdoc cref="Map{TKey, TValue}.ClearAsync"/>
    public ValueTask<Revision> ClearAsync(CancellationToken cancellationToken = default) =>
        SubmitAsync(SetCommands<T>.EncodeClear, default(Unit), cancellationToken);
}
