using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Streams.Protocol.Broadcasting;

/// <summary>What the application is told of a message.</summary>
internal enum Hearing
{
    Nothing,
    Datum,
    Gap,
}

/// <summary>
/// Knows how far a node has heard each speaker of a broadcast, and so what is new, what it has had, and what is missing
/// (docs/protocol/streams.md#broadcasts).
/// </summary>
internal sealed class ListenerCore
{
    /// <summary>How many speakers are remembered whose connection was lost.</summary>
    public const int MaxAbsent = 1024;

    private readonly Dictionary<PeerId, Position> _present = [];
    private readonly OrderedDictionary<PeerId, Position> _absent = [];

    /// <summary>A message has come.</summary>
    /// <param name="from">Its speaker.</param>
    /// <param name="header">Its beginning.</param>
    /// <param name="isOld">Whether the datum that it names was said before this node began to listen: that is no loss, and no news.</param>
    public Hearing OnMessage(PeerId from, in SpeechHeader header, bool isOld)
    {
        if (header.Kind == SpeechKind.Opening)
            return OnOpening(from, header, isOld);
        if (!_present.TryGetValue(from, out var position))
            return Hearing.Gap; // no speaker leaves the opening out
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

    /// <summary>A connection has ended. Without a farewell nobody knows what was said last, or whether the speaker comes back to tell.</summary>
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

        /// <summary>The last datum that was heard, or told as a gap.</summary>
        public ulong Heard { get; set; }
    }
}
