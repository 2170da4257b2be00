namespace Mosaik.DistributedLock.Protocol;

/// <summary>The phase of a <see cref="Claim"/> in the session, which is this process's client of the replicated lock table.</summary>
internal enum ClaimPhase
{
    /// <summary>The request has not been applied to the lock table yet, or is waiting for an exclusive lock.</summary>
    Requested,

    /// <summary>A semaphore or reader-writer request is in the lock table, and waits for earlier requests to be released.</summary>
    AwaitingAdmission,

    /// <summary>The table has granted the lock. The caller is notified once the session has confirmed that enough lease time remains.</summary>
    Granted,

    /// <summary>The caller holds the lock.</summary>
    Held,

    /// <summary>The caller was notified that the lock is lost, and has not released it yet.</summary>
    Lost,

    /// <summary>The request must still be removed from the table.</summary>
    Releasing,

    /// <summary>The session no longer tracks the claim.</summary>
    Removed,
}

/// <summary>An event that the session reports to the local caller of a claim.</summary>
internal enum ClaimEvent
{
    Held,
    Unavailable,
    TableFull,

    /// <summary>The caller must no longer rely on the lock.</summary>
    Lost,

    /// <summary>The request has been removed from the lock table.</summary>
    Released,
}

/// <summary>
/// Tracks one lock request of this process, from the acquire call until the request is removed from the replicated lock table.
/// </summary>
/// <param name="number">The request number, unique within the session.</param>
/// <param name="name">The name of the lock.</param>
/// <param name="canWait">Whether the request queues if the lock is held.</param>
/// <param name="caller">The caller to notify, or null for an orphaned request that this process found in the table.</param>
internal sealed class Claim(ulong number, string name, bool canWait, object? caller)
{
    public ulong RequestNumber { get; private set; } = number;

    public string Name { get; private set; } = name;

    public bool CanWait => canWait;

    public object? Caller => caller;

    public AccessRequest? AccessRequest { get; init; }

    /// <summary>
    /// Whether a try-acquire found its semaphore or reader-writer lock unavailable. The caller is notified once the request has been
    /// removed from the table.
    /// </summary>
    public bool IsRejected { get; set; }

    public ClaimPhase Phase { get; set; }

    public long FencingToken { get; set; }

    /// <summary>Whether the request was ever sent, and so may be in the table.</summary>
    public bool WasSent { get; set; }

    /// <summary>Whether a try-acquire found its resource held in the possibly stale local table, and waits one round trip to recheck.</summary>
    public bool IsDeferred { get; set; }

    /// <summary>Whether the caller stopped waiting without ever holding the lock. In that case the fencing token was never used.</summary>
    public bool IsAbandoned { get; set; }

    /// <summary>
    /// How often the request was granted while it was abandoned. The count limits repeated calls of <see cref="TakeOverQueuePosition"/>.
    /// </summary>
    public int WastedGrantCount { get; set; }

    /// <summary>The access request or lock name. Waiting claims with equal targets are interchangeable.</summary>
    public object Target => (object?)AccessRequest ?? Name;

    /// <summary>Takes over the request, and thus the queue position, of an abandoned claim whose release has not been sent.</summary>
    public void TakeOverQueuePosition(Claim other)
    {
        RequestNumber = other.RequestNumber;
        Name = other.Name;
        WasSent = true;
        WastedGrantCount = other.WastedGrantCount;
    }
}
