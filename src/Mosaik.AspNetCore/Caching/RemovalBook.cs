namespace Mosaik.AspNetCore.Caching;

/// <summary>
/// Tracks whether a tag was evicted after a given version, because a value that was computed before an eviction must not be stored after
/// it. Tags are hashed into a fixed number of slots. A collision causes only a false positive, so one value is not cached.
/// </summary>
internal sealed class RemovalBook
{
    private const int Slots = 1 << 15;

    private readonly Lock _lock = new();
    private readonly long[] _lastRemoval = new long[Slots];
    private long _count;

    /// <summary>The number of evictions so far, used as a logical clock.</summary>
    public long Now => Volatile.Read(ref _count);

    public void Note(string tag)
    {
        lock (_lock)
        {
            Volatile.Write(ref SlotOf(tag), _count + 1);
            Volatile.Write(ref _count, _count + 1);
        }
    }

    public bool IsRemovedSince(long moment, string[] tags) => Now != moment && tags.Any(tag => Volatile.Read(ref SlotOf(tag)) > moment);

    private ref long SlotOf(string tag) => ref _lastRemoval[tag.GetHashCode(StringComparison.Ordinal) & (Slots - 1)];
}
