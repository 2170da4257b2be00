using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Streams.Driver.Sharing;

/// <summary>Log messages of shared subscriptions; event ids 34xx.</summary>
internal static partial class SharingLog
{
    [LoggerMessage(3400, LogLevel.Warning,
        "Stream {Stream}: the shared subscription {Subscription} has given up {Count} messages, because {Reason}. {Fix}")]
    public static partial void MessagesAbandoned(ILogger logger, string stream, string subscription, long count, string reason, string fix);

    [LoggerMessage(3401, LogLevel.Warning,
        "Stream {Stream}: member {Peer:N} of the shared subscription {Subscription} has failed or is unreachable. Its unfinished messages are delivered "
        + "again, so some may be handled twice.")]
    public static partial void MemberFailed(ILogger logger, string stream, PeerId peer, string subscription);

    [LoggerMessage(3402, LogLevel.Warning,
        "Stream {Stream}: the producer has been throttled by {Cause} for at least {Seconds} s, so writes are delayed and TrySend returns Full. "
        + "Raise Concurrency, add members, or write less.")]
    public static partial void Throttled(ILogger logger, string stream, string cause, double seconds);

    [LoggerMessage(3403, LogLevel.Warning,
        "Stream {Stream}: the shared subscription {Subscription} gets no messages from producer {Peer:N}. {Problem}")]
    public static partial void ProducerCannotShare(ILogger logger, string stream, string subscription, PeerId peer, string problem);

    [LoggerMessage(3404, LogLevel.Warning,
        "Stream {Stream}: this member of the shared subscription {Subscription} has another key or filter than the members that producer {Peer:N} serves. "
        + "It waits until those members have left, which is normal during a rolling update. Otherwise, give it another name.")]
    public static partial void MemberWaits(ILogger logger, string stream, string subscription, PeerId peer);

    [LoggerMessage(3405, LogLevel.Warning,
        "Stream {Stream}: the handler of the shared subscription {Subscription} has failed in attempt {Attempt}, and is retried "
        + "({Suppressed} similar warnings suppressed).")]
    public static partial void HandlerFailed(ILogger logger, string stream, string subscription, int attempt, int suppressed, Exception error);

    [LoggerMessage(3406, LogLevel.Error,
        "Stream {Stream}: the shared subscription {Subscription} has skipped a message from producer {Peer:N}, because its handler has failed in all "
        + "{Attempts} attempts ({Suppressed} similar errors suppressed). Fix the handler, or set a higher MaxAttempts.")]
    public static partial void MessageSkipped(ILogger logger, string stream, string subscription, PeerId peer, int attempts, int suppressed, Exception error);

    [LoggerMessage(3420, LogLevel.Warning,
        "Stream {Stream}: this member of the shared subscription {Subscription} has discarded {Count} queued messages, because it has lost its connection "
        + "to producer {Peer:N}. That producer delivers them again unless it has crashed.")]
    public static partial void QueueDiscarded(ILogger logger, string stream, string subscription, int count, PeerId peer);

    [LoggerMessage(3421, LogLevel.Warning,
        "Stream {Stream}: this member of the shared subscription {Subscription} returns its messages to other members for a while, because {Reason}.")]
    public static partial void MemberRests(ILogger logger, string stream, string subscription, string reason);

    [LoggerMessage(3422, LogLevel.Warning,
        "Stream {Stream}: this member of the shared subscription {Subscription} cannot read a message from producer {Peer:N}: {Problem} The message and "
        + "its key wait for a member that can, which is normal during a rolling update ({Suppressed} similar warnings suppressed).")]
    public static partial void MessageUnreadable(ILogger logger, string stream, string subscription, PeerId peer, string problem, int suppressed);

    [LoggerMessage(3407, LogLevel.Warning,
        "Stream {Stream}: this member of the shared subscription {Subscription} has stopped before it had handled {Count} messages of the disconnected "
        + "producer {Peer:N}. They are lost unless that producer is still running.")]
    public static partial void UnreturnedMessages(ILogger logger, string stream, string subscription, int count, PeerId peer);

    [LoggerMessage(3408, LogLevel.Information,
        "Stream {Stream}: the shared subscription {Subscription} has had no member for a long time, so the producer no longer counts the messages that it misses.")]
    public static partial void SubscriptionForgotten(ILogger logger, string stream, string subscription);

    [LoggerMessage(3409, LogLevel.Warning,
        "Stream {Stream}: the key of the shared subscription {Subscription} cannot be read or encoded for some messages, so they all go to one member. "
        + "Choose a key whose parts are never null, and whose getter does not throw.")]
    public static partial void KeyFailed(ILogger logger, string stream, string subscription, Exception error);
}
