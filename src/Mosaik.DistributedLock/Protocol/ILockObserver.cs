namespace Mosaik.DistributedLock.Protocol;

/// <summary>Hears what happens in the table of locks, in the order of the log.</summary>
internal interface ILockObserver
{
    /// <summary>A session has given a sign of life.</summary>
    void OnSign(ulong session, TimeSpan sign, TimeSpan lease);

    /// <summary>A session has no request in the table any more.</summary>
    void OnIdle(ulong session);

    /// <summary>A request holds its lock.</summary>
    void OnGranted(ulong session, ulong request, string name, long fencingToken);

    /// <summary>A request is not in the table, or not any more.</summary>
    void OnAbsent(ulong session, ulong request, Absence why);

    /// <summary>The table was replaced by a saved one.</summary>
    void OnLoaded(LockTableCore table);
}

/// <summary>Why a request is not in the table.</summary>
internal enum Absence
{
    Released,
    Expired,

    /// <summary>Another has the lock, and it did not want to wait.</summary>
    Taken,

    /// <summary>The table has no room.</summary>
    Full,
}
