using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Histories;

/// <summary>
/// Advances counters (log indexes and revisions) after a restore or recovery, so that numbers issued by discarded entries are not reused. A
/// counter jumps to the time of the restore in Unix microseconds. With a fixed increment, restoring the same backup twice would issue the
/// same numbers twice.
/// </summary>
/// <param name="RecoveryEntry">The position of the recovery entry, which is the last entry of the log.</param>
/// <param name="StartedAt">When the new history started, in Unix milliseconds.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct NumberSkip(LogCursor RecoveryEntry, long StartedAt)
{
    /// <summary>The position at which the log continues.</summary>
    public LogCursor Target => new(RecoveryEntry.Term, new LogIndex(AdvanceCounter(RecoveryEntry.Index.Value)));

    public ulong AdvanceCounter(ulong counter)
    {
        // A counter can be ahead of the clock only if a clock was wrong. In that case, add the time in milliseconds, which exceeds 10^12
        // and is larger for each later restore.
        var microseconds = (ulong)StartedAt * 1000;
        return microseconds > counter ? microseconds : counter + (ulong)StartedAt;
    }
}
