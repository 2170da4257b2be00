namespace Mosaik.DistributedLock.Protocol;

/// <summary>Observes the changes of the lock table, in log order.</summary>
internal interface ILockObserver
{
    void OnRenewed(ulong session, TimeSpan renewedAt, TimeSpan lease);

    /// <summary>A session no longer has any requests in the table.</summary>
    void OnIdle(ulong session);

    void OnGranted(ulong session, ulong request, string name, long fencingToken);

    /// <summary>A request was rejected or removed from the table.</summary>
    void OnAbsent(ulong session, ulong request, AbsenceReason reason);

    /// <summary>The table was loaded from a snapshot.</summary>
    void OnLoaded(LockTableCore table);
}

/// <summary>Why a request is not in the table.</summary>
internal enum AbsenceReason
{
    Released,
    Expired,

    /// <summary>The lock is held, and the request was a try-acquire, which does not queue.</summary>
    Unavailable,

    /// <summary>The table is at capacity, or the lock name is too long.</summary>
    TableFull,
}
