namespace Mosaik.DistributedLock.Protocol;

/// <summary>The lifecycle phase of a <see cref="Claim"/>.</summary>
internal enum ClaimPhase
{
    /// <summary>The request is not applied yet, or waits in the lock table.</summary>
    Requested,

    /// <summary>The claim's ticket is in the table and waits for earlier tickets.</summary>
    Queued,

    /// <summary>The table has granted the lock. The caller is notified once enough of the lease is known to remain.</summary>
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

    /// <summary>The request has left the table.</summary>
    Released,
}

/// <summary>A request of this process for a lock.</summary>
/// <param name="number">The request number, unique within the session.</param>
/// <param name="name">The name of the lock.</param>
/// <param name="waits">Whether the request queues if the lock is held.</param>
/// <param name="caller">The caller to notify, or null for an orphaned request that this process found in the table.</param>
internal sealed class Claim(ulong number, string name, bool waits, object? caller)
{
    public ulong Number { get; private set; } = number;

    public string Name { get; private set; } = name;

    public bool Waits => waits;

    public object? Caller => caller;

    public Ticket? Ticket { get; init; }

    /// <summary>Whether the ticket was not admitted and may not wait. The caller is notified once the ticket has left the table.</summary>
    public bool IsRefused { get; set; }

    public ClaimPhase Phase { get; set; }

    public long FencingToken { get; set; }

    /// <summary>Whether the request was ever sent, and so may be in the table.</summary>
    public bool WasSent { get; set; }

    /// <summary>Whether its ticket was left out of a batch because the resource seemed to be taken.</summary>
    public bool IsDeferred { get; set; }

    /// <summary>Whether its caller stopped waiting without ever holding the lock, so that its fencing token is unused.</summary>
    public bool HasGivenUp { get; set; }

    /// <summary>How often its place in the queue was granted to a caller that had given up.</summary>
    public int WastedGrants { get; set; }

    /// <summary>The requested ticket or lock name. Waiting claims with equal targets are interchangeable.</summary>
    public object Target => (object?)Ticket ?? Name;

    /// <summary>Adopts the request of a claim whose release was never sent.</summary>
    public void TakePlaceOf(Claim other) => (Number, Name, WasSent, WastedGrants) = (other.Number, other.Name, true, other.WastedGrants);
}
