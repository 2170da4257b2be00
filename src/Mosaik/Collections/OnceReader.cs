using Mosaik.Collections.Driver;
using Mosaik.Networking;

namespace Mosaik.Collections;

/// <summary>
/// A replicated value that never changes once there is one, to read:
/// <c>network.Collections.OnceReader&lt;Genesis&gt;("genesis")</c>.
/// </summary>
/// <typeparam name="T">The value.</typeparam>
public class OnceReader<T> : ValueReader<T>
{
    internal OnceReader(CollectionHandle handle)
        : base(handle)
    {
    }

    /// <summary>Waits until there is a value.</summary>
    /// <param name="cancellationToken">Ends the wait.</param>
    /// <returns>The value.</returns>
    /// <exception cref="NetworkClosedException">The collection was left, or the node stops.</exception>
    public async ValueTask<T> WaitForValueAsync(CancellationToken cancellationToken = default)
    {
        while (true)
        {
            var updated = When.Updated(); // before the look, so that nothing falls between
            Instance.ThrowIfFailed();
            if (ValueOf(Instance.State) is { HasValue: true } known) // not State, which tells those who read too early
                return known.Value!; // there is one
            await updated.WaitAsync(cancellationToken).ConfigureAwait(false);
        }
    }
}
