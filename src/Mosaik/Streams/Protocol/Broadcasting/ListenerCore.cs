using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Streams.Protocol.Broadcasting;

/// <summary>What a listener delivers to the application for a received message: nothing, the message, or a gap marker.</summary>
internal enum Hearing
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
    public const int MaxAbsent = 1024;

    private readonly Dictionary<PeerId, Position> _present = [];
    private readonly OrderedDictionary<PeerId, Position> _absent = [];

    /// <summary>Handles a received message.</summary>
    /// <param name="from">The sender.</param>
    /// <param name="header">The message's header.</param>
    /// <param name="isOld">
    /// Whether the referenced message was sent before this node started listening. It is then neither delivered nor reported as a gap.
    /// </param>
    public Hearing OnMessage(PeerId from, in SpeechHeader header, bool isOld)
    {
        if (header.Kind == SpeechKind.Opening)
            return OnOpening(from, header, isOld);
        if (!_present.TryGetValue(from, out var position))
            return Hearing.Gap; // a correct sender always starts with an Opening header
        if (header.Kind == SpeechKind.Farewell)
        {
            _present.Remove(from);
            return header.Number > position.Heard ? Hearing.Gap : Hearing.Nothing;
        }

        if (header.Number <= position.Heard)
            return Hearing.Nothing;

        // A connection loses nothing, so skipped numbers belong to messages for other nodes.
        position.Heard = header.Number;
        return isOld ? Hearing.Nothing : Hearing.Datum;
    }

    /// <summary>
    /// Handles a closed connection. Without a Departure header this is a gap, because messages may be missing and the sender may never
    /// reconnect.
    /// </summary>
    public Hearing OnEnded(PeerId from)
    {
        if (!_present.Remove(from, out var position))
            return Hearing.Nothing;
        if (_absent.Count == MaxAbsent)
            _absent.RemoveAt(0);
        _absent.Add(from, position);
        return Hearing.Gap;
    }

    private Hearing OnOpening(PeerId from, in SpeechHeader header, bool isOld)
    {
        if (!_absent.Remove(from, out var position) || position.Session != header.Session)
            position = new Position(header.Session);
        _present[from] = position;
        Invariant.Holds(_absent.Count <= MaxAbsent);
        if (header.Number <= position.Heard)
            return Hearing.Nothing;
        position.Heard = header.Number;
        return isOld ? Hearing.Nothing : Hearing.Gap;
    }

    private sealed class Position(ulong session)
    {
        public ulong Session => session;

        /// <summary>The last sequence number that was received or reported as a gap.</summary>
        public ulong Heard { get; set; }
    }
}
