using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;

namespace Mosaik.Collections;

/// <summary>
/// A read-write handle to a replicated value that can be written only once:
/// <c>network.Collections.Once&lt;Genesis&gt;("genesis")</c>.
/// </summary>
/// <typeparam name="T">The type of the value.</typeparam>
public sealed class Once<T> : OnceReader<T>
{
    internal Once(CollectionHandleContext handle)
        : base(handle)
    {
    }

    /// <summary>Writes the value if none has been written yet. The first write wins.</summary>
    /// <remarks>Use <see cref="TryWriteAsync"/> to find out whether this write won.</remarks>
    /// <param name="value">The value.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>The revision that includes this write.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> WriteAsync(T value, CancellationToken cancellationToken = default) =>
        SubmitAsync(OnceCommands<T>.EncodeWrite, Codec, value, cancellationToken);

    /// <summary>
    /// Writes the value if none has been written yet, and returns whether this write won. Only one writer gets true.
    /// </summary>
    /// <param name="value">The value.</param>
    /// <param name="cancellationToken">Cancels the wait. The write may still be applied.</param>
    /// <returns>True if this call wrote the value.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.TryCompareExchangeAsync" path="/exception"/>
    public ValueTask<bool> TryWriteAsync(T value, CancellationToken cancellationToken = default) =>
        SubmitConditionalAsync(OnceCommands<T>.EncodeWrite, Codec, value, cancellationToken);
}
