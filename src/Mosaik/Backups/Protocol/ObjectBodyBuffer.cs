using System.Buffers;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Postcard;
using Mosaik.Primitives;

namespace Mosaik.Backups.Protocol;

/// <summary>
/// Builds and parses the body of a backup object in pooled memory. A body is a sequence of length-prefixed items: log entries or snapshot
/// chunks. An empty item among log entries is a marker. It is followed by the term and the commit time (Unix ms) of the next entries.
/// </summary>
internal sealed class ObjectBodyBuffer
{
    private const int MaxPrefixBytes = 32; // enough for an item's length prefix, or for a whole marker

    private byte[] _bytes = [];
    private (Term Term, long Time)? _lastMarker;

    public int Length { get; private set; }

    public int Capacity => _bytes.Length;

    public ReadOnlyMemory<byte> WrittenMemory => _bytes.AsMemory(0, Length);

    /// <summary>
    /// Splits a body into the state machine's chunks, or returns null if it is malformed. Each chunk is copied, so that it can be freed
    /// separately.
    /// </summary>
    public static List<byte[]>? ReadStateChunks(ReadOnlySpan<byte> body)
    {
        var reader = new PostcardReader(body);
        List<byte[]> chunks = [];
        while (!reader.IsAtEnd && reader.TryReadBytes(out var item))
            chunks.Add(item.ToArray());
        return reader.IsValid() ? chunks : null;
    }

    /// <summary>Parses log entries and their commit times, or returns null if the body is malformed.</summary>
    public static List<(LogEntry Entry, long Time)>? ReadEntries(ReadOnlySpan<byte> body)
    {
        var reader = new PostcardReader(body);
        List<(LogEntry, long)> entries = [];
        var (term, unixTimeMs) = (Term.Zero, 0L);
        while (reader.IsValid() && !reader.IsAtEnd && reader.TryReadBytes(out var entry))
        {
            if (entry.IsEmpty)
            {
                term = new Term(reader.ReadUInt64(RaftWire.TermAndIndexLimit - 1));
                unixTimeMs = (long)reader.ReadUInt64(BackupNames.MaxTime);
            }
            else
                entries.Add((new LogEntry(term, entry.ToArray()), unixTimeMs));
        }

        return reader.IsValid() ? entries : null;
    }

    /// <summary>Returns the term in the first marker of a log object, which is the term of the entry that precedes the object.</summary>
    public static Term ReadPreviousTerm(ReadOnlySpan<byte> body)
    {
        var reader = new PostcardReader(body);
        return reader.ReadBytes().IsEmpty ? new Term(reader.ReadUInt64()) : Term.Zero;
    }

    public void AddItem(ReadOnlySpan<byte> item)
    {
        var writer = Reserve(item.Length);
        writer.WriteBytes(item);
        Length += writer.Position;
    }

    public void AddEntry(Term term, ReadOnlySpan<byte> entry, long unixTimeMs)
    {
        if (_lastMarker != (term, unixTimeMs))
            AddTermAndTime(term, unixTimeMs);
        AddItem(entry);
    }

    /// <summary>Writes a marker. It starts with a zero length, which no entry has.</summary>
    public void AddTermAndTime(Term term, long unixTimeMs)
    {
        var writer = Reserve(0);
        writer.WriteCount(0);
        term.Write(ref writer);
        writer.WriteUInt64((ulong)unixTimeMs);
        _lastMarker = (term, unixTimeMs);
        Length += writer.Position;
    }

    /// <summary>Empties the buffer, and returns its memory to the pool.</summary>
    public void Clear()
    {
        ArrayPool<byte>.Shared.Return(_bytes);
        _bytes = [];
        _lastMarker = null;
        Length = 0;
    }

    private PostcardWriter Reserve(int bytes)
    {
        var requiredBytes = Length + bytes + MaxPrefixBytes;
        if (requiredBytes > _bytes.Length)
        {
            var newBuffer = ArrayPool<byte>.Shared.Rent(requiredBytes);
            WrittenMemory.CopyTo(newBuffer);
            ArrayPool<byte>.Shared.Return(_bytes);
            _bytes = newBuffer;
        }

        return new PostcardWriter(_bytes.AsSpan(Length));
    }
}
