using System.Runtime.InteropServices;

namespace Mosaik.Caching.Protocol;

/// <summary>Identifies and orders the write that produced an entry.</summary>
/// <param name="Timestamp">The time of the write on the <see cref="CacheClock"/>.</param>
/// <param name="WriterId">The id of the cache instance that made the write.</param>
/// <param name="Sequence">The writer's sequence number for the write, starting at 1.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CacheVersion(long Timestamp, ulong WriterId, long Sequence)
{
    public bool IsAfter(CacheVersion other) => Timestamp != other.Timestamp ? Timestamp > other.Timestamp : WriterId > other.WriterId;
}

/// <summary>A position in one writer's sequence of writes. It covers all writes up to that position.</summary>
/// <param name="Sequence">The sequence number of the last write covered.</param>
/// <param name="Timestamp">An upper bound on the timestamps of the covered writes.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct WriteWatermark(long Sequence, long Timestamp);
