using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Discovery.Gossip;

/// <summary>
/// One subscriber's bounded event queue, with a single reader. On overflow the oldest events are dropped, and the next event read is
/// <see cref="GossipEvent.Lagged"/>.
/// </summary>
internal interface IGossipEvents : IDisposable
{
    /// <summary>Takes the next event if there is one.</summary>
    /// <param name="item">The event.</param>
    bool TryRead([MaybeNullWhen(false)] out GossipEvent item);

    /// <summary>Waits until there is an event.</summary>
    /// <param name="cancellationToken">Cancels the wait.</param>
    /// <returns>False if no more events will arrive, because the node has left the topic or gossip has stopped.</returns>
    ValueTask<bool> WaitToReadAsync(CancellationToken cancellationToken = default);
}
