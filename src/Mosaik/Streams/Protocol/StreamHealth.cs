using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol;

/// <summary>The findings about a blocked stream. A standby producer and a deliberate access rule look like mistakes, so they are only notices.</summary>
internal static class StreamHealth
{
    /// <summary>Hundreds of streams may wait for one node, and must not displace other findings.</summary>
    public const int MaxFindings = 8;

    public static Finding CreateOffline(StreamId stream, string reason) => Create(
        stream, "is blocked, because its producer lacks consumers.", reason, "Writes wait, and TrySend returns Offline.",
        "Start a consumer, or correct the rule or the mismatch that the cause names.");

    public static Finding CreateThrottled(StreamId stream, string reason) => Create(
        stream, "is throttled by a slow consumer.", reason, "Writes are delayed, and TrySend returns Full.",
        "Speed up the consumer that the cause names, write less, or set QueueFullMode.DropOldest on that consumer.");

    public static Finding CreateStalled(StreamId stream, string reason) => new(
        "stream-stalled", FindingLevel.Degraded, $"{Describe(stream)} has been blocked by a consumer for more than 30 s.", reason,
        "Writes wait, TrySend returns Full, and the other consumers receive nothing new. No message is lost.",
        "Make the consumer that the cause names read again, or dispose it. If it may miss messages, set its QueueFullMode to DropOldest.");

    public static Finding CreateRejected(StreamId stream, string reason) => Create(
        stream, "is blocked for a consumer by an access rule.", reason, "The consumer receives no messages.",
        "Compare the nodes' tags and tickets with AcceptIf, SubscribeIf, ProducersMust, ConsumersMust and Tickets.");

    public static Finding CreateTypeMismatch(StreamId stream, PeerId producer, string conflict) => new(
        "type-mismatch", FindingLevel.Degraded, $"{Describe(stream)} has a producer with an incompatible type.", conflict,
        $"This node receives nothing from {producer:N}.", "Change the message type as the cause describes, or finish the rollout.");

    private static string Describe(StreamId stream) => $"The stream '{stream.Name ?? stream.ToString("S", null)}'";

    private static Finding Create(StreamId stream, string condition, string cause, string impact, string fix) =>
        new("stream-blocked", FindingLevel.Notice, $"{Describe(stream)} {condition}", cause, impact, fix);
}
