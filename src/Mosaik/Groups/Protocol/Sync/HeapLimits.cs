namespace Mosaik.Groups.Protocol.Sync;

/// <summary>The limits of catch-up that depend on the size of the process's heap. By default, nothing is limited.</summary>
internal sealed record HeapLimits
{
    /// <summary>
    /// An additional limit for the catch-up buffer, in bytes, derived from the heap limit. It applies even if
    /// <see cref="Raft.RaftSettings.MaxBufferedBytes"/> is higher.
    /// </summary>
    public long MaxBufferBytes { get; init; } = long.MaxValue;

    /// <summary>
    /// The maximum size in bytes of the entries that a leader retains for members that are catching up. It is derived from the heap limit.
    /// It also limits the removed items that a collection's unused snapshot keeps alive.
    /// </summary>
    public long MaxRetainedBytes { get; init; } = long.MaxValue;

    /// <summary>The maximum size in bytes of a collection together with the replaced items that an unused snapshot may keep alive.</summary>
    public long MaxBytesWithSnapshot { get; init; } = long.MaxValue;

    /// <summary>
    /// Given the memory used so far by an incoming snapshot, returns whether the old state must be discarded to free memory. If null, the
    /// state is never discarded.
    /// </summary>
    public Func<long, bool>? IsTooFullForSnapshot { get; init; }
}
