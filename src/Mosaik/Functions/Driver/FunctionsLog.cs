using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Functions.Driver;

/// <summary>Log messages of functions.</summary>
internal static partial class FunctionsLog
{
    [LoggerMessage(3501, LogLevel.Error,
        "Function '{Function}': the handler failed for a call from {Peer:N}, so the caller receives a failure ({Suppressed} similar messages suppressed).")]
    public static partial void HandlerFailed(ILogger logger, Exception error, string function, PeerId peer, int suppressed);

    [LoggerMessage(3502, LogLevel.Warning, "Function '{Function}': rejected the caller {Peer:N}. {Reason} ({Suppressed} similar messages suppressed)")]
    public static partial void CallerRejected(ILogger logger, string function, PeerId peer, string reason, int suppressed);

    [LoggerMessage(3503, LogLevel.Warning,
        "Function '{Function}': canceling {Count} calls that were still running when the handler stopped, so their outcome is unknown. "
        + "Raise DrainTimeout, and the host's shutdown timeout, to give calls more time.")]
    public static partial void DrainTimedOut(ILogger logger, string function, int count);

    [LoggerMessage(3504, LogLevel.Debug, "The connection for function calls with {Peer:N} was closed: {Problem}")]
    public static partial void ConnectionClosed(ILogger logger, PeerId peer, string problem);

    [LoggerMessage(3510, LogLevel.Warning,
        "Function '{Function}': the handler on {Peer:N} fails more calls than the other handlers, so it gets only probes until it recovers. "
        + "Read the log of that node.")]
    public static partial void HandlerEjected(ILogger logger, string function, PeerId peer);

    [LoggerMessage(3511, LogLevel.Warning,
        "Function '{Function}': calls time out because the handler slows down under load, so it now runs at most {Limit} calls concurrently, "
        + "and further calls wait at their callers. Add replicas, or set MaxConcurrentCalls to the concurrency that the handler supports.")]
    public static partial void ConcurrencyLimited(ILogger logger, string function, int limit);
}
