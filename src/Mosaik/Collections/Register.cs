using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;
using Mosaik.Groups;
using Mosaik.Postcard;

namespace Mosaik.Collections;

/// <summary>
/// A read-write handle to a single replicated value: <c>network.Collections.Register&lt;Config&gt;("config")</c>.
/// </summary>
/// <inheritdoc cref="Map{TKey, TValue}" path="/remarks"/>
/// <typeparam name="T">The type of the value.</typeparam>
public sealed class Register<T> : RegisterReader<T>
{
    internal Register(CollectionHandleContext handle)
        : base(handle)
    {
    }

    /// <summary>Replaces the value.</summary>
    /// <param name="value">The new value.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> WriteAsync(T value, CancellationToken cancellationToken = default) =>
        SubmitAsync(RegisterCommands<T>.EncodeWrite, Codec, value, cancellationToken);

    /// <summary>Replaces the value if it equals the expected value (compare-and-swap).</summary>
    /// <remarks>Use <see cref="TryCompareExchangeAsync"/> to find out whether the value matched.</remarks>
    /// <param name="expected">
    /// The expected value. Pass <c>default</c> or null to require that the register is empty.
    /// </param>
    /// <param name="replacement">The new value. Pass <c>default</c> or null to clear the register.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> CompareExchangeAsync(
        Optional<T> expected, Optional<T> replacement, CancellationToken cancellationToken = default) =>
        GetRevisionAsync(CompareExchangeCoreAsync(expected, replacement, cancellationToken));

    /// <summary>
    /// Replaces the value if it equals the expected value (compare-and-swap), and returns whether it did.
    /// </summary>
    /// <param name="expected">
    /// The expected value. Pass <c>default</c> or null to require that the register is empty.
    /// </param>
    /// <param name="replacement">The new value. Pass <c>default</c> or null to clear the register.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>True if the value matched when the write was applied.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.TryCompareExchangeAsync" path="/exception"/>
    public ValueTask<bool> TryCompareExchangeAsync(
        Optional<T> expected, Optional<T> replacement, CancellationToken cancellationToken = default) =>
        GetReplyAsync(CompareExchangeCoreAsync(expected, replacement, cancellationToken));

    /// <summary>Removes the value.</summary>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> ClearAsync(CancellationToken cancellationToken = default) =>
        SubmitAsync(RegisterCommands<T>.EncodeClear, default(Unit), cancellationToken);

    private ValueTask<ReplyAt<bool>> CompareExchangeCoreAsync(Optional<T> expected, Optional<T> replacement, CancellationToken cancellationToken) =>
        RunCompareExchangeAsync(
            arguments: (expected, replacement), expected, replacement,
            readStoredBytes: () => Instance.State.Items is { Count: > 0 } items ? items[0].GetPart(0).ToArray() : null,
            encode: (expectedBytes, replacementBytes) => RegisterCommands<T>.EncodeCompareExchange(expectedBytes, replacementBytes, Codec),
            cancellationToken);
}
