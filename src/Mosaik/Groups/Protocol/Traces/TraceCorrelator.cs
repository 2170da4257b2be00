using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Traces;

/// <summary>
/// Matches the batches of Raft commands that this member has applied with the distributed traces of their callers. Log entries carry no trace
/// context, so the callers' nodes send it in separate records, which usually arrive shortly after the commands were applied.
/// </summary>
/// <remarks>
/// <para>Batches and records are kept for <see cref="Retention"/>. Each overlap of a batch and a record yields a child span of the call. A
/// batch that expires or is evicted without a match yields a root span, so no batch is omitted or reported twice.</para>
/// <para>Only the group's event loop uses this class. The owner emits the <see cref="Spans"/> and clears the list.</para>
/// </remarks>
internal sealed class TraceCorrelator
{
    public const int MaxBatches = 4096;

    /// <summary>The maximum number of records that wait for their commands.</summary>
    public const int MaxRecords = 1024;

    public static readonly TimeSpan Retention = TimeSpan.FromSeconds(10);

    // Ordered by log position and time. The items before index _head count as removed.
    private readonly List<RetainedBatch> _batches = [];
    private int _head;

    // Ordered by time.
    private readonly List<(TraceRecord Record, TimeSpan ExpiresAt)> _records = [];

    public List<ApplySpan> Spans { get; } = [];

    /// <summary>The number of records that expired, were evicted or arrived too late to match.</summary>
    public long DroppedCount { get; private set; }

    public bool IsEmpty => _head == _batches.Count && _records.Count == 0;

    public TimeSpan NextDeadline
    {
        get
        {
            var batchExpiry = _head < _batches.Count ? _batches[_head].ExpiresAt : TimeSpan.MaxValue;
            return _records is [var (_, recordExpiry), ..] && recordExpiry < batchExpiry ? recordExpiry : batchExpiry;
        }
    }

    /// <summary>Adds an applied batch, and matches it with the waiting records.</summary>
    public void OnApplied(in AppliedBatch batch, TimeSpan now)
    {
        if (_head < _batches.Count && batch.Range.Start <= _batches[^1].Batch.Range.End)
            RemoveOldest(_batches.Count - _head); // the state machine was rebuilt, so positions repeat
        else if (_batches.Count - _head == MaxBatches)
            RemoveOldest(1);
        var isMatched = false;
        for (var i = 0; i < _records.Count; i++)
        {
            var record = _records[i].Record;
            var isMatch = TryMatch(record, batch);
            isMatched |= isMatch;
            if (record.Range.End > batch.Range.End)
                continue; // the record also covers later commands
            _records.RemoveAt(i--);
            if (!isMatch)
                DroppedCount++; // a different entry was committed at the record's position
        }

        _batches.Add(new RetainedBatch(batch, now + Retention) { IsMatched = isMatched });
    }

    /// <summary>Adds a local or remote record, and matches it with the retained batches.</summary>
    public void Add(in TraceRecord record, TimeSpan now)
    {
        var batches = CollectionsMarshal.AsSpan(_batches);
        var isFound = false;
        for (var i = FindFirstBatch(record.Range.Start); i < batches.Length && batches[i].Batch.Range.Start <= record.Range.End; i++)
        {
            if (!TryMatch(record, batches[i].Batch))
                continue;
            batches[i].IsMatched = true;
            isFound = true;
        }

        if (_head < batches.Length && record.Range.End <= batches[^1].Batch.Range.End)
        {
            if (!isFound)
                DroppedCount++;
            return;
        }

        // Some of the commands have not been applied yet.
        if (_records.Count == MaxRecords)
        {
            _records.RemoveAt(0);
            DroppedCount++;
        }

        _records.Add((record, now + Retention));
    }

    /// <summary>Returns the retained batch that contains an index, or null.</summary>
    public AppliedBatch? Find(LogIndex index)
    {
        var i = FindFirstBatch(index);
        return i < _batches.Count && _batches[i].Batch.Range.Contains(index) ? _batches[i].Batch : null;
    }

    public void Advance(TimeSpan now)
    {
        var firstLiveBatch = _head;
        while (firstLiveBatch < _batches.Count && _batches[firstLiveBatch].ExpiresAt <= now)
            firstLiveBatch++;
        RemoveOldest(firstLiveBatch - _head);
        var expiredCount = 0;
        while (expiredCount < _records.Count && _records[expiredCount].ExpiresAt <= now)
            expiredCount++;
        _records.RemoveRange(0, expiredCount);
        DroppedCount += expiredCount;
    }

    /// <summary>Removes all batches and records when the group stops.</summary>
    public void Flush()
    {
        RemoveOldest(_batches.Count - _head);
        _records.Clear();
    }

    /// <summary>The first retained batch that ends at or after an index.</summary>
    private int FindFirstBatch(LogIndex index)
    {
        var (low, high) = (_head, _batches.Count);
        while (low < high)
        {
            var middle = (low + high) / 2;
            if (_batches[middle].Batch.Range.End < index)
                low = middle + 1;
            else
                high = middle;
        }

        return low;
    }

    private bool TryMatch(in TraceRecord record, in AppliedBatch batch)
    {
        var start = Math.Max(record.Range.Start.Value, batch.Range.Start.Value);
        var end = Math.Min(record.Range.End.Value, batch.Range.End.Value);
        if (start > end || record.Term != batch.Term)
            return false;
        Spans.Add(new ApplySpan(record.CallContext, batch with { Range = LogRange.FromBounds(start, end) }));
        return true;
    }

    /// <summary>Removes the oldest batches, and adds root spans for those without a match.</summary>
    private void RemoveOldest(int count)
    {
        for (; count > 0; count--)
        {
            var oldest = _batches[_head++];
            if (!oldest.IsMatched)
                Spans.Add(new ApplySpan(default, oldest.Batch));
        }

        // Shifting the list is costly, so wait until all items, or many, count as removed.
        if (_head < _batches.Count && _head < MaxBatches)
            return;
        _batches.RemoveRange(0, _head);
        _head = 0;
    }

    [StructLayout(LayoutKind.Auto)]
    private record struct RetainedBatch(AppliedBatch Batch, TimeSpan ExpiresAt)
    {
        public bool IsMatched { get; set; }
    }
}
