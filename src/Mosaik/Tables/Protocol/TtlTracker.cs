using Mosaik.Groups.Protocol;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Protocol;

/// <summary>
/// Keeps each row's time to live (TTL) correct after the table's replicated clock is set back, which leaves the stored expiration times too
/// far in the future (docs/protocol/tables.md#expiration). The TTL is measured in monotonic time from when this replica applied the write.
/// No row therefore expires early, even if the clock was set back by mistake.
/// </summary>
/// <remarks>
/// <para>The tracker remembers the clock offset (replicated time minus monotonic time) at which each revision was applied. A row's monotonic
/// deadline is its stored expiration time minus that offset. Consecutive revisions with nearly the same offset share one entry, a run.</para>
/// <para>Example: a row with a TTL of 60 is written at replicated time 1000 and monotonic time 10, so the offset is 990 and the stored
/// expiration time is 1060. However far the clock is set back, the row is due at monotonic time 1060 - 990 = 70.</para>
/// <para>Rows with an absolute expiration time, and rows that were loaded from a snapshot, have no offset and expire at their stored time.
/// A snapshot does not record whether a row was given a TTL.</para>
/// </remarks>
internal sealed class TtlTracker
{
    private const int MaxRuns = 16_384, MaxBatchRows = 256;

    // Parallel lists: each run's first revision, and a lower bound on its offsets, which is null for absolute expiration times.
    private readonly List<ulong> _runStarts = [];
    private readonly List<long?> _runOffsets = [];
    private Queue<(TimeSpan Due, ReadCondition Row)> _pendingExpirations = [];
    private ulong _lastAbsoluteRevision;

    public TimeSpan NextDeadline => _pendingExpirations.TryPeek(out var first) ? first.Due : TimeSpan.MaxValue;

    /// <summary>Records that a revision has given a row an expiration time.</summary>
    public void OnExpirationScheduled(ulong revision, bool hasTtl, long replicatedTime, TimeSpan now)
    {
        // One revision can write several rows. If any of them has an absolute time, the whole revision gets no offset.
        if (!hasTtl)
            _lastAbsoluteRevision = revision;
        long? offset = revision == _lastAbsoluteRevision ? null : QuorumClock.ToOffset(replicatedTime, now);
        var lastOffset = _runOffsets.Count == 0 ? null : _runOffsets[^1];

        // A run stores its first offset minus the tolerance, and covers offsets up to twice the tolerance above that stored value.
        // Two null offsets are equal. If only one is null, the difference is null and a new run starts.
        var continuesRun = offset == lastOffset || offset - lastOffset is >= 0 and <= 2 * QuorumClock.ToleranceMs;
        if (continuesRun)
            return;
        if (_runStarts.Count == MaxRuns)
            RemoveRuns(first: 0, count: MaxRuns / 2); // bounds memory; the rows of the oldest runs then expire at their stored time
        if (_runStarts.Count > 0 && _runStarts[^1] == revision)
            RemoveRuns(first: _runStarts.Count - 1, count: 1); // the new run replaces a run of the same revision
        _runStarts.Add(revision);
        _runOffsets.Add(offset - QuorumClock.ToleranceMs);
    }

    /// <summary>
    /// Called after the clock was set back. Queues the rows that would now outlive their TTL, ordered by their correct deadlines.
    /// </summary>
    public void OnClockRewound(TableCore table, TimeSpan now)
    {
        List<(TimeSpan Due, ReadCondition Row)> rows = [];
        foreach (var part in table.Tables)
        {
            foreach (var item in part.Current)
            {
                // A row is affected if the offset at its write exceeds the current offset.
                if (item is TableItem { ExpiresAt: > 0 } row && FindOffset(row.Revision) is { } offset && offset > QuorumClock.ToOffset(table.Time, now))
                    rows.Add((TimeSpan.FromMilliseconds(row.ExpiresAt - offset), ReadCondition.FromKey(WireKey.Prefix(part.Id, row.KeyBytes), row.Revision)));
            }
        }

        _pendingExpirations = new(rows.OrderBy(static row => row.Due));
    }

    /// <summary>Removes rows that have already expired or changed from the front of the queue.</summary>
    public void Prune(TableCore table)
    {
        while (_pendingExpirations.TryPeek(out var first) && table.FindUnchangedRow(first.Row) is null)
            _pendingExpirations.Dequeue();
    }

    /// <summary>Returns the next batch of rows that the caller must expire. They stay queued until <see cref="Prune"/> removes them.</summary>
    public ReadCondition[] GetOverdueRows(TimeSpan now) =>
        [.. _pendingExpirations.TakeWhile(row => row.Due <= now).Take(MaxBatchRows).Select(static row => row.Row)];

    private long? FindOffset(ulong revision)
    {
        var searchResult = _runStarts.BinarySearch(revision);
        var runIndex = searchResult >= 0 ? searchResult : ~searchResult - 1;
        return runIndex < 0 ? null : _runOffsets[runIndex];
    }

    private void RemoveRuns(int first, int count)
    {
        _runStarts.RemoveRange(first, count);
        _runOffsets.RemoveRange(first, count);
    }
}
