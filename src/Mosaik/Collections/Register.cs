using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Groups;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <summary>A replicated value to read and write: <c>network.Collections.Register&lt;Config&gt;("config")</c>.</summary>
/// <inheritdoc cref="Map{TKey, TValue}" path="/remarks"/>
/// <typeparam name="T">The value.</typeparam>
public sealed class Register<T> : RegisterReader<T>
{
    internal Register(CollectionHandle handle)
        : base(handle)
    {
    }

    /// <summary>Replaces the value.</summary>
    /// <param name="value">The new value.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision that contains it.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> WriteAsync(T value, CancellationToken cancellationToken = default) =>
        SubmitAsync(RegisterCommands<T>.Put, Codec, value, cancellationToken);

    /// <summary>Replaces the value if it is the expected one.</summary>
    /// <remarks><see cref="TryCompareExchangeAsync"/> says whether it was.</remarks>
    /// <param name="expected">The value there must be; <c>default</c> or a null reference = none.</param>
    /// <param name="replacement">The value from then on; <c>default</c> or a null reference = none.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision after it.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> CompareExchangeAsync(
        Optional<T> expected, Optional<T> replacement, CancellationToken cancellationToken = default) =>
        RevisionOf(ExchangeAsync(expected, replacement, cancellationToken));

    /// <summary>Replaces the value if it is the expected one, and says whether it was.</summary>
    /// <param name="expected">The value there must be; <c>default</c> or a null reference = none.</param>
    /// <param name="replacement">The value from then on; <c>default</c> or a null reference = none.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>Whether it was, when the write had its turn.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.TryCompareExchangeAsync" path="/exception"/>
    public ValueTask<bool> TryCompareExchangeAsync(
        Optional<T> expected, Optional<T> replacement, CancellationToken cancellationToken = default) =>
        OutcomeOf(ExchangeAsync(expected, replacement, cancellationToken));

    /// <summary>Removes the value.</summary>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision without it.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> ClearAsync(CancellationToken cancellationToken = default) =>
        SubmitAsync(RegisterCommands<T>.Empty, default(Unit), cancellationToken);

    private ValueTask<ReplyAt<bool>> ExchangeAsync(Optional<T> expected, Optional<T> replacement, CancellationToken cancellationToken) =>
        ExchangeAsync(
            (expected, replacement), expected, replacement, () => Instance.State.Items is { Count: > 0 } items ? items[0].Part(0).ToArray() : null,
            (old, bytes) => RegisterCommands<T>.Exchange(old, bytes, Codec), cancellationToken);
}
