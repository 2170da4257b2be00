namespace Mosaik.Caching.Protocol;

/// <summary>A query to the other nodes after a local miss. Concurrent callers for the same key share it.</summary>
/// <param name="id">The id that matches responses to this lookup.</param>
/// <param name="key">The key.</param>
/// <param name="claimTimestamp">
/// The timestamp at which this node claimed the right to compute the value if no node has it. Among competing nodes, the earliest claim
/// wins. It is 0 for a read without a value factory.
/// </param>
/// <param name="startTick">The timer tick at which the lookup started.</param>
internal sealed class Lookup(long id, byte[] key, long claimTimestamp, long startTick)
{
    public long Id => id;

    public byte[] Key => key;

    public long ClaimTimestamp => claimTimestamp;

    public long StartTick { get; } = startTick;

    public LookupState State { get; set; }

    public CacheEntry? FoundEntry { get; set; }

    /// <summary>
    /// The time at which the value factory started, on the <see cref="CacheClock"/>. The computed value is stored with this timestamp, so
    /// any write made during the computation overrides it.
    /// </summary>
    public long FactoryStartTimestamp { get; set; }

    /// <summary>The members that responded that they do not have the value and will not compute it.</summary>
    public List<ulong> DecliningMembers { get; } = [];

    /// <summary>The members that are computing the value or have an earlier claim, according to their responses in the current round.</summary>
    public List<ulong> BusyMembers { get; } = [];

    /// <summary>The timer tick at which the current round of requests started. A round lasts for one response timeout.</summary>
    public long RoundStartTick { get; set; } = startTick;

    public bool IsRequestQueued { get; set; }
}

/// <summary>The state of a <see cref="Lookup"/>.</summary>
internal enum LookupState
{
    /// <summary>The lookup is waiting for responses.</summary>
    Pending,

    /// <summary>A value was found.</summary>
    Found,

    /// <summary>No node has a value.</summary>
    Missing,

    /// <summary>No node has a value, and this node computes it.</summary>
    Computing,

    /// <summary>The key was written during the computation, so the result may be stale and is not cached.</summary>
    Superseded,
}
