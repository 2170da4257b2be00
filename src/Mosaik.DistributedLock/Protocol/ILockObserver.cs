namespace Mosaik.DistributedLock.Protocol;

/// <summary>Observes the changes of the lock table, in log order.</summary>
internal interface ILockObserver
{
    void OnLeaseRenewed(ulong session, TimeSpan renewedAt, TimeSpan lease);

    /// <summary>A session no longer has any requests in the table.</summary>
    void OnSessionIdle(ulong session);

    void OnLockGranted(ulong session, ulong request, string name, long fencingToken);

    /// <summary>A request was rejected or removed from the table.</summary>
    void OnRequestDropped(ulong session, ulong request, RequestDropReason reason);

    /// <summary>The table was loaded from a snapshot.</summary>
    void OnSnapshotLoaded(LockTableCore table);
}

/// <summary>Why a request is not in the table.</summary>
internal enum RequestDropReason
{
    Released,
    Expired,

    /// <summary>The lock is held, and the request was a try-acquire, which does not queue.</summary>
    Unavailable,

    /// <summary>The table is at capacity, or the lock name is too long.</summary>
    TableFull,
}
