using Microsoft.Extensions.Logging;

namespace Mosaik.DistributedLock.Driver;

/// <summary>Log messages of locks; event ids 78xx.</summary>
internal static partial class LocksLog
{
    [LoggerMessage(7801, LogLevel.Warning, "The lock {Name} is lost: this server could not renew its lease of {Lease} with a majority of the others.")]
    public static partial void Lost(ILogger logger, string name, TimeSpan lease);

    [LoggerMessage(7802, LogLevel.Warning,
        "The lock {Name} was not taken, because no majority of the servers has answered within {Time}. Do as many run as Mosaik:Replicas says?")]
    public static partial void NoAnswer(ILogger logger, string name, TimeSpan time);

    [LoggerMessage(7803, LogLevel.Warning, "A callback of the lost lock {Name} has failed.")]
    public static partial void CallbackFailed(ILogger logger, Exception error, string name);

    [LoggerMessage(7804, LogLevel.Debug, "Commands about locks are sent again: {Problem}")]
    public static partial void Repeated(ILogger logger, string problem);

    [LoggerMessage(7805, LogLevel.Debug, "The lock {Name} is given back as soon as a majority of the servers answers, or ends with the lease.")]
    public static partial void NotReleasedYet(ILogger logger, string name);
}
