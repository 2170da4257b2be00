using System.Runtime.InteropServices;

namespace Mosaik.Collections.Protocol.Caching;

/// <summary>Which write an entry comes from.</summary>
/// <param name="Stamp">When it counts as made, by <see cref="CacheClock"/>.</param>
/// <param name="Writer">Who has made it.</param>
/// <param name="Number">Its place among the writes of that one, from 1.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CacheVersion(long Stamp, ulong Writer, long Number)
{
    public bool IsAfter(CacheVersion other) => Stamp != other.Stamp ? Stamp > other.Stamp : Writer > other.Writer;
}

/// <summary>The first writes of one writer.</summary>
/// <param name="Number">How many.</param>
/// <param name="Stamp">None of them is later.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct WriteMark(long Number, long Stamp);
