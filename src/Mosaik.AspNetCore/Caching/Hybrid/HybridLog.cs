using Microsoft.Extensions.Logging;

namespace Mosaik.AspNetCore.Caching.Hybrid;

/// <summary>The log events of <see cref="MosaikHybridCache"/>.</summary>
internal static partial class HybridLog
{
    [LoggerMessage(7231, LogLevel.Warning,
        "HybridCache failed to access its L2 (distributed) cache. A failed read counts as a miss. After a failed write, the "
        + "servers ignore the previous value in that cache ({Suppressed} similar messages suppressed).")]
    public static partial void SecondLevelFailed(ILogger logger, Exception error, int suppressed);

    [LoggerMessage(7232, LogLevel.Warning,
        "HybridCache does not cache an entry, because {Reason} ({Suppressed} similar messages suppressed).")]
    public static partial void NotCached(ILogger logger, Exception? error, string reason, int suppressed);

    [LoggerMessage(7233, LogLevel.Warning,
        "HybridCache could not send a change, because the node has stopped. If there are other servers, removals and SetAsync now "
        + "throw. Finish that work before the host stops ({Suppressed} similar messages suppressed).")]
    public static partial void NotSent(ILogger logger, int suppressed);

    [LoggerMessage(7235, LogLevel.Warning,
        "AddMosaik() has replaced both the HybridCache with the key {Key} and the unkeyed one, because it cannot determine which it was called "
        + "for. Call AddMosaik() directly after AddHybridCache(), or register the unkeyed cache last to keep .NET's implementation for it.")]
    public static partial void ReplacedBoth(ILogger logger, object? key);

    [LoggerMessage(7236, LogLevel.Warning,
        "HybridCache does not send the values of SetAsync to other servers, because anyone who can reach this node could read and forge them. "
        + "Those servers drop the old value and may have to load the new one. Set Mosaik:Key to the same random value on all replicas.")]
    public static partial void OpenNetwork(ILogger logger);

    [LoggerMessage(7237, LogLevel.Warning,
        "HybridCache starts a value factory on the thread pool, because the scheduler or synchronization context of its caller was blocked for "
        + "{Delay}. Await GetOrCreateAsync instead of blocking on its result ({Suppressed} similar messages suppressed).")]
    public static partial void CallerBlocked(ILogger logger, TimeSpan delay, int suppressed);
}
