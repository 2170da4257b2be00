using System.Threading.Channels;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams;
using Mosaik.Waiting;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <summary>
/// Exchanges invalidations with legacy servers during a rolling update or a rollback. A legacy server runs an early release of this package
/// that does not use <see cref="Generations"/> (the shared version numbers of keys and tags).
/// </summary>
internal sealed class LegacyPeers : IAsyncDisposable
{
    private const int MaxNameLength = 16 * 1024;

    /// <summary>A message that legacy servers do not understand, which makes them clear their caches.</summary>
    private const string ClearAllMessage = "?";

    private readonly Broadcast<string> _broadcast;
    private readonly Generations _generations;
    private readonly Task _receiveLoop;

    /// <summary>Starts the receive loop.</summary>
    /// <param name="broadcast">The broadcast that legacy servers use.</param>
    /// <param name="generations">
    /// Used to recognize servers that share generations. Their broadcast messages are redundant and are ignored.
    /// </param>
    /// <param name="invalidate">Applies an invalidation. It must not block.</param>
    /// <param name="onMessagesLost">Called when invalidations from a server may have been lost.</param>
    public LegacyPeers(Broadcast<string> broadcast, Generations generations, Action<InvalidationKind, string> invalidate, Action<PeerId> onMessagesLost)
    {
        (_broadcast, _generations) = (broadcast, generations);
        _receiveLoop = TaskScheduler.Default.StartApplicationCode(() => ReceiveAsync(invalidate, onMessagesLost));
    }

    /// <summary>Sends even if no legacy server is known yet, because the broadcast replays recent messages to joining servers.</summary>
    public async Task SendAsync(InvalidationKind kind, string name)
    {
        // A message is one character for the kind, followed by the key or tag. If the name cannot be sent, invalidate everything.
        var message = name.Length <= MaxNameLength && CacheText.IsWellFormed(name) ? (char)kind + name : ClearAllMessage;
        await _broadcast.SendAsync(message, CancellationToken.None).ConfigureAwait(false);
    }

    public async ValueTask DisposeAsync()
    {
        await _broadcast.DisposeAsync().ConfigureAwait(false);
        await _receiveLoop.ConfigureAwait(false);
    }

    private async Task ReceiveAsync(Action<InvalidationKind, string> invalidate, Action<PeerId> onMessagesLost)
    {
        try
        {
            await foreach (var message in _broadcast.WithCancellation(CancellationToken.None).ConfigureAwait(false))
            {
                // Skip messages from non-legacy servers; only they send ClearAllMessage.
                if (_generations.AreSharedWith(message.From) || message.Datum == ClearAllMessage)
                    continue;
                if (!message.IsGap && message.Datum is [var kind, .. var name] && Enum.IsDefined((InvalidationKind)kind))
                    invalidate((InvalidationKind)kind, name);
                else
                    onMessagesLost(message.From);
            }
        }
        catch (Exception e) when (e is ChannelClosedException or NetworkClosedException)
        {
            // The node has stopped, so no cached value is valid any more.
        }
    }
}
