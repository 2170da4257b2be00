namespace Mosaik.AspNetCore.Caching;

/// <summary>
/// Whether a tag was removed since some moment: a value that was read from its source before that must not be stored after it.
/// Names share slots, so that the book has a fixed size. It errs only by saying yes, which costs one value that is not kept.
/// </summary>
internal sealed class RemovalBook
{
    private const int Slots = 1 << 15;

    private readonly Lock _lock = new();
    private readonly long[] _lastRemoval = new long[Slots];
    private long _count;

    /// <summary>The present moment: how many removals there have been.</summary>
    public long Now => Volatile.Read(ref _count);

    public void Note(string tag)
    {
        lock (_lock)
        {
            Volatile.Write(ref SlotOf(tag), _count + 1);
            Volatile.Write(ref _count, _count + 1);
        }
    }

    /// <summary>Whether one of an entry's tags was removed since a moment.</summary>
    public bool IsRemovedSince(long moment, string[] tags) => Now != moment && tags.Any(tag => Volatile.Read(ref SlotOf(tag)) > moment);

    private ref long SlotOf(string tag) => ref _lastRemoval[tag.GetHashCode(StringComparison.Ordinal) & (Slots - 1)];
}
