namespace Mosaik.DistributedLock.Protocol;

/// <summary>Where a claim stands.</summary>
internal enum ClaimPhase
{
    /// <summary>It is asked for, or waits in the table.</summary>
    Wanted,

    /// <summary>Its ticket is in the table, and waits for earlier tickets.</summary>
    Queued,

    /// <summary>The table has given it the lock; its caller is told when the lease is known to last.</summary>
    Granted,

    /// <summary>Its caller has the lock.</summary>
    Held,

    /// <summary>Its caller was told not to count on the lock, and has not let go of it yet.</summary>
    Lost,

    /// <summary>It has to leave the table.</summary>
    Leaving,

    /// <summary>It is forgotten.</summary>
    Gone,
}

/// <summary>What a caller of this process is told about its claim.</summary>
internal enum ClaimNews
{
    Held,
    Taken,
    Full,

    /// <summary>It must not count on the lock any more.</summary>
    Lost,

    /// <summary>It has left the table.</summary>
    Released,
}

/// <summary>A request of this process for a lock.</summary>
/// <param name="number">Among those of the session.</param>
/// <param name="name">Of the lock.</param>
/// <param name="waits">Whether it takes a place in the queue.</param>
/// <param name="caller">Whom to tell; null for one that this process has found in the table, and does not want.</param>
internal sealed class Claim(ulong number, string name, bool waits, object? caller)
{
    public ulong Number { get; private set; } = number;

    public string Name { get; private set; } = name;

    public bool Waits => waits;

    public object? Caller => caller;

    /// <summary>Null for an exclusive lock.</summary>
    public Ticket? Ticket { get; init; }

    /// <summary>Whether its ticket was not admitted and may not wait. The caller is told when the ticket is out of the way of others.</summary>
    public bool IsRefused { get; set; }

    public ClaimPhase Phase { get; set; }

    public long FencingToken { get; set; }

    /// <summary>Whether it was ever sent, and so may be in the table.</summary>
    public bool WasSent { get; set; }

    /// <summary>Whether its ticket was left out of a batch because the resource seemed to be taken.</summary>
    public bool IsDeferred { get; set; }

    /// <summary>Whether its caller stopped waiting without ever holding the lock, so that its fencing token is unused.</summary>
    public bool HasGivenUp { get; set; }

    /// <summary>How often its place in the queue was granted to a caller that had given up.</summary>
    public int WastedGrants { get; set; }

    /// <summary>What it asks for. Waiting claims with equal targets are interchangeable.</summary>
    public object Target => (object?)Ticket ?? Name;

    /// <summary>Adopts the request of a claim whose release was never sent.</summary>
    public void TakePlaceOf(Claim other) => (Number, Name, WasSent, WastedGrants) = (other.Number, other.Name, true, other.WastedGrants);
}
