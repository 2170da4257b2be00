using Mosaik.Groups.Protocol;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Expires rows whose time to live was added to an agreed time that has since been rewound (docs/protocol/tables.md#expiration). It measures
/// their lifetimes in monotonic time from when this replica applied them, so none expires early, even if the rewind was the mistake.
/// </summary>
/// <remarks>A row does not record whether its lifetime is relative. Rows that this replica has not seen written keep their stored time.</remarks>
internal sealed class TtlTracker
{
    private const int MaxRuns = 16_384, BatchRows = 256;

    // Consecutive revisions with relative lifetimes share a lower bound for the offset of the agreed time. Absolute lifetimes have none.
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

    /// <summary>Finds the rows that would outlive their time to live.</summary>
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

    /// <summary>Forgets the first rows if they have expired or changed.</summary>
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
