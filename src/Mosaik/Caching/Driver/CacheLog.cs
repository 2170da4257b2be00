using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Caching.Driver;

/// <summary>The log messages of caches (event ids 51xx).</summary>
internal static partial class CacheLog
{
    [LoggerMessage(5100, LogLevel.Information,
        "Opened cache {Name} on channel {Channel}. Nodes that log a different channel use different types and do "
        + "not share this cache.")]
    public static partial void Opened(ILogger logger, string name, string channel);

    [LoggerMessage(5101, LogLevel.Warning,
        "Cache {Name} missed writes from another node and cannot recover them. It invalidates {Count} possibly "
        + "stale values over the next {Time} and copies the values that other nodes have ({Suppressed} similar "
        + "messages suppressed).", EventName = "Forgets")]
    public static partial void Invalidating(ILogger logger, string name, int count, TimeSpan time, int suppressed);

    [LoggerMessage(5102, LogLevel.Warning,
        "Cache {Name} received values that it cannot deserialize and treats them as removed. Use the same value "
        + "type on all nodes, or rename the cache when you change the type ({Suppressed} similar messages "
        + "suppressed).")]
    public static partial void Undecodable(ILogger logger, string name, int suppressed);

    [LoggerMessage(5103, LogLevel.Warning,
        "Cache {Name} cannot replicate an entry, because the message exceeds StreamsOptions.MaxDatumBytes. Raise "
        + "that limit ({Suppressed} similar messages suppressed).")]
    public static partial void TooLarge(ILogger logger, Exception error, string name, int suppressed);

    [LoggerMessage(5104, LogLevel.Error, "Cache {Name} has stopped on this node because of an error.")]
    public static partial void Failed(ILogger logger, Exception error, string name);

    [LoggerMessage(5105, LogLevel.Warning,
        "The cache {Name} treats the values of a peer as misses, because that peer's release has an incompatible key or value type. "
        + "Writes and removals there still invalidate the entries here whose keys have the same bytes. {Conflict}")]
    public static partial void Incompatible(ILogger logger, string name, string conflict);

    [LoggerMessage(5106, LogLevel.Warning,
        "Cache {Name} completed {Count} writes without an acknowledgement from peer {Peer:N}, which does not respond. If that peer is "
        + "still running, it serves the older values until it reconnects ({Suppressed} similar messages suppressed).")]
    public static partial void Unconfirmed(ILogger logger, string name, int count, PeerId peer, int suppressed);
}
