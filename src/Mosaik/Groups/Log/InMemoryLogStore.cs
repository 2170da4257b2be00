using System.Diagnostics.CodeAnalysis;

namespace Mosaik.Groups;

/// <summary>The default log store, which keeps the log in memory. A group with a data directory refills it from the disk at startup.</summary>
/// <remarks>
/// Entries are stored in fixed-size segments, with terms separate from bytes, so a lookup takes a few array accesses
/// and pruning drops whole segments. A small command is copied with four bytes of overhead. A command of more than 256
/// bytes is kept without copying.
/// </remarks>
[SuppressMessage("Naming", "CA1710:Identifiers should have correct suffix", Justification = "the domain term needs no suffix")]
public sealed class InMemoryLogStore : ILogStore
{
    private const int SegmentLength = LogSegment.Length;

    private readonly List<LogSegment> _segments = [];
    private readonly List<int> _gaps = [];

    // The log index that precedes the first slot of the first segment.
    private ulong _origin;
    private LogCursor _boundary;
    private ulong _last;

    /// <summary>The total size of the stored entries in bytes.</summary>
    internal long Size { get; private set; }

    /// <inheritdoc/>
    public LogRange Available => new(_boundary.Index, new LogIndex(_last));

    /// <inheritdoc/>
    public LogCursor Last => _last == _boundary.Index.Value
        ? _boundary
        : new LogCursor(new Term(TermOf(_last)), new LogIndex(_last));

    /// <inheritdoc/>
    public LogIndex Append(Term term, ReadOnlyMemory<byte> entry)
    {
        var slot = _last - _origin;
        var segment = (int)(slot / SegmentLength);
        if (segment == _segments.Count)
            _segments.Add(new LogSegment(segment == 0 ? null : _segments[segment - 1]));
        _segments[segment].Append(term.Value, entry);
        Size += entry.Length;
        return new LogIndex(++_last);
    }

    /// <inheritdoc/>
    public bool TryGet(LogIndex index, out LogEntry entry)
    {
        if (index <= _boundary.Index || index.Value > _last)
        {
            entry = default;
            return false;
        }

        var slot = index.Value - 1 - _origin;
        var segment = _segments[(int)(slot / SegmentLength)];
        var at = (int)(slot % SegmentLength);
        entry = new LogEntry(new Term(segment.TermAt(at)), segment.BytesAt(at));
        return true;
    }

    /// <inheritdoc/>
    public IReadOnlyList<LogEntry> GetRange(LogRange range)
    {
        var start = Math.Max(range.Start.Value, _boundary.Index.Value + 1);
        var end = Math.Min(range.End.Value, _last);
        if (end < start)
            return [];
        var entries = new LogEntry[end - start + 1];
        for (var i = 0; i < entries.Length; i++)
            _ = TryGet(new LogIndex(start + (ulong)i), out entries[i]);
        return entries;
    }

    /// <inheritdoc/>
    public Term? TermAt(LogIndex index)
    {
        if (index == _boundary.Index)
            return _boundary.Term;
        if (index.IsZero)
            return Term.Zero;
        return index < _boundary.Index || index.Value > _last ? null : new Term(TermOf(index.Value));
    }

    /// <inheritdoc/>
    public void Truncate(LogIndex at)
    {
        var keep = Math.Max(at.Previous.Value, _boundary.Index.Value);
        if (keep >= _last)
            return;
        Size -= SizeOf(keep + 1, _last);
        var first = keep - _origin;
        var segments = (int)((first + SegmentLength - 1) / SegmentLength);
        if (segments < _segments.Count)
            _segments.RemoveRange(segments, _segments.Count - segments);
        if (first % SegmentLength != 0)
            _segments[segments - 1].Truncate((int)(first % SegmentLength));
        _last = keep;
    }

    /// <inheritdoc/>
    public void PrunePrefix(LogIndex upTo)
    {
        var boundary = Math.Min(upTo.Value, _last);
        if (boundary <= _boundary.Index.Value)
            return;
        Size -= SizeOf(_boundary.Index.Value + 1, boundary);
        _boundary = new LogCursor(new Term(TermOf(boundary)), new LogIndex(boundary));
        var whole = (int)((boundary - _origin) / SegmentLength);
        if (whole > 0)
        {
            _segments.RemoveRange(0, whole);
            _origin += (ulong)whole * SegmentLength;
        }

        if (boundary > _origin)
            _segments[0].ReleasePrefix((int)(boundary - _origin));
    }

    /// <inheritdoc/>
    public void ResetTo(LogCursor cursor)
    {
        _segments.Clear();
        Size = 0;
        _boundary = cursor;
        _last = _origin = cursor.Index.Value;
    }

    /// <summary>
    /// Saves memory by rewriting applied entries to reference <paramref name="values"/>, which the state machine already stores, instead of
    /// keeping a second copy of those bytes in the log.
    /// </summary>
    internal void Share(LogRange entries, ReadOnlySpan<ReadOnlyMemory<byte>> values)
    {
        for (var slot = entries.Start.Value - 1 - _origin; slot < entries.End.Value - _origin && !values.IsEmpty; slot++)
        {
            var (segment, at) = (_segments[(int)(slot / SegmentLength)], (int)(slot % SegmentLength));
            segment.Replace(at, SharedEntry.Of(segment.BytesAt(at), ref values, _gaps));
        }
    }

    private long SizeOf(ulong first, ulong last)
    {
        long size = 0;
        for (ulong slot = first - 1 - _origin, end = last - _origin; slot < end;)
        {
            var from = (int)(slot % SegmentLength);
            var to = (int)Math.Min(SegmentLength, (ulong)from + end - slot);
            size += _segments[(int)(slot / SegmentLength)].SizeOf(from, to);
            slot += (ulong)(to - from);
        }

        return size;
    }

    private ulong TermOf(ulong index)
    {
        var slot = index - 1 - _origin;
        return _segments[(int)(slot / SegmentLength)].TermAt((int)(slot % SegmentLength));
    }
}
