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
    private const int MinEntryBytes = 2;

    private readonly ReadOnlyMemory<byte> _bytes;
    private readonly bool _isTermFirst;

    private EntryBlock(ReadOnlyMemory<byte> encoded, int count, bool isTermFirst, Term minTerm, Term maxTerm)
    {
        _bytes = encoded;
        _isTermFirst = isTermFirst;
        Count = count;
        MinTerm = minTerm;
        MaxTerm = maxTerm;
    }

    public int Count { get; }

    public Term MinTerm { get; }

    public Term MaxTerm { get; }

    /// <summary>The encoded size of the entries, in bytes.</summary>
    public int Size => _bytes.Length;

    /// <summary>Whether the frame is reused after the message has been handled, so that no slice of the frame may be kept.</summary>
    public bool IsBorrowed { get; init; }

    /// <summary>Reads the count and the entries. The reader must span the whole of <paramref name="message"/>.</summary>
    public static bool TryRead(
        scoped ref PostcardReader reader, ReadOnlyMemory<byte> message, bool isTermFirst, out EntryBlock block)
    {
        block = default;
        if (!reader.TryReadCount(MinEntryBytes, out var count))
            return false;
        var start = reader.Position;
        Term minTerm = default;
        Term maxTerm = default;
        for (var i = 0; i < count; i++)
        {
            if (!TryReadEntry(ref reader, isTermFirst, out var term, out _, out _))
                return false;
            if (term.IsZero || !RaftWire.IsInRange(term))
                return reader.Fail(PostcardError.TooLarge);
            if (i == 0 || term < minTerm)
                minTerm = term;
            if (term > maxTerm)
                maxTerm = term;
        }

        block = new EntryBlock(message[start..reader.Position], count, isTermFirst, minTerm, maxTerm);
        return true;
    }

    /// <summary>Returns this block in memory that the caller may keep.</summary>
    public EntryBlock Retain() => IsBorrowed ? new(Copy(_bytes), Count, _isTermFirst, MinTerm, MaxTerm) : this;

    /// <summary>Returns one of this block's entries in memory that the caller may keep.</summary>
    public LogEntry Retain(LogEntry entry) => IsBorrowed ? entry with { Bytes = Copy(entry.Bytes) } : entry;

    public Enumerator GetEnumerator() => new(this);

    // Unlike ToArray, this method does not clear the new array first.
    private static byte[] Copy(ReadOnlyMemory<byte> bytes)
    {
        var copy = GC.AllocateUninitializedArray<byte>(bytes.Length);
        bytes.CopyTo(copy);
        return copy;
    }

    private static bool TryReadEntry(
        scoped ref PostcardReader reader, bool isTermFirst, out Term term, out int start, out int length)
    {
        term = default;
        start = length = 0;
        if (isTermFirst && !Term.TryRead(ref reader, out term))
            return false;
        if (!reader.TryReadBytes(out var bytes))
            return false;
        length = bytes.Length;
        start = reader.Position - length;
        return isTermFirst || Term.TryRead(ref reader, out term);
    }

    internal struct Enumerator(EntryBlock block)
    {
        private int _position;
        private int _remainingCount = block.Count;

        public LogEntry Current { get; private set; }

        public bool MoveNext()
        {
            if (_remainingCount-- <= 0)
                return false;
            var reader = new PostcardReader(block._bytes.Span[_position..]);
            _ = TryReadEntry(ref reader, block._isTermFirst, out var term, out var start, out var length);
            Current = new LogEntry(term, block._bytes.Slice(_position + start, length));
            _position += reader.Position;
            return true;
        }
    }
}
