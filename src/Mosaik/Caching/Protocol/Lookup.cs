namespace Mosaik.Caching.Protocol;

/// <summary>A query to the other nodes after a local miss. Concurrent callers for the same key share it.</summary>
/// <param name="id">The id that answers refer to.</param>
/// <param name="key">The key.</param>
/// <param name="claim">The stamp of this node's request to compute the value if no node has it, or 0 for a plain read.</param>
/// <param name="tick">The timer tick at which the lookup started.</param>
internal sealed class Lookup(long id, byte[] key, long claim, long tick)
{
    public long Id => id;

    public byte[] Key => key;

    public long Claim => claim;

    public long StartedAt { get; } = tick;

    public LookupState State { get; set; }

    /// <summary>The entry, once it is <see cref="LookupState.Found"/>.</summary>
    public CacheEntry? Entry { get; set; }

    /// <summary>The stamp at which the value factory started. The value gets this stamp, so that later writes win.</summary>
    public long ComputingSince { get; set; }

    /// <summary>The members that replied that they neither have the value nor will compute it.</summary>
    public List<ulong> Declined { get; } = [];

    /// <summary>The members that replied in this round that they are computing the value or have an earlier claim.</summary>
    public List<ulong> Busy { get; } = [];

    /// <summary>The timer tick at which this round started.</summary>
    public long RoundStartedAt { get; set; } = tick;

    /// <summary>Whether the question waits to be sent.</summary>
    public bool IsDue { get; set; }
}

/// <summary>The state of a <see cref="Lookup"/>.</summary>
internal enum LookupState
{
    /// <summary>Answers are awaited.</summary>
    Asking,

    /// <summary>A value was found.</summary>
    Found,

    /// <summary>No node has a value.</summary>
    Missing,

    /// <summary>No node has a value, and this node computes it.</summary>
    Computing,

    /// <summary>The key was written during the computation, so the result may be stale and is not cached.</summary>
    Superseded,
}
