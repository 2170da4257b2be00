using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Groups;

namespace Mosaik.Collections;

/// <summary>
/// A read-write handle to a replicated list: <c>network.Collections.Vec&lt;Message&gt;("messages")</c>.
/// </summary>
/// <remarks>
/// Every member applies all writes in the same order. A write is submitted when you call the method and completes when
/// it is applied on this node. An index refers to the list at the time the write is applied, after any earlier writes
/// from other nodes. If the index is then out of range, the write has no effect.
/// </remarks>
/// <typeparam name="T">The type of the elements.</typeparam>
public sealed class Vec<T> : VecReader<T>
{
    internal Vec(CollectionHandleContext handle)
        : base(handle)
    {
    }

    // List writes are not idempotent: an append that is applied on both sides of a partition appears twice after the merge.
    private protected override bool HasCumulativeWrites => true;

    /// <summary>Appends an element to the end of the list.</summary>
    /// <param name="element">The element.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> PushBackAsync(T element, CancellationToken cancellationToken = default) =>
        SubmitAsync(VecCommands<T>.EncodePushBack, Codec, element, cancellationToken);

    /// <summary>Appends several elements to the end of the list in one atomic write.</summary>
    /// <param name="elements">The elements to append.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> PushBackManyAsync(IEnumerable<T> elements, CancellationToken cancellationToken = default) =>
        SubmitManyAsync(VecCommands<T>.EncodePushBackMany, Codec, elements, cancellationToken);

    /// <summary>Inserts an element at the start of the list.</summary>
    /// <param name="element">The element.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> PushFrontAsync(T element, CancellationToken cancellationToken = default) =>
        SubmitAsync(VecCommands<T>.EncodePushFront, Codec, element, cancellationToken);

    /// <summary>Inserts an element at an index and shifts the later elements toward the end.</summary>
    /// <param name="index">The zero-based index, which may equal the length of the list.</param>
    /// <param name="element">The element.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> InsertAsync(long index, T element, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(index);
        return SubmitAsync(VecCommands<T>.EncodeInsert, Codec, (index, element), cancellationToken);
    }

    /// <summary>Removes the last element.</summary>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> PopBackAsync(CancellationToken cancellationToken = default) =>
        SubmitAsync(VecCommands<T>.EncodePopBack, default(Unit), cancellationToken);

    /// <summary>Removes the first element.</summary>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> PopFrontAsync(CancellationToken cancellationToken = default) =>
        SubmitAsync(VecCommands<T>.EncodePopFront, default(Unit), cancellationToken);

    /// <summary>Removes the element at an index.</summary>
    /// <param name="index">The zero-based index.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> RemoveAtAsync(long index, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(index);
        return SubmitAsync(VecCommands<T>.EncodeRemoveAt, index, cancellationToken);
    }

    /// <summary>Swaps two elements.</summary>
    /// <param name="index">The index of one element.</param>
    /// <param name="other">The index of the other element.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> SwapAsync(long index, long other, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(index);
        ArgumentOutOfRangeException.ThrowIfNegative(other);
        return SubmitAsync(VecCommands<T>.EncodeSwap, (index, other), cancellationToken);
    }

    /// <summary>Shortens the list to a maximum length by removing elements from the end.</summary>
    /// <param name="length">The maximum number of elements to keep.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> TruncateAsync(long length, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(length);
        return SubmitAsync(VecCommands<T>.EncodeTruncate, length, cancellationToken);
    }

    /// <inheritdoc cref="Map{TKey, TValue}.ClearAsync"/>
    public ValueTask<Revision> ClearAsync(CancellationToken cancellationToken = default) =>
        SubmitAsync(VecCommands<T>.EncodeClear, default(Unit), cancellationToken);
}
