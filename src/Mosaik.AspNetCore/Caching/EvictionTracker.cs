namespace Mosaik.AspNetCore.Caching;

/// <summary>
/// Tracks whether a tag was evicted after a given version, because a value that was computed before an eviction must not be stored after
/// the eviction. Tags are hashed into a fixed number of slots. A hash collision is harmless: it only prevents a value from being cached.
/// </summary>
internal sealed class EvictionTracker
{
    private const int SlotCount = 1 << 15;

    private readonly Lock _lock = new();
    private readonly long[] _lastEvictionVersions = new long[SlotCount];
    private long _version;

    /// <summary>The number of evictions so far, used as a logical clock.</summary>
    public long Version => Volatile.Read(ref _version);

    public void Record(string tag)
    {
        lock (_lock)
        {
            Volatile.Write(ref GetSlot(tag), _version + 1);
            Volatile.Write(ref _version, _version + 1);
        }
    }

    public bool IsEvictedSince(long version, string[] tags) => Version != version && tags.Any(tag => Volatile.Read(ref GetSlot(tag)) > version);

    private ref long GetSlot(string tag) => ref _lastEvictionVersions[tag.GetHashCode(StringComparison.Ordinal) & (SlotCount - 1)];
}
