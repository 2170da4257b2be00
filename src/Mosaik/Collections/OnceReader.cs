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
    internal OnceReader(CollectionHandle handle)
        : base(handle)
    {
    }

    /// <summary>Waits until the value has been written, and returns it.</summary>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>The value.</returns>
    /// <exception cref="NetworkClosedException">The collection was closed, or the node is shutting down.</exception>
    public async ValueTask<T> WaitForValueAsync(CancellationToken cancellationToken = default)
    {
        while (true)
        {
            var updated = When.Updated(); // created before the state is read, so that no update is missed
            Instance.ThrowIfFailed();
            if (ValueOf(Instance.State) is { HasValue: true } known) // State would log a warning about an early read
                return known.Value!; // HasValue is true
            await updated.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }
}
