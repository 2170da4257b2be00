namespace Mosaik.AspNetCore.Caching;

/// <summary>
/// Whether a key or a tag was removed since some moment: a value that was read from its source before that must not be stored after it.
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

    public void Note(Removal kind, string name)
    {
        lock (_lock)
        {
            Volatile.Write(ref SlotOf(kind, name), _count + 1);
            Volatile.Write(ref _count, _count + 1);
        }
    }

    /// <summary>Whether an entry was removed since a moment; the tag <c>*</c> stands for all.</summary>
    public bool IsRemovedSince(long moment, string key, string[] tags) =>
        Now != moment && (HasSince(moment, Removal.Key, key) || HasSince(moment, Removal.Replaced, key) || HasSince(moment, Removal.Tag, "*")
            || tags.Any(tag => HasSince(moment, Removal.Tag, tag)));

    /// <summary>Whether there was a removal of one kind since a moment.</summary>
    public bool HasSince(long moment, Removal kind, string name) => Volatile.Read(ref SlotOf(kind, name)) > moment;

    private ref long SlotOf(Removal kind, string name) => ref _lastRemoval[HashCode.Combine(kind, name) & (Slots - 1)];
}
