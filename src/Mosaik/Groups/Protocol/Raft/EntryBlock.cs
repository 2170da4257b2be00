using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Postcard;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// The log entries of a received message, as slices of its frame. They are validated once and decoded again during enumeration, so nothing is
/// allocated per entry.
/// </summary>
/// <remarks>
/// In AppendEntries messages, each entry's term precedes its payload. In log replay (catch-up) messages, the term follows the payload.
/// </remarks>
[StructLayout(LayoutKind.Auto)]
internal readonly struct EntryBlock
{
    private const int MinimumEntry = 2;

    private readonly ReadOnlyMemory<byte> _encoded;
    private readonly bool _termFirst;

    private EntryBlock(ReadOnlyMemory<byte> encoded, int count, bool termFirst, Term least, Term greatest)
    {
        _encoded = encoded;
        _termFirst = termFirst;
        Count = count;
        LeastTerm = least;
        GreatestTerm = greatest;
    }

    public int Count { get; }

    /// <summary>The lowest term of any entry, or 0 if the block is empty.</summary>
    public Term LeastTerm { get; }

    /// <summary>The highest term of any entry, or 0 if the block is empty.</summary>
    public Term GreatestTerm { get; }

    /// <summary>The encoded size of the entries, in bytes.</summary>
    public int Size => _encoded.Length;

    /// <summary>Reads the count and the entries. The reader must span the whole of <paramref name="message"/>.</summary>
    public static bool TryRead(
        scoped ref PostcardReader reader, ReadOnlyMemory<byte> message, bool termFirst, out EntryBlock block)
    {
        block = default;
        if (!reader.TryReadCount(MinimumEntry, out var count))
            return false;
        var start = reader.Position;
        Term least = default;
        Term greatest = default;
        for (var i = 0; i < count; i++)
        {
            if (!TryReadEntry(ref reader, termFirst, out var term, out _, out _))
                return false;
            if (term.IsZero || !RaftWire.IsInRange(term))
                return reader.Fail(PostcardError.TooLarge);
            if (i == 0 || term < least)
                least = term;
            if (term > greatest)
                greatest = term;
        }

        block = new EntryBlock(message[start..reader.Position], count, termFirst, least, greatest);
        return true;
    }

    public Enumerator GetEnumerator() => new(this);

    private static bool TryReadEntry(
        scoped ref PostcardReader reader, bool termFirst, out Term term, out int start, out int length)
    {
        term = default;
        start = length = 0;
        if (termFirst && !Term.TryRead(ref reader, out term))
            return false;
        if (!reader.TryReadBytes(out var bytes))
            return false;
        length = bytes.Length;
        start = reader.Position - length;
        return termFirst || Term.TryRead(ref reader, out term);
    }

    /// <summary>Enumerates the entries in order.</summary>
    internal struct Enumerator(EntryBlock block)
    {
        private int _position;
        private int _left = block.Count;

        public LogEntry Current { get; private set; }

        public bool MoveNext()
        {
            if (_left-- <= 0)
                return false;
            var reader = new PostcardReader(block._encoded.Span[_position..]);
            _ = TryReadEntry(ref reader, block._termFirst, out var term, out var start, out var length);
            Current = new LogEntry(term, block._encoded.Slice(_position + start, length));
            _position += reader.Position;
            return true;
        }
    }
}
