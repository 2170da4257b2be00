using Microsoft.Extensions.Logging;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Streams.Protocol;

namespace Mosaik.Streams.Driver;

/// <summary>Log messages of streams; event ids 3xxx.</summary>
internal static partial class StreamsLog
{
    [LoggerMessage(3001, LogLevel.Information, "Stream {Stream}: consumer {Peer:N} connected.")]
    public static partial void ConsumerConnected(ILogger logger, string stream, PeerId peer);

    [LoggerMessage(3002, LogLevel.Information, "Stream {Stream}: consumer {Peer:N} left: {Reason}.")]
    public static partial void ConsumerLeft(ILogger logger, string stream, PeerId peer, CloseCode reason);

    [LoggerMessage(3003, LogLevel.Warning,
        "Stream {Stream}: consumer {Peer:N} was too slow and was disconnected. It missed {Datums} messages. To wait "
        + "for slow consumers, use LagPolicy.SlowProducer.")]
    public static partial void ConsumerLagging(ILogger logger, string stream, PeerId peer, long datums);

    [LoggerMessage(3004, LogLevel.Warning,
        "Stream {Stream}: rejected consumer {Peer:N}: {Reason} ({Suppressed} similar messages suppressed).")]
    public static partial void ConsumerRefused(
        ILogger logger, string stream, PeerId peer, CloseCode reason, int suppressed);

    [LoggerMessage(3030, LogLevel.Information, "Stream {Stream}: rejected {Peer:N}: {Reason}.")]
    public static partial void TicketRefused(ILogger logger, string stream, PeerId peer, string reason);

    [LoggerMessage(3005, LogLevel.Warning, "Stream {Stream}: the access rule threw an exception for {Peer:N}, so the peer is rejected.")]
    public static partial void PredicateFailed(ILogger logger, string stream, PeerId peer, Exception error);

    [LoggerMessage(3006, LogLevel.Warning,
        "Stream {Stream}: a predicate in OnlineWhen threw an exception, so the online condition is treated as not met.")]
    public static partial void ConditionFailed(ILogger logger, string stream, Exception error);

    [LoggerMessage(3007, LogLevel.Warning,
        "Stream {Stream}: discarded an undelivered message, because UndeliveredSink is full or closed ({Suppressed} "
        + "similar messages suppressed).")]
    public static partial void UndeliveredDiscarded(ILogger logger, string stream, int suppressed);

    [LoggerMessage(3008, LogLevel.Warning, "Stream {Stream}: UndeliveredSink threw an exception, so an undelivered message was discarded.")]
    public static partial void UndeliveredFailed(ILogger logger, string stream, Exception error);

    [LoggerMessage(3009, LogLevel.Warning,
        "Stream {Stream}: the stream closed before consumer {Peer:N} had received everything. Up to {Datums} messages "
        + "are lost. The producer waits until the consumer has stalled, DrainTimeout has "
        + "passed, or the node's shutdown time is over. Call FlushAsync to wait without a limit.", EventName = "DrainCutShort")]
    public static partial void DrainTimedOut(
        ILogger logger, string stream, PeerId peer, long datums);

    [LoggerMessage(3011, LogLevel.Information, "Stream {Stream}: subscribed to producer {Peer:N}.")]
    public static partial void ProducerConnected(ILogger logger, string stream, PeerId peer);

    [LoggerMessage(EventId = 3012, Message =
        "Stream {Stream}: the subscription to {Peer:N} was closed ({End}, code {Code}). The next attempt is in {Delay}.")]
    public static partial void ProducerLost(
        ILogger logger, LogLevel level, string stream, PeerId peer, SubscriptionEndReason end, CloseCode? code, TimeSpan delay);

    [LoggerMessage(3013, LogLevel.Warning,
        "Stream {Stream}: closing the subscription to producer {Peer:N}, because a message cannot be decoded and "
        + "SkipUndecodable is false: {Problem}")]
    public static partial void Undecodable(ILogger logger, string stream, PeerId peer, string problem);

    [LoggerMessage(3014, LogLevel.Debug,
        "This node is not in the catalog of producer {Peer:N}, and the catalog sync with it failed: {Problem}")]
    public static partial void SyncFailed(ILogger logger, PeerId peer, string problem);

    [LoggerMessage(3015, LogLevel.Warning,
        "Stream {Stream}: the consumer's Backoff threw an exception, so it reconnects with delays of 5 to 60 seconds instead.")]
    public static partial void BackoffFailed(ILogger logger, string stream, Exception error);

    [LoggerMessage(3016, LogLevel.Warning,
        "Stream {Stream}: skipped a message from producer {Peer:N} that cannot be decoded: {Problem} ({Refused} of "
        + "{Received} messages skipped so far, {Suppressed} similar warnings suppressed)")]
    public static partial void UndecodableSkipped(
        ILogger logger, string stream, PeerId peer, string problem, long refused, long received, int suppressed);

    [LoggerMessage(3017, LogLevel.Debug,
        "Stream {Stream}: producer {Peer:N} no longer satisfies the access rules now that its round-trip time is known.", EventName = "ProducerUnsuitable")]
    public static partial void ProducerIneligible(ILogger logger, string stream, PeerId peer);

    [LoggerMessage(3018, LogLevel.Warning,
        "Stream {Stream}: skipped a message from producer {Peer:N}: {Problem} ({Suppressed} similar warnings suppressed)")]
    public static partial void TooLargeSkipped(ILogger logger, string stream, PeerId peer, string problem, int suppressed);

    [LoggerMessage(3019, LogLevel.Warning,
        "Stream {Stream}: producer {Peer:N} disconnected this consumer because it read too slowly. Messages are lost "
        + "until it resubscribes. Read faster, or use LagPolicy.SlowProducer on the producer.")]
    public static partial void DroppedAsTooSlow(ILogger logger, string stream, PeerId peer);

    [LoggerMessage(3020, LogLevel.Warning, "Stream {Stream}: the consumer's OnLoss callback threw an exception.")]
    public static partial void LossCallbackFailed(ILogger logger, string stream, Exception error);

    [LoggerMessage(3021, LogLevel.Debug, "Rejected a subscription from {Peer:N} during the handshake: {Reason}.")]
    public static partial void SubscriptionRefused(ILogger logger, PeerId peer, CloseCode reason);

    [LoggerMessage(3022, LogLevel.Debug, "A subscription from {Peer:N} failed during the handshake: {Problem}")]
    public static partial void HandshakeFailed(ILogger logger, PeerId peer, string problem);

    [LoggerMessage(3023, LogLevel.Information,
        "Stream {Stream}: this node both produces and consumes the stream, but the consumer does not receive the "
        + "local producer's messages. To receive them, set IncludeOwnNode in the consumer's options.", EventName = "NotFromOwnNode")]
    public static partial void LocalProducerIgnored(ILogger logger, string stream);

    [LoggerMessage(3024, LogLevel.Warning,
        "Stream {Stream}: this node already produces the stream with different options, which stay in effect. "
        + "Ignored: {Settings}. Pass the same options to every Produce call, or none after the first.", EventName = "ProducedAgain")]
    public static partial void ProducerOptionsIgnored(ILogger logger, string stream, string settings);

    [LoggerMessage(3025, LogLevel.Warning,
        "A stream's name is an empty string, which is treated as a distinct stream. Check for a missing configuration value.")]
    public static partial void EmptyName(ILogger logger);

    [LoggerMessage(9475, LogLevel.Warning,
        "Stream {Stream}: consumer {Peer:N} uses another format and cannot adopt this node's, so it receives no messages. "
        + "Set the same Format on both nodes, or remove Format from the consumer's options.")]
    public static partial void ConsumerHasOtherFormat(ILogger logger, string stream, PeerId peer);

    [LoggerMessage(9476, LogLevel.Debug, "Stream {Stream}: the notification of producer {Peer:N} about its format has ended: {Reason}")]
    public static partial void FormatMismatchSent(ILogger logger, string stream, PeerId peer, string reason);

    [LoggerMessage(3041, LogLevel.Warning,
        "Stream {Stream}: producer {Peer:N} uses the format {Theirs}, and this node uses {Ours}, so this node does not receive its messages. "
        + "Set the same Format on both nodes.", EventName = "OtherFormat")]
    public static partial void FormatMismatchDetected(ILogger logger, string stream, PeerId peer, string theirs, string ours);

    [LoggerMessage(3060, LogLevel.Warning,
        "Stream {Stream}: this consumer has no Format, and receives from producers with postcard and with JSON. If a gateway republishes the "
        + "stream in the other format, each message arrives twice. Set Format on the consumer or its node to receive only one format.")]
    public static partial void BothFormatsReceived(ILogger logger, string stream);

    [LoggerMessage(3061, LogLevel.Warning,
        "Stream {Stream}: this consumer has no Format, and has adopted the format in which its own node produces the stream. If several nodes "
        + "republish what they receive, they repeat each other's messages forever. Set Format on the consumer.")]
    public static partial void AdoptedFormatIsProduced(ILogger logger, string stream);

    [LoggerMessage(3200, LogLevel.Error, "Stream {Stream}: this node receives nothing from {Peer:N}, whose release has an incompatible type. {Conflict}")]
    public static partial void ProducerIncompatible(ILogger logger, string stream, PeerId peer, string conflict);

    [LoggerMessage(3201, LogLevel.Warning,
        "Stream {Stream}: the layout of its type ({Bytes} bytes) does not fit into the handshake, so consumers cannot detect an "
        + "incompatible type. Split the stream, or check the type with LayoutAssert in a test.")]
    public static partial void LayoutTooLarge(ILogger logger, string stream, int bytes);

    [LoggerMessage(3202, LogLevel.Warning,
        "Stream {Stream}: consumer {Peer:N} was removed, because its node stopped answering while it blocked the writes. It has missed up to "
        + "{Datums} messages, and misses further ones until it reconnects. Check that node and its network.")]
    public static partial void ConsumerSilent(ILogger logger, string stream, PeerId peer, long datums);

    [LoggerMessage(3203, LogLevel.Warning,
        "Stream {Stream}: this consumer has missed {Amount} messages of producer {Peer:N} while it was disconnected. They are not sent again. "
        + "To receive every message after an outage, use a shared subscription or a work queue.")]
    public static partial void MessagesMissed(ILogger logger, string stream, string amount, PeerId peer);

    [LoggerMessage(3204, LogLevel.Warning,
        "Stream {Stream}: member {Peer:N} of the shared subscription {Subscription} gets no messages, because its key is {MemberType}, which is "
        + "incompatible with this producer's {ProducerType}. Equal keys would go to different members. Keep the key's type, or finish the rollout.")]
    public static partial void KeyTypeRefused(ILogger logger, string stream, PeerId peer, string subscription, string memberType, string producerType);

    [LoggerMessage(3205, LogLevel.Warning,
        "Stream {Stream}: a write has failed, because it would wait for itself in the cycle {Cycle}, whose buffer and reserve are full. "
        + "Write fewer messages for each one that is read, or raise BufferSize and MaxBufferedBytes.")]
    public static partial void CycleExhausted(ILogger logger, string stream, string cycle);

    [LoggerMessage(3206, LogLevel.Warning,
        "Stream {Stream}: producer {Peer:N} closed before this consumer had acknowledged its last messages, which may be lost. Read faster, or call "
        + "FlushAsync before the producer is disposed.")]
    public static partial void LastMessagesMissed(ILogger logger, string stream, PeerId peer);

    [LoggerMessage(3900, LogLevel.Warning,
        "Stream {Stream}: the producer has been throttled by {Consumers} for at least {Seconds} s, so writes are delayed and TrySend returns Full. "
        + "Read faster, write less, or set QueueFullMode.DropOldest on the consumer.")]
    public static partial void Throttled(ILogger logger, string stream, string consumers, double seconds);

    [LoggerMessage(3901, LogLevel.Information, "Stream {Stream}: unsubscribing from producer {Peer:N}, because a clearly better producer is connected.")]
    public static partial void ProducerReplaced(ILogger logger, string stream, PeerId peer);

    [LoggerMessage(3902, LogLevel.Warning, "Stream {Stream}: RankBy threw an exception for producer {Peer:N}, so the producer ranks last.")]
    public static partial void RankingFailed(ILogger logger, string stream, PeerId peer, Exception error);

    [LoggerMessage(3903, LogLevel.Warning, "Stream {Stream}: writes have been waiting for {Seconds} s. {Reason}")]
    public static partial void WriteWaits(ILogger logger, string stream, double seconds, string reason);

    [LoggerMessage(3904, LogLevel.Information,
        "This node's peer entry is too large to list a new consumer, so that consumer may miss the first messages of a new producer.")]
    public static partial void ConsumersNotAdvertised(ILogger logger, Exception error);
}
