using System.Collections;
using System.Runtime.CompilerServices;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Protocol;

// The ranges that a transaction reads and removes. A read range becomes conditions only when the attempt closes, because only then is it
// known which part the function has read.
internal sealed partial class TransactionAttempt
{
    // Writes to rows that a transaction has not read must not starve it, as they would when it takes the first row of a growing range.
    private const int MaxConflictsOfEntireRanges = 16;

    private static readonly (KeyBound From, KeyBound To) AllKeys = (new([], []), new([byte.MaxValue], []));

    // These fields are null until their first use, so that a transaction without ranges does not allocate them.
    private List<RangeRead>? _ranges;
    private List<ReadCondition>? _removals;
    private RowOverlay? _view; // the state with the attempt's writes applied
    private Dictionary<ulong, int>? _writesAppliedToView; // by table
    private int _openedRangeCount;
    private bool _hasLazyResult, _resultMayHoldRange;

    /// <summary>Whether ranges are validated entirely if they fit the limits. Without it, a simulation reaches the other plans with few rows.</summary>
    public bool ValidatesEntireRanges { get; set; } = true;

    public int RemovalCount => _removals?.Count ?? 0;

    public void RemoveRange(ulong table, (KeyBound From, KeyBound To) range)
    {
        ThrowIfClosed();
        foreach (var (from, to) in SignedEnumOrder.GetStoredRanges(range.From, range.To))
        {
            TableLimits.Validate(store, Math.Max(from.Length, to.Length), TableLimits.MaxSortKeyBytes, "bytes in the bound of a range", "Use a shorter key");
            AddWrite(table, new RowWrite(WriteKind.RemoveRange, from, to));
        }
    }

    /// <summary>Makes the commit require that a range of a table is unchanged.</summary>
    public void ReadUnchanged(ulong table, byte[] from, byte[] to) => AddCondition(CreateRangeCondition(table, from, to, state.Revision));

    /// <summary>Opens a whole table or index, of which the function usually reads a narrower range. An index has no encoder.</summary>
    public RangeRead OpenAll(ulong id, TableKeyEncoder? encoder = null) => OpenRange(id, AllKeys, encoder, isWhole: true);

    public RangeRead OpenRange(ulong id, (KeyBound From, KeyBound To) range, TableKeyEncoder? encoder, bool isWhole = false)
    {
        ThrowIfClosed();
        TableLimits.Validate(store, ++_openedRangeCount, MaxRows, "ranges read in a transaction", "Read a snapshot outside the transaction");
        var table = state.FindIndexDefinition(id)?.TableId ?? id;
        (_ranges ??= []).Add(new RangeRead(GetTreeWithOwnWrites(id, table), range.From, range.To, encoder, _ranges, isWhole)
        {
            Attempt = this,
            Id = id,
            TableId = table,
            WriteCount = _writes.Count,
            RemovalCount = RemovalCount,
        });
        return _ranges[^1];
    }

    /// <summary>Looks for ranges and queries in the function's result, because the caller reads those only after the commit.</summary>
    public void OnReturned<T>(T result)
    {
        if (_ranges is null)
            return;
        _resultMayHoldRange = RuntimeHelpers.IsReferenceOrContainsReferences<T>() && result is not (null or string);
        MarkResultAsRead(result);
    }

    private Tree<StoredItem> GetTreeWithOwnWrites(ulong id, ulong table)
    {
        if (_writes.Count == 0)
            return GetOriginalTree(id);
        for (var i = (_writesAppliedToView ??= []).GetValueOrDefault(table); i < _writes.Count; i++)
        {
            var write = _writes[i];
            if (!IsWriteTo(table, write))
                continue;
            _view ??= new(state, pending);
            if (write.Kind == WriteKind.RemoveRange)
                _view.RemoveRange(table, state.RemovePrefix(write.Range));
            else
                _view.Write(table, state.RemovePrefix(write.SortKey), TryGetSeenRow(write.SortKey, out var writtenRow) ? writtenRow : null);
        }

        _writesAppliedToView[table] = _writes.Count;
        return _view?.GetTree(id) ?? GetOriginalTree(id);
    }

    private bool IsWriteTo(ulong table, RowWrite write) => write.Kind != WriteKind.Enqueue && state.GetId(write.SortKey) == table;

    private void MarkResultAsRead(object? result)
    {
        _hasLazyResult |= result is IEnumerator; // LINQ queries and iterator methods are their own enumerators
        (result as ILazyRange)?.MarkAsRead();
        for (var i = 0; result is ITuple tuple && i < tuple.Length; i++)
            MarkResultAsRead(tuple[i]);
    }

    private static long GetCost(IEnumerable<ReadCondition> conditions) => conditions.Sum(static read => ReadCondition.GetCost(read.Count, read.IsCountOnly));

    // Chooses the first of five plans that fits the limits. Only the last plan is necessary for serializability:
    // 1. Each range that is not open-ended is validated entirely, if the function's result may hold it, because the caller reads it after the commit.
    // 2. Like plan 3, but the unused ranges, or all ranges if the result is a query, are validated entirely.
    // 3. Counted rows are validated like read rows, which needs no feature level.
    // 4. Each range is one condition, which has fewer bytes than the conditions of many scattered reads.
    // 5. Counted rows are validated only by their number.
    private void CloseRanges(List<RangeRead> ranges, bool isReadOnly)
    {
        // Opening a whole table must not make a transaction conflict with every write, unless the unused table may be meant for the caller.
        bool IsIgnored(RangeRead range) => range.IsUnusedWhole && (range.IsNarrowed || !_resultMayHoldRange || range.Span.Count > MaxRows);
        foreach (var range in ranges)
        {
            if (IsIgnored(range))
                CloseRange(range, []);
        }

        ranges.RemoveAll(IsIgnored);
        var isPlanned = (ValidatesEntireRanges && _resultMayHoldRange && TryPlan(range => range.IsOpenEnded ? GetSpansForResult(range) : [range.Span]))
            || TryPlan(GetSpansForResult)
            || TryPlan(static range => range.GetSpans(includeCounted: true))
            || TryPlan(static range => [range.Span]);
        if (isPlanned)
            return;
        foreach (var range in ranges)
        {
            var spans = range.GetSpans(includeCounted: false);
            var counts = CreateConditions(range, range.CountedSpans, ReadCondition.AnyRevision).Concat(CreateReplacedRowConditions(range));
            foreach (var condition in CreateConditions(range, spans, state.Revision).Concat(counts))
                AddCondition(condition);
            CloseRange(range, spans);
        }

        List<RowSpan> GetSpansForResult(RangeRead range) => _hasLazyResult || !range.IsUsed ? [range.Span] : range.GetSpans(includeCounted: true);

        bool TryPlan(Func<RangeRead, List<RowSpan>> getSpans)
        {
            var plan = ranges.ConvertAll(range => (Range: range, Spans: getSpans(range)));
            var conditions = plan.SelectMany(part => CreateConditions(part.Range, part.Spans, state.Revision)).Take(MaxRows + 1).ToList();
            var cost = GetCost(conditions);
            if (_readRowCount + cost > MaxRows || _commandBytes + conditions.Sum(static read => read.CountBytes()) > maxCommandBytes)
                return false;
            conditions.ForEach(AddCondition);

            // A range that is read after the commit stops working at the limit, so unused ranges and queries are not exempt from the warning.
            _optionalRowCount = _hasLazyResult ? 0 : Math.Min(cost, plan.Sum(static part => part.Range.CountUnreadRows(part.Spans)));
            plan.ForEach(part => CloseRange(part.Range, part.Spans));
            return true;
        }

        // A read-only transaction has run on a current state, so all of its rows are valid.
        void CloseRange(RangeRead range, List<RowSpan> spans) => range.Close(isReadOnly ? [range.Span] : spans);
    }

    private IEnumerable<ReadCondition> GetWrittenRanges(RangeRead range) =>
        _writes.Take(range.WriteCount).Where(write => IsWriteTo(range.TableId, write)).Select(write => state.RemovePrefix(write.Range));

    private ReadCondition CreateRangeCondition(ulong id, byte[] from, byte[] to, ulong revision)
    {
        var range = new ReadCondition(from, to, Count: 0, revision);
        return WireKey.Prefix(id, range with { Count = (uint)GetOriginalTree(id).LocateRange(range).Count });
    }

    // The conditions omit the ranges that the attempt had removed before the read. A count also omits the keys that the attempt had written,
    // because it would otherwise depend on which of those keys exist.
    private IEnumerable<ReadCondition> CreateConditions(RangeRead range, IEnumerable<RowSpan> spans, ulong revision)
    {
        var ownWrites = revision == ReadCondition.AnyRevision && !range.IsIndex
            ? GetWrittenRanges(range)
            : _removals?.Take(range.RemovalCount).Where(removal => state.GetId(removal.From) == range.Id).Select(state.RemovePrefix).ToList() ?? [];
        foreach (var (from, to) in spans.SelectMany(range.GetStoredRanges))
        {
            var start = from;
            var overlaps = ownWrites.Where(write => Compare(write.From, write.To) < 0 && Compare(write.From, to) < 0 && Compare(from, write.To) < 0).ToList();
            overlaps.Sort(static (left, right) => Compare(left.From, right.From));
            foreach (var write in overlaps)
            {
                if (Compare(start, write.From) < 0)
                    yield return Create(start, write.From);
                if (write.To is { } end && Compare(start, end) < 0)
                    start = end;
            }

            if (Compare(start, to) < 0)
                yield return Create(start, to);
        }

        ReadCondition Create(byte[] from, byte[] to) => CreateRangeCondition(range.Id, from, to, revision);

        static int Compare(ReadOnlySpan<byte> left, ReadOnlySpan<byte> right) => left.SequenceCompareTo(right);
    }
}
