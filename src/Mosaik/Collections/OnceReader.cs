using System.Diagnostics;
using Mosaik.Collections.Driver;
using Mosaik.Networking;

namespace Mosaik.Collections;

/// <summary>
/// A read-only handle to a replicated value that can be written only once:
/// <c>network.Collections.OnceReader&lt;Genesis&gt;("genesis")</c>.
/// </summary>
/// <typeparam name="T">The type of the value.</typeparam>
public class OnceReader<T> : ValueReader<T>
{
    internal OnceReader(CollectionHandleContext handle)
        : base(handle)
    {
    }

    /// <summary>
    /// Waits until the value has been written, and returns it. If the collection is migrating or suspended, the call keeps waiting instead
    /// of throwing.
    /// </summary>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The value.</returns>
    /// <exception cref="NetworkClosedException">The collection was closed, or the node is shutting down.</exception>
    public async ValueTask<T> WaitForValueAsync(CancellationToken cancellationToken = default)
    {
        await foreach (var (_, state) in WatchStatesAsync(cancellationToken).ConfigureAwait(false))
        {
            if (DecodeValue(state) is { HasValue: true } result)
                return result.Value!; // HasValue is true
        }

        throw new UnreachableException("A watch stops only with an exception.");
    }
}
