namespace Mosaik.Groups.Quotas.Driver;

/// <summary>A node-wide byte total to which several owners, such as groups or caches, contribute. Thread-safe.</summary>
internal sealed class Tally(Action onChanged)
{
    private long _bytes, _owners;

    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>The number of owners whose contribution is not zero.</summary>
    public long Owners => Volatile.Read(ref _owners);

    /// <summary>
    /// Sets one owner's contribution to <paramref name="bytes"/>. <paramref name="part"/> is the owner's field that stores its current
    /// contribution; only that owner may write to the field.
    /// </summary>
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
