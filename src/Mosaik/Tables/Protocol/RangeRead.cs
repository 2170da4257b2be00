using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Records which parts of a range a transaction has read, and which parts it has only counted. After the transaction's function has returned,
/// it rejects reads of the parts that the commit does not validate.
/// </summary>
/// <remarks><paramref name="siblings"/> has the attempt's reads. Only the read of a whole table or index can <see cref="Narrow"/>, which adds a read.</remarks>
internal sealed class RangeRead(Tree<StoredItem> rows, KeyBound from, KeyBound to, TableKeyEncoder? encoder, List<RangeRead> siblings, bool isWhole)
{
    private readonly HashSet<RowSpan> _countedSpans = [];
    private readonly bool _isWhole = isWhole;
    private List<RowSpan> _readSpans = []; // sorted, and neither overlapping nor adjacent
    private bool _isClosed;

    /// <summary>The id of the table or index.</summary>
    public ulong Id { get; init; }

    public ulong TableId { get; init; }

    /// <summary>The attempt that has opened the range, or null after its function has returned.</summary>
    public TransactionAttempt? Attempt { get; set; }

    public bool IsIndex => Id != TableId;

    public bool IsUnusedWhole => _isWhole && !IsUsed;

    /// <summary>Whether the read covers more than the function has asked for: a whole table or index, or a range of which it gets one page.</summary>
    public bool IsOpenEnded { get; set; } = isWhole;

    public bool IsNarrowed { get; private set; }

    /// <summary>All rows of the table or entries of the index, with the transaction's earlier writes.</summary>
    public Tree<StoredItem> Rows => rows;

    public RowSpan Span => field.IsEmpty ? field = RowSpan.Between(rows.IndexOf(from), rows.IndexOf(to)) : field;

    /// <summary>The number of writes that preceded the read.</summary>
    public int WriteCount { get; init; }

    /// <summary>How many of those writes were range removals.</summary>
    public int RemovalCount { get; init; }

    /// <summary>Whether the function has read or counted any part of the range.</summary>
    public bool IsUsed { get; private set; }

    /// <summary>The spans of which only the number of rows is known.</summary>
    public IEnumerable<RowSpan> CountedSpans => _countedSpans.Where(span => !WasRead(span)).OrderBy(static span => (span.From, span.To));

    /// <summary>
    /// Opens a range of a whole table or index as its own read, or returns null. A mere span would reach to the neighboring rows, and would
    /// conflict with inserts outside the range.
    /// </summary>
    public RangeRead? Narrow(KeyBound start, KeyBound end)
    {
        if (!_isWhole || _isClosed)
            return null;
        IsNarrowed = true;
        var read = new RangeRead(rows, start, end, encoder, siblings, isWhole: false)
        {
            Attempt = Attempt,
            Id = Id,
            TableId = TableId,
            WriteCount = WriteCount,
            RemovalCount = RemovalCount,
        };
        siblings.Add(read);
        return read;
    }

    /// <summary>The object that a snapshot locks to record a read. All ranges of an attempt share it.</summary>
    public object SyncRoot => siblings;

    public void OnRead(RowSpan span)
    {
        if (IsNew(span))
            Add(_readSpans, span);
    }

    public void OnCounted(RowSpan span)
    {
        if (_countedSpans.Contains(span) || !IsNew(span))
            return;
        _countedSpans.Add(span);

        // A range that was narrowed by a key ends somewhere in a gap. That gap must stay empty. Otherwise, a row that is inserted just
        // outside the narrowed range could make up for a row that is removed inside it.
        OnRead(span.Intersect(RowSpan.GapBefore(span.Start)));
        OnRead(span.Intersect(RowSpan.GapBefore(span.End)));
    }

    /// <summary>Records a read of an existing row. Returns false if the row is outside the range.</summary>
    public bool TryReadRow(KeyBound key)
    {
        if (encoder is not { HasSignedEnums: true } && !new ReadCondition(from.SortKey, to.SortKey, Count: 0, Revision: 0).Covers(key.SortKey))
            return false; // cheaper than the search
        var row = RowSpan.Row(rows.IndexOf(key));
        if (!Span.Contains(row))
            return false;
        Add(_readSpans, row);
        return true;
    }

    public List<RowSpan> GetSpans(bool includeCounted)
    {
        List<RowSpan> spans = [.. _readSpans];
        foreach (var span in includeCounted ? _countedSpans : [])
            Add(spans, span);
        return spans;
    }

    /// <summary>Returns how many rows of the validated spans the function has not read. An unused range can only be meant for the caller.</summary>
    public long CountUnreadRows(List<RowSpan> validatedSpans) =>
        IsUsed ? validatedSpans.Sum(static span => span.Count) - _readSpans.Sum(static span => span.Count) : 0;

    /// <summary>Returns the sort keys of a span. Negative enums are stored last, so one span can have several ranges.</summary>
    public (byte[] From, byte[] To)[] GetStoredRanges(RowSpan span) => SignedEnumOrder.GetStoredRanges(GetBound(span.From), GetBound(span.To));

    public void Close(List<RowSpan> readableSpans) => (_readSpans, _isClosed, Attempt) = (readableSpans, true, null);

    private static void Add(List<RowSpan> spans, RowSpan span)
    {
        var first = FindFirstReaching(spans, span.From);
        var end = first;
        for (; end < spans.Count && spans[end].From <= span.To; end++)
            span = new(Math.Min(span.From, spans[end].From), Math.Max(span.To, spans[end].To));
        spans.RemoveRange(first, end - first);
        spans.Insert(first, span);
    }

    private static int FindFirstReaching(List<RowSpan> spans, long point)
    {
        var (low, high) = (0, spans.Count);
        while (low < high)
        {
            var middle = (low + high) / 2;
            (low, high) = spans[middle].To < point ? (middle + 1, high) : (low, middle);
        }

        return low;
    }

    private bool WasRead(RowSpan span) => FindFirstReaching(_readSpans, span.To) is var index && index < _readSpans.Count && _readSpans[index].Contains(span);

    private bool IsNew(RowSpan span)
    {
        IsUsed = true;
        if (span.IsEmpty || WasRead(span))
            return false;
        if (!_isClosed)
            return true;
        throw new InvalidOperationException(
            "A range of a transaction was read after the transaction's function had returned, and the commit has not validated those rows. "
            + "This exception does not undo the commit. Read the rows inside the function, and return them, for example with ToList.");
    }

    private KeyBound GetBound(long point)
    {
        if (point == Span.From || point == Span.To)
            return point == Span.From ? from : to;
        var index = (int)((point - 1) / 2);
        var key = encoder is { HasSignedEnums: true }
            ? encoder.EncodeBound(rows.GetRowByIndex(index, encoder).GetPart(0))
            : new(rows[index].KeyBytes.ToArray(), []);
        return point % 2 == 1 ? key : key with { SortKey = [.. key.SortKey, 0] }; // a gap starts at the next possible key after a row
    }
}

/// <summary>A range whose rows a transaction validates only if they are read.</summary>
internal interface ILazyRange
{
    void MarkAsRead();
}
