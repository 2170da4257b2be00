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
    private const int SegmentLength = LogSegment.Capacity;

    private readonly List<LogSegment> _segments = [];
    private readonly List<(int Gap, int Value)> _sharedEntryScratch = [];

    // A slot is an entry's zero-based position across all segments: slot n holds the log index _baseIndex + 1 + n. _baseIndex advances
    // only by whole segments, so the first segment may start with pruned slots.
    private ulong _baseIndex;
    private LogCursor _lastPruned;
    private ulong _lastIndex;

    /// <summary>The total length of the retained entries, in bytes.</summary>
    internal long Size { get; private set; }

    /// <inheritdoc/>
    public LogRange Available => new(_lastPruned.Index, new LogIndex(_lastIndex));

    /// <inheritdoc/>
    public LogCursor Last => _lastIndex == _lastPruned.Index.Value
        ? _lastPruned
        : new LogCursor(new Term(GetTerm(_lastIndex)), new LogIndex(_lastIndex));

    /// <inheritdoc/>
    public LogIndex Append(Term term, ReadOnlyMemory<byte> entry)
    {
        var slot = _lastIndex - _baseIndex;
        var segment = (int)(slot / SegmentLength);
        if (segment == _segments.Count)
            _segments.Add(new LogSegment(segment == 0 ? null : _segments[segment - 1])); // sized after the previous segment
        _segments[segment].Append(term.Value, entry);
        Size += entry.Length;
        return new LogIndex(++_lastIndex);
    }

    /// <inheritdoc/>
    public bool TryGet(LogIndex index, out LogEntry entry)
    {
        if (index <= _lastPruned.Index || index.Value > _lastIndex)
        {
            entry = default;
            return false;
        }

        var slot = index.Value - 1 - _baseIndex;
        var segment = _segments[(int)(slot / SegmentLength)];
        var slotInSegment = (int)(slot % SegmentLength);
        entry = new LogEntry(new Term(segment.GetTerm(slotInSegment)), segment.GetBytes(slotInSegment));
        return true;
    }

    /// <inheritdoc/>
    public IReadOnlyList<LogEntry> GetRange(LogRange range)
    {
        var start = Math.Max(range.Start.Value, _lastPruned.Index.Value + 1);
        var end = Math.Min(range.End.Value, _lastIndex);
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
        if (index == _lastPruned.Index)
            return _lastPruned.Term;
        if (index.IsZero)
            return Term.Zero;
        return index < _lastPruned.Index || index.Value > _lastIndex ? null : new Term(GetTerm(index.Value));
    }

    /// <inheritdoc/>
    public void Truncate(LogIndex at)
    {
        var lastKeptIndex = Math.Max(at.Previous.Value, _lastPruned.Index.Value);
        if (lastKeptIndex >= _lastIndex)
            return;
        Size -= GetSize(lastKeptIndex + 1, _lastIndex);
        var first = lastKeptIndex - _baseIndex; // the first slot to remove
        var segmentCount = (int)((first + SegmentLength - 1) / SegmentLength);
        if (segmentCount < _segments.Count)
            _segments.RemoveRange(segmentCount, _segments.Count - segmentCount);
        if (first % SegmentLength != 0)
            _segments[segmentCount - 1].Truncate((int)(first % SegmentLength));
        _lastIndex = lastKeptIndex;
    }

    /// <inheritdoc/>
    public void PrunePrefix(LogIndex upTo)
    {
        var lastPrunedIndex = Math.Min(upTo.Value, _lastIndex);
        if (lastPrunedIndex <= _lastPruned.Index.Value)
            return;
        Size -= GetSize(_lastPruned.Index.Value + 1, lastPrunedIndex);
        _lastPruned = new LogCursor(new Term(GetTerm(lastPrunedIndex)), new LogIndex(lastPrunedIndex));
        var prunedSegmentCount = (int)((lastPrunedIndex - _baseIndex) / SegmentLength);
        if (prunedSegmentCount > 0)
        {
            _segments.RemoveRange(0, prunedSegmentCount);
            _baseIndex += (ulong)prunedSegmentCount * SegmentLength;
        }

        if (lastPrunedIndex > _baseIndex)
            _segments[0].ReleasePrefix((int)(lastPrunedIndex - _baseIndex));
    }

    /// <inheritdoc/>
    public void ResetTo(LogCursor cursor)
    {
        _segments.Clear();
        Size = 0;
        _lastPruned = cursor;
        _lastIndex = _baseIndex = cursor.Index.Value;
    }

    /// <summary>
    /// Saves memory by rewriting applied entries to reference <paramref name="values"/>, which the state machine already stores, instead of
    /// keeping a second copy of those bytes in the log. Each entry consumes its own values from the front of the span.
    /// </summary>
    internal void ShareValues(LogRange entries, ReadOnlySpan<SharedValue> values)
    {
        for (var slot = entries.Start.Value - 1 - _baseIndex; slot < entries.End.Value - _baseIndex && !values.IsEmpty; slot++)
        {
            var segment = _segments[(int)(slot / SegmentLength)];
            var slotInSegment = (int)(slot % SegmentLength);
            segment.Replace(slotInSegment, SharedEntry.Create(segment.GetBytes(slotInSegment), ref values, _sharedEntryScratch));
        }
    }

    private long GetSize(ulong first, ulong last)
    {
        long size = 0;
        for (ulong slot = first - 1 - _baseIndex, end = last - _baseIndex; slot < end;)
        {
            var from = (int)(slot % SegmentLength);
            var to = (int)Math.Min(SegmentLength, (ulong)from + end - slot);
            size += _segments[(int)(slot / SegmentLength)].GetSize(from, to);
            slot += (ulong)(to - from);
        }

        return size;
    }

    private ulong GetTerm(ulong index)
    {
        var slot = index - 1 - _baseIndex;
        return _segments[(int)(slot / SegmentLength)].GetTerm((int)(slot % SegmentLength));
    }
}
