using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol;

/// <summary>Counts what a consumer has missed between two connections to a producer (docs/protocol/streams.md#detecting-message-loss).</summary>
internal sealed class MissedMessagesCore
{
    /// <summary>The number of disconnected producers that are remembered. The oldest one is forgotten first.</summary>
    public const int MaxProducers = 1024;

    private readonly OrderedDictionary<PeerId, StreamPosition> _interrupted = [];

    /// <summary>Remembers the position after the last message that has arrived from a producer.</summary>
    public void OnInterrupted(PeerId producer, StreamPosition position)
    {
        _interrupted[producer] = position;
        if (_interrupted.Count > MaxProducers)
            _interrupted.RemoveAt(0);
    }

    /// <summary>Forgets a producer whose messages the consumer no longer wants.</summary>
    public void Forget(PeerId producer) => _interrupted.Remove(producer);

    /// <summary>Returns the number of missed messages. After a restart of the producer, only those of its new session are known.</summary>
    public long OnConnected(PeerId producer, StreamPosition start) =>
        _interrupted.Remove(producer, out var end) ? Math.Max(0, start.Count - (end.Session == start.Session ? end.Count : 0)) : 0;
}
