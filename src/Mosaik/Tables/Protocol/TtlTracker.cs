using Mosaik.Groups.Protocol;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Keeps each row's time to live (TTL) correct after the table's replicated clock is set back, which leaves the stored expiration times too
/// far in the future (docs/protocol/tables.md#expiration). The TTL is measured in monotonic time from when this replica applied the write.
/// No row therefore expires early, even if the clock was set back by mistake.
/// </summary>
/// <remarks>
/// A stored row does not record whether it was given a TTL or an absolute expiration time. Rows that this replica loaded from a snapshot
/// therefore expire at their stored time.
/// </remarks>
internal sealed class TtlTracker
{
    private const int MaxRuns = 16_384, BatchRows = 256;

    // These parallel lists describe runs of consecutive revisions. Each run has a first revision and a lower bound on the clock offset
    // (replicated time minus monotonic time) at which it was applied. The offset is null for a run with absolute expiration times.
    private readonly List<ulong> _starts = [];
    private readonly List<long?> _offsets = [];
    private Queue<(TimeSpan Due, ReadCondition Row)> _pending = [];
    private ulong _lastAbsolute;

    public TimeSpan NextDeadline => _pending.TryPeek(out var first) ? first.Due : TimeSpan.MaxValue;

    /// <summary>Records that a revision has given a row an expiration time.</summary>
    public void OnScheduled(ulong revision, bool isRelative, long time, TimeSpan now)
    {
        _lastAbsolute = isRelative ? _lastAbsolute : revision;
        long? offset = revision == _lastAbsolute ? null : QuorumClock.OffsetOf(time, now);
        var last = _offsets.Count == 0 ? null : _offsets[^1];
        if (offset == last || offset - last is >= 0 and <= 2 * QuorumClock.ToleranceMs)
            return;
        if (_starts.Count == MaxRuns)
            RemoveRuns(0, MaxRuns / 2);
        if (_starts.Count > 0 && _starts[^1] == revision)
            RemoveRuns(_starts.Count - 1, 1);
        _starts.Add(revision);
        _offsets.Add(offset - QuorumClock.ToleranceMs);
    }

    /// <summary>
    /// Called after the clock was set back. Queues the rows that would now outlive their TTL, ordered by their correct deadlines.
    /// </summary>
    public void OnRewound(TableCore table, TimeSpan now)
    {
        List<(TimeSpan Due, ReadCondition Row)> rows = [];
        foreach (var item in table.Freeze().Items)
        {
            if (item is TableItem { ExpiresAt: > 0 } row && OffsetAt(row.Revision) is { } offset && offset > QuorumClock.OffsetOf(table.Time, now))
                rows.Add((TimeSpan.FromMilliseconds(row.ExpiresAt - offset), ReadCondition.OfKey(row.KeyBytes.ToArray(), row.Revision)));
        }

        _pending = new(rows.OrderBy(static row => row.Due));
    }

    /// <summary>Removes rows that have already expired or changed from the front of the queue.</summary>
    public void Prune(TableCore table)
    {
        while (_pending.TryPeek(out var first) && table.FindUnchanged(first.Row) is null)
            _pending.Dequeue();
    }

    public ReadCondition[] GetDue(TimeSpan now) => [.. _pending.TakeWhile(row => row.Due <= now).Take(BatchRows).Select(static row => row.Row)];

    private long? OffsetAt(ulong revision)
    {
        var found = _starts.BinarySearch(revision);
        var run = found >= 0 ? found : ~found - 1;
        return run < 0 ? null : _offsets[run];
    }

    private void RemoveRuns(int first, int count)
    {
        _starts.RemoveRange(first, count);
        _offsets.RemoveRange(first, count);
    }
}
