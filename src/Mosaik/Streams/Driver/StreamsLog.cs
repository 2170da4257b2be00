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

    [LoggerMessage(3003, LogLevel.Warning, "Stream {Stream}: consumer {Peer:N} was too slow and was disconnected; it missed {Datums} datums.")]
    public static partial void ConsumerLagging(ILogger logger, string stream, PeerId peer, long datums);

    [LoggerMessage(3004, LogLevel.Warning, "Stream {Stream}: {Peer:N} was refused: {Reason} ({Suppressed} similar messages suppressed).")]
    public static partial void ConsumerRefused(
        ILogger logger, string stream, PeerId peer, CloseCode reason, int suppressed);

    [LoggerMessage(3030, LogLevel.Information, "Stream {Stream}: {Peer:N} is refused: {Reason}.")]
    public static partial void TicketRefused(ILogger logger, string stream, PeerId peer, string reason);

    [LoggerMessage(3005, LogLevel.Warning, "Stream {Stream}: the predicate failed for {Peer:N}, which counts as no.")]
    public static partial void PredicateFailed(ILogger logger, string stream, PeerId peer, Exception error);

    [LoggerMessage(3006, LogLevel.Warning, "Stream {Stream}: a predicate of the online condition failed; the condition counts as not met.")]
    public static partial void ConditionFailed(ILogger logger, string stream, Exception error);

    [LoggerMessage(3007, LogLevel.Warning, "Stream {Stream}: the sink of undelivered datums took none; {Suppressed} others went the same way since the last message.")]
    public static partial void UndeliveredDiscarded(ILogger logger, string stream, int suppressed);

    [LoggerMessage(3008, LogLevel.Warning, "Stream {Stream}: the sink of undelivered datums failed.")]
    public static partial void UndeliveredFailed(ILogger logger, string stream, Exception error);

    [LoggerMessage(3009, LogLevel.Warning, "Stream {Stream}: it was closed before consumer {Peer:N} had taken everything: {Datums} datums were not sent, and the last ones sent may be lost. DrainTimeout, {DrainTimeout} here, allows more time.")]
    public static partial void DrainCutShort(
        ILogger logger, string stream, PeerId peer, long datums, TimeSpan drainTimeout);

    [LoggerMessage(3011, LogLevel.Information, "Stream {Stream}: subscribed to producer {Peer:N}.")]
    public static partial void ProducerConnected(ILogger logger, string stream, PeerId peer);

    [LoggerMessage(EventId = 3012, Message = "Stream {Stream}: subscription to {Peer:N} ended ({End}, code {Code}); next attempt in {Delay}.")]
    public static partial void ProducerLost(
        ILogger logger, LogLevel level, string stream, PeerId peer, AttemptEnd end, CloseCode? code, TimeSpan delay);

    [LoggerMessage(3013, LogLevel.Warning, "Stream {Stream}: a datum of producer {Peer:N} is not what this consumer expects, and SkipUndecodable is off, so the subscription ends: {Problem}")]
    public static partial void Undecodable(ILogger logger, string stream, PeerId peer, string problem);

    [LoggerMessage(3014, LogLevel.Debug, "Producer {Peer:N} does not know this node, and the sync with it failed: {Problem}")]
    public static partial void SyncFailed(ILogger logger, PeerId peer, string problem);

    [LoggerMessage(3015, LogLevel.Warning, "Stream {Stream}: the backoff of the consumer failed; the slow schedule is used.")]
    public static partial void BackoffFailed(ILogger logger, string stream, Exception error);

    [LoggerMessage(3016, LogLevel.Warning, "Stream {Stream}: a datum of producer {Peer:N} was left out: {Problem} ({Refused} of {Received} so far, {Suppressed} since the last message.)")]
    public static partial void UndecodableSkipped(
        ILogger logger, string stream, PeerId peer, string problem, long refused, long received, int suppressed);

    [LoggerMessage(3017, LogLevel.Debug, "Stream {Stream}: producer {Peer:N} does not fulfil the rules now that its round-trip time is known.")]
    public static partial void ProducerUnsuitable(ILogger logger, string stream, PeerId peer);

    [LoggerMessage(3018, LogLevel.Warning, "Stream {Stream}: a datum of producer {Peer:N} was left out: {Problem} ({Suppressed} others since the last message.)")]
    public static partial void TooLargeSkipped(ILogger logger, string stream, PeerId peer, string problem, int suppressed);

    [LoggerMessage(3019, LogLevel.Warning, "Stream {Stream}: producer {Peer:N} has dropped this consumer because it read too slowly; datums are lost until it has subscribed again.")]
    public static partial void DroppedAsTooSlow(ILogger logger, string stream, PeerId peer);

    [LoggerMessage(3020, LogLevel.Warning, "Stream {Stream}: the OnLoss callback of the consumer failed.")]
    public static partial void LossCallbackFailed(ILogger logger, string stream, Exception error);

    [LoggerMessage(3021, LogLevel.Debug, "A subscription of {Peer:N} was refused before a stream was found: {Reason}.")]
    public static partial void SubscriptionRefused(ILogger logger, PeerId peer, CloseCode reason);

    [LoggerMessage(3022, LogLevel.Debug, "A subscription of {Peer:N} ended before it began: {Problem}")]
    public static partial void HandshakeFailed(ILogger logger, PeerId peer, string problem);

    [LoggerMessage(3023, LogLevel.Information, "Stream {Stream}: this node both produces and consumes it, and the two do not meet. If they should, set IncludeOwnNode in the consumer's options.")]
    public static partial void NotFromOwnNode(ILogger logger, string stream);

    [LoggerMessage(3024, LogLevel.Warning, "Stream {Stream}: this node produces it already, with other settings, which stay. Ignored: {Settings}. Give every Produce the same options, or none after the first.")]
    public static partial void ProducedAgain(ILogger logger, string stream, string settings);

    [LoggerMessage(3025, LogLevel.Warning, "A stream has an empty text as its name, which makes it a stream of its own. Is a setting missing?")]
    public static partial void EmptyName(ILogger logger);

    [LoggerMessage(3040, LogLevel.Warning,
        "Stream {Stream}: producer {Peer:N} uses the format {Theirs}, and this node uses {Ours}, so this node does not receive its messages. "
        + "Set the same Format on both nodes.")]
    public static partial void OtherFormat(ILogger logger, string stream, PeerId peer, string theirs, string ours);

    [LoggerMessage(3200, LogLevel.Error, "Stream {Stream}: this node receives nothing from {Peer:N}, whose release has an incompatible type. {Conflict}")]
    public static partial void ProducerIncompatible(ILogger logger, string stream, PeerId peer, string conflict);

    [LoggerMessage(3201, LogLevel.Warning, "Stream {Stream}: the layout of its type ({Bytes} bytes) does not fit into the handshake, so consumers cannot detect an incompatible type. Split the stream, or check the type with LayoutAssert in a test.")]
    public static partial void LayoutTooLarge(ILogger logger, string stream, int bytes);
}
