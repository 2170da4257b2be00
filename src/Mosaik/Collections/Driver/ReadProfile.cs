using System.Reflection;

namespace Mosaik.Collections.Driver;

/// <summary>
/// Remembers which collections one kind of work, such as a web endpoint, reads synchronously. A wrong prediction costs time but never
/// causes a stale read (see <see cref="ReadScope"/>). Thread-safe.
/// </summary>
internal sealed class ReadProfile
{
    private const int MaxEntries = 64;

    /// <summary>A collection is forgotten after this many runs without a read.</summary>
    private const int MaxUnusedRuns = 64;

    private readonly Lock _lock = new();
    private volatile Entry[] _entries = [];

    /// <summary>The profile of the reads that follow a restart of the scope. It is separate, so that work without such reads does not wait again.</summary>
    public ReadProfile AfterRestart => IsAfterRestart ? this : field ??= new() { IsAfterRestart = true };

    private bool IsAfterRestart { get; init; }

    /// <summary>Whether the application allows stale reads in a class or method.</summary>
    public static bool IsExempt(MemberInfo work) => work.IsDefined(typeof(AllowStaleReadsAttribute), inherit: true);

    public ReadBarrier[] Predict() => _entries is [_, ..] entries ? Array.ConvertAll(entries, static entry => entry.Barrier) : [];

    /// <summary>Records a read. Only a read that blocks adds its collection, because the other reads have awaited their own round.</summary>
    public void RecordRead(ReadBarrier barrier, bool blocks)
    {
        if (TryRefresh(barrier) || !blocks)
            return;
        lock (_lock)
        {
            if (!TryRefresh(barrier))
                _entries = [new Entry(barrier), .. _entries.Take(MaxEntries - 1)];
        }
    }

    /// <summary>Records that a run has finished. Counting the starts instead would forget a collection while a burst waits for it.</summary>
    public void RecordRun()
    {
        foreach (var entry in _entries)
        {
            if (++entry.UnusedRuns <= MaxUnusedRuns) // a lost update is harmless
                continue;
            lock (_lock)
                _entries = [.. _entries.Except([entry])];
        }
    }

    private bool TryRefresh(ReadBarrier barrier)
    {
        foreach (var entry in _entries)
        {
            if (entry.Barrier != barrier)
                continue;
            if (entry.UnusedRuns != 0) // repeated reads must not contend for the cache line
                entry.UnusedRuns = 0;
            return true;
        }

        return false;
    }

    private sealed class Entry(ReadBarrier barrier)
    {
        public ReadBarrier Barrier => barrier;

        public int UnusedRuns { get; set; }
    }
}
