namespace Mosaik.Quotas.Driver;

/// <summary>A node-wide byte total to which several owners, such as groups or caches, contribute. Thread-safe.</summary>
internal sealed class ByteCounter(Action onChanged)
{
    private long _bytes, _ownerCount;

    public long Bytes => Volatile.Read(ref _bytes);

    /// <summary>The number of owners whose contribution is not zero.</summary>
    public long OwnerCount => Volatile.Read(ref _ownerCount);

    /// <summary>
    /// Sets one owner's contribution to <paramref name="bytes"/>. <paramref name="contribution"/> is the owner's field that stores its current
    /// contribution; only that owner may write to the field.
    /// </summary>
    public void Set(ref long contribution, long bytes)
    {
        if (contribution == bytes)
            return;
        Interlocked.Add(ref _bytes, bytes - contribution);
        if (contribution == 0 || bytes == 0)
            Interlocked.Add(ref _ownerCount, contribution == 0 ? 1 : -1);
        Volatile.Write(ref contribution, bytes);
        onChanged();
    }
}
