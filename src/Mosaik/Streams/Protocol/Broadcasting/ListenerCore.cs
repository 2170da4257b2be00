using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Streams.Protocol.Broadcasting;

/// <summary>What a listener delivers to the application for a received message: nothing, the message, or a gap marker.</summary>
internal enum ListenerOutput
{
    Nothing,
    Datum,
    Gap,
}

/// <summary>
/// Tracks the last sequence number received from each sender of a broadcast, to discard duplicates and detect gaps
/// (docs/protocol/streams.md#broadcasts).
/// </summary>
internal sealed class ListenerCore
{
    /// <summary>The maximum number of disconnected senders whose position is retained.</summary>
    public const int MaxDisconnected = 1024;

    private readonly Dictionary<PeerId, Position> _connected = [];
    private readonly OrderedDictionary<PeerId, Position> _disconnected = [];

    /// <summary>Handles a received message.</summary>
    /// <param name="from">The sender.</param>
    /// <param name="header">The message's header.</param>
    /// <param name="predatesListener">
    /// Whether the referenced message was sent before this node started listening. It is then neither delivered nor reported as a gap.
    /// </param>
    public ListenerOutput OnMessage(PeerId from, in BroadcastHeader header, bool predatesListener)
    {
        if (header.Kind == BroadcastFrameKind.Opening)
            return OnOpening(from, header, predatesListener);
        if (!_connected.TryGetValue(from, out var position))
            return ListenerOutput.Gap; // a correct sender always starts with an Opening header
        if (header.Kind == BroadcastFrameKind.Departure)
        {
            _connected.Remove(from);
            return header.Sequence > position.LastSequence ? ListenerOutput.Gap : ListenerOutput.Nothing;
        }

        if (header.Sequence <= position.LastSequence)
            return ListenerOutput.Nothing;

        // The connection is reliable, so skipped sequence numbers belong to messages addressed to other nodes.
        position.LastSequence = header.Sequence;
        return predatesListener ? ListenerOutput.Nothing : ListenerOutput.Datum;
    }

    /// <summary>
    /// Handles a closed connection. If no Departure header was received, the result is a gap, because messages may be missing and the
    /// sender may never reconnect.
    /// </summary>
    public ListenerOutput OnEnded(PeerId from)
    {
        if (!_connected.Remove(from, out var position))
            return ListenerOutput.Nothing;
        if (_disconnected.Count == MaxDisconnected)
            _disconnected.RemoveAt(0);
        _disconnected.Add(from, position);
        return ListenerOutput.Gap;
    }

    private ListenerOutput OnOpening(PeerId from, in BroadcastHeader header, bool predatesListener)
    {
        if (!_disconnected.Remove(from, out var position) || position.Session != header.Session)
            position = new Position(header.Session);
        _connected[from] = position;
        Invariant.Holds(_disconnected.Count <= MaxDisconnected);
        if (header.Sequence <= position.LastSequence)
            return ListenerOutput.Nothing;
        position.LastSequence = header.Sequence;
        return predatesListener ? ListenerOutput.Nothing : ListenerOutput.Gap;
    }

    private sealed class Position(ulong session)
    {
        public ulong Session => session;

        /// <summary>The last sequence number that was received or reported as a gap.</summary>
        public ulong LastSequence { get; set; }
    }
}
