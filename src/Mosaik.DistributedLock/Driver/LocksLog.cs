using Microsoft.Extensions.Logging;

namespace Mosaik.DistributedLock.Driver;

/// <summary>Log messages for distributed locks (event ids 78xx).</summary>
internal static partial class LocksLog
{
    [LoggerMessage(7801, LogLevel.Warning,
        "Lost the lock {Name}: this server could not reach a quorum to renew its lease of {Lease}. "
        + "Another server may acquire the lock.")]
    public static partial void Lost(ILogger logger, string name, TimeSpan lease);

    [LoggerMessage(7802, LogLevel.Warning,
        "Could not acquire the lock {Name}: no quorum responded within {Time}. "
        + "Check that the number of running servers matches Mosaik:Replicas.", EventName = "NoAnswer")]
    public static partial void NoQuorumResponse(ILogger logger, string name, TimeSpan time);

    [LoggerMessage(7803, LogLevel.Warning, "A HandleLostToken callback of the lock {Name} threw an exception.")]
    public static partial void CallbackFailed(ILogger logger, Exception error, string name);

    [LoggerMessage(7805, LogLevel.Debug, "The lock {Name} will be released when a quorum responds or when the lease expires.")]
    public static partial void NotReleasedYet(ILogger logger, string name);

    [LoggerMessage(7806, LogLevel.Warning,
        "Released the lock {Name} because its handle was garbage-collected. Keep each handle until the work is done, and then dispose it.")]
    public static partial void Abandoned(ILogger logger, string name);

    [LoggerMessage(7807, LogLevel.Warning,
        "Lost the lock {Name} because this server shut down or left the lock group while the lock was held. "
        + "Another server can acquire the lock when its lease expires. Dispose each handle before the server stops.")]
    public static partial void LostByLeaving(ILogger logger, string name);
}
