using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Streams.Protocol.Broadcasting;

/// <summary>What a listener delivers to the application for a received message: nothing, the message, or a gap marker.</summary>
internal enum ListenerOutput
{
    Nothing,
    Message,
    Gap,
}

/// <summary>
/// Tracks the last sequence number received from each sender of a broadcast, to discard duplicates and detect gaps
/// (docs/protocol/streams.md#broadcasts). A sender keeps its recent messages, and replays them on a new connection. Two headers carry no message:
/// <para>Opening starts a connection. Sequence number n means that the replay starts after message n.</para>
/// <para>Departure ends a connection gracefully. Sequence number n means that message n was the last.</para>
/// </summary>
internal sealed class ListenerCore
{
    /// <summary>The maximum number of disconnected senders whose position is retained.</summary>
    public const int MaxDisconnectedSenders = 1024;

    private readonly Dictionary<PeerId, Position> _connectedSenders = [];
    private readonly OrderedDictionary<PeerId, Position> _disconnectedSenders = [];

    /// <summary>Handles a received message.</summary>
    /// <param name="sender">The sender.</param>
    /// <param name="header">The message's header. A different session in an Opening header means that the sender was recreated.</param>
    /// <param name="predatesListener">
    /// Whether the message with the header's sequence number was sent before this node started listening. It is then neither delivered nor
    /// reported as a gap.
    /// </param>
    public ListenerOutput OnMessage(PeerId sender, in BroadcastHeader header, bool predatesListener)
    {
        if (header.Kind == BroadcastFrameKind.Opening)
            return OnOpening(sender, header, predatesListener);
        if (!_connectedSenders.TryGetValue(sender, out var position))
            return ListenerOutput.Gap; // a correct sender always starts with an Opening header
        if (header.Kind == BroadcastFrameKind.Departure)
        {
            _connectedSenders.Remove(sender);
            return header.Sequence > position.LastSequence ? ListenerOutput.Gap : ListenerOutput.Nothing;
        }

        if (header.Sequence <= position.LastSequence)
            return ListenerOutput.Nothing;

        // The connection is reliable, so skipped sequence numbers belong to messages addressed to other nodes.
        position.LastSequence = header.Sequence;
        return predatesListener ? ListenerOutput.Nothing : ListenerOutput.Message;
    }

    /// <summary>
    /// Handles a closed connection. If no Departure header was received, the result is a gap, because messages may be missing and the
    /// sender may never reconnect.
    /// </summary>
    public ListenerOutput OnDisconnected(PeerId sender)
    {
        if (!_connectedSenders.Remove(sender, out var position))
            return ListenerOutput.Nothing;
        if (_disconnectedSenders.Count == MaxDisconnectedSenders)
            _disconnectedSenders.RemoveAt(0);
        _disconnectedSenders.Add(sender, position);
        return ListenerOutput.Gap;
    }

    private ListenerOutput OnOpening(PeerId sender, in BroadcastHeader header, bool predatesListener)
    {
        if (!_disconnectedSenders.Remove(sender, out var position) || position.Session != header.Session)
            position = new Position(header.Session);
        _connectedSenders[sender] = position;
        Invariant.Holds(_disconnectedSenders.Count <= MaxDisconnectedSenders);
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
