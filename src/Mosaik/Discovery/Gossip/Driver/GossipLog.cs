using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Discovery.Gossip.Driver;

/// <summary>Log messages of gossip, event ids 2100–2199.</summary>
internal static partial class GossipLog
{
    [LoggerMessage(2101, LogLevel.Debug, "{Peer:N} became a gossip neighbor in topic {Topic}")]
    public static partial void NeighborUp(ILogger logger, PeerId peer, TopicId topic);

    [LoggerMessage(2102, LogLevel.Debug, "{Peer:N} is no longer a gossip neighbor in topic {Topic}")]
    public static partial void NeighborDown(ILogger logger, PeerId peer, TopicId topic);

    [LoggerMessage(2103, LogLevel.Debug, "Cannot connect to {Peer:N} for gossip: {Problem}")]
    public static partial void DialFailed(ILogger logger, PeerId peer, string problem);

    [LoggerMessage(2104, LogLevel.Warning,
        "Closing the gossip connection with {Peer:N} because of a protocol violation: {Problem} ({Suppressed} similar "
        + "messages suppressed)")]
    public static partial void Violation(ILogger logger, PeerId peer, string problem, int suppressed);

    [LoggerMessage(2105, LogLevel.Debug, "A gossip stream from {Peer:N} was closed: {Problem}")]
    public static partial void StreamEnded(ILogger logger, PeerId peer, string problem);

    [LoggerMessage(2106, LogLevel.Warning,
        "Closing the gossip connection with {Peer:N}, because its send queue was full for {Limit} ({Suppressed} "
        + "similar messages suppressed)")]
    public static partial void QueueFull(ILogger logger, PeerId peer, TimeSpan limit, int suppressed);

    [LoggerMessage(2107, LogLevel.Warning,
        "A gossip message for {Peer:N} was not sent, because its {Length} bytes exceed the size limit ({Suppressed} "
        + "similar messages suppressed)")]
    public static partial void Oversized(ILogger logger, PeerId peer, int length, int suppressed);

    [LoggerMessage(2108, LogLevel.Warning, "Connecting to {Peer:N} for gossip failed unexpectedly", EventName = "DialBroke")]
    public static partial void DialFailedUnexpectedly(ILogger logger, Exception exception, PeerId peer);

    [LoggerMessage(2109, LogLevel.Debug, "Stopping gossip without waiting for {Count} unresponsive connections")]
    public static partial void NotAcknowledged(ILogger logger, int count);
}
