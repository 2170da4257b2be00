using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Histories;

/// <summary>
/// Raises a counter to the time of a restore or recovery, in Unix microseconds. A fixed increment would not be enough, because restoring
/// the same backup twice would then issue the same numbers twice.
/// </summary>
/// <param name="Last">The position of the recovery entry, which is the last entry of the log.</param>
/// <param name="StartedAt">When the new history started, in Unix milliseconds.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct NumberSkip(LogCursor Last, long StartedAt)
{
    /// <summary>The position at which the log continues.</summary>
    public LogCursor Target => new(Last.Term, new LogIndex(Apply(Last.Index.Value)));

    /// <summary>Returns the new value of a counter.</summary>
    public ulong Apply(ulong counter)
    {
        // A counter that is ahead of the clock proves that a clock was wrong. Such a counter grows by the time in milliseconds, which
        // exceeds 10^12 and is larger for each later restore.
        var microseconds = (ulong)StartedAt * 1000;
        return microseconds > counter ? microseconds : counter + (ulong)StartedAt;
    }
}
