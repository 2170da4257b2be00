using Mosaik.Collections.Driver;
using Mosaik.Collections.Protocol;

namespace Mosaik.Collections;

/// <summary>
/// A replicated value that never changes once there is one, to read and write:
/// <c>network.Collections.Once&lt;Genesis&gt;("genesis")</c>.
/// </summary>
/// <typeparam name="T">The value.</typeparam>
public sealed class Once<T> : OnceReader<T>
{
    internal Once(CollectionHandle handle)
        : base(handle)
    {
    }

    /// <summary>Writes the value, unless there is one: of all writers the first counts.</summary>
    /// <remarks><see cref="TryWriteAsync"/> says whether it was this one.</remarks>
    /// <param name="value">The value.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>The revision after it.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.SetAsync" path="/exception"/>
    public ValueTask<Revision> WriteAsync(T value, CancellationToken cancellationToken = default) =>
        SubmitAsync(OnceCommands<T>.Put, Codec, value, cancellationToken);

    /// <summary>Writes the value, unless there is one, and says whether this one counts: one writer is told so.</summary>
    /// <param name="value">The value.</param>
    /// <param name="cancellationToken">Stops the wait, not the write.</param>
    /// <returns>Whether this call has written it.</returns>
    /// <inheritdoc cref="Map{TKey, TValue}.TryCompareExchangeAsync" path="/exception"/>
    public ValueTask<bool> TryWriteAsync(T value, CancellationToken cancellationToken = default) =>
        TryAsync(OnceCommands<T>.Put, Codec, value, cancellationToken);
}
