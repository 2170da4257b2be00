namespace Mosaik.Groups.Quotas.Driver;

/// <summary>The sum of one kind of bytes over all their owners on a node. Thread-safe.</summary>
internal sealed class Tally(Action onChanged)
{
    private long _bytes, _owners;

    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>The number of owners with at least one byte.</summary>
    public long Owners => Volatile.Read(ref _owners);

    /// <summary>Changes one owner's part of the sum. Only that owner writes <paramref name="part"/>.</summary>
    public void Set(ref long part, long bytes)
    {
        if (part == bytes)
            return;
        Interlocked.Add(ref _bytes, bytes - part);
        if (part == 0 || bytes == 0)
            Interlocked.Add(ref _owners, part == 0 ? 1 : -1);
        Volatile.Write(ref part, bytes);
        onChanged();
    }
}
