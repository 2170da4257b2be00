using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Groups;

namespace Mosaik.Collections;

/// <summary>A replicated sequence to read and write: <c>network.Collections.Vec&lt;Message&gt;("messages")</c>.</summary>
/// <remarks>
/// Every member applies the writes of all writers in one order. A write is submitted at the call and returns when it is
/// applied here. Positions are those of the moment when it is applied, after the writes of others before it; one that does
/// not exist then makes the write do nothing.
/// </remarks>
/// <typeparam name="T">The elements.</typeparam>
public sealed class Vec<T> : VecReader<T>
{
    internal Vec(CollectionHandle handle)
        : base(handle)
    {
    }

    private protected override bool WritesAddUp => true;

    /// <summary>Puts an element behind the last.</summary>
    /// <param name="element">The element.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision that contains it.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> PushBackAsync(T element, CancellationToken cancellationToken = default) =>
        SubmitAsync(VecCommands<T>.Back, Codec, element, cancellationToken);

    /// <summary>Puts several elements behind the last, all at once.</summary>
    /// <param name="elements">The elements.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision that contains them.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> PushBackManyAsync(IEnumerable<T> elements, CancellationToken cancellationToken = default) =>
        SubmitManyAsync(VecCommands<T>.AllBack, Codec, elements, cancellationToken);

    /// <summary>Puts an element before the first.</summary>
    /// <param name="element">The element.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision that contains it.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> PushFrontAsync(T element, CancellationToken cancellationToken = default) =>
        SubmitAsync(VecCommands<T>.Front, Codec, element, cancellationToken);

    /// <summary>Puts an element at a position; those from there on move back.</summary>
    /// <param name="index">The position, at most the length.</param>
    /// <param name="element">The element.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision after it.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> InsertAsync(long index, T element, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(index);
        return SubmitAsync(VecCommands<T>.Put, Codec, (index, element), cancellationToken);
    }

    /// <summary>Removes the last element.</summary>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision without it.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> PopBackAsync(CancellationToken cancellationToken = default) =>
        SubmitAsync(VecCommands<T>.RemoveBack, default(Unit), cancellationToken);

    /// <summary>Removes the first element.</summary>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision without it.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> PopFrontAsync(CancellationToken cancellationToken = default) =>
        SubmitAsync(VecCommands<T>.RemoveFront, default(Unit), cancellationToken);

    /// <summary>Removes the element at a position.</summary>
    /// <param name="index">The position.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision without it.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> RemoveAtAsync(long index, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(index);
        return SubmitAsync(VecCommands<T>.RemoveOne, index, cancellationToken);
    }

    /// <summary>Exchanges two elements.</summary>
    /// <param name="index">One position.</param>
    /// <param name="other">The other position.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision after it.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> SwapAsync(long index, long other, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(index);
        ArgumentOutOfRangeException.ThrowIfNegative(other);
        return SubmitAsync(VecCommands<T>.Exchange, (index, other), cancellationToken);
    }

    /// <summary>Keeps the first elements only.</summary>
    /// <param name="length">How many stay at most.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision after it.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> TruncateAsync(long length, CancellationToken cancellationToken = default)
    {
        ArgumentOutOfRangeException.ThrowIfNegative(length);
        return SubmitAsync(VecCommands<T>.Shorten, length, cancellationToken);
    }

    /// <inheritdoc cref="Map{TKey, TValue}.ClearAsync"/>
    public ValueTask<Revision> ClearAsync(CancellationToken cancellationToken = default) =>
        SubmitAsync(VecCommands<T>.ClearAll, default(Unit), cancellationToken);
}
