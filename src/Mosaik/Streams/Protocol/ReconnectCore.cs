using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Waiting;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Streams.Protocol;

/// <summary>Describes a subscription's next connection attempt.</summary>
/// <param name="Delay">How long to wait before the next attempt.</param>
/// <param name="TerminatesChannel">
/// Whether the channel (the subscription as the application sees it) is terminated. If so, a later connection creates a new channel.
/// </param>
/// <param name="NeedsCatalogSync">Whether to exchange catalogs (membership lists) first, because the producer does not know this node.</param>
internal readonly record struct NextAttempt(TimeSpan Delay, bool TerminatesChannel, bool NeedsCatalogSync);

/// <summary>Why an attempt or a connection of a subscription ended.</summary>
internal enum SubscriptionEndReason
{
    /// <summary>Connecting failed or timed out, the connection was lost, or the stream ended without a close.</summary>
    Lost,

    /// <summary>Connecting timed out while the node was waiting for the silent producer, and the application has set no backoff.</summary>
    Silent,

    /// <summary>The producer closed with an application code.</summary>
    ClosedByPeer,

    /// <summary>This consumer rejected the producer: its handshake response was invalid, or a message could not be decoded.</summary>
    Refused,

    /// <summary>The measured round-trip time makes the producer ineligible. No attempt follows until it is eligible again.</summary>
    Unsuitable,
}

/// <summary>
/// The retry schedules of one subscription (one consumer, one producer).
/// </summary>
/// <remarks>
/// <para>The cause of the last failure selects the schedule. Transient failures use the <i>normal</i> backoff, which the application can
/// configure. A producer that has no capacity for another consumer uses the <i>capacity</i> schedule, which at first retries at least every two
/// seconds. Persistent failures, such as a rejection, use the <i>slow</i> schedule indefinitely. A producer's shutdown is followed by an
/// early attempt, which a producer that is really gone rejects.</para>
/// <para>A healthy connection resets the normal and slow schedules. A <i>trigger</i> is a change that may resolve a persistent failure, such as
/// an update of the producer's peer entry (its published description). After a trigger, the next slow attempt starts within 250 ms.</para>
/// <para>The class does not sleep. Call <see cref="OnAttemptEnded"/> after every attempt, optionally followed by <see cref="OnSyncFailed"/> or
/// <see cref="OnBackoffFailed"/>, and <see cref="OnTriggered"/> while waiting.</para>
/// </remarks>
internal sealed class ReconnectCore(IBackoff backoff, RandomSource random)
{
    private static readonly TimeSpan InitialCapacityDelay = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan MaxEarlyCapacityDelay = TimeSpan.FromMilliseconds(1500);
    private static readonly TimeSpan MaxLateCapacityDelay = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan EarlyCapacityPeriod = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan DelayAfterShutdown = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan InitialSlowDelay = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan MaxSlowDelay = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan TriggerWindow = TimeSpan.FromMilliseconds(250);

    private TimeSpan _slowDelay = InitialSlowDelay;
    private TimeSpan _capacityDelay = InitialCapacityDelay;
    private TimeSpan? _noCapacitySince;
    private bool _lastWasUnknownPeer;

    /// <summary>Schedules the next attempt after an attempt failed or a connection closed.</summary>
    /// <param name="now">Monotonic time.</param>
    /// <param name="endReason">The cause.</param>
    /// <param name="code">The application code, if there was one.</param>
    /// <param name="wasHealthy">Whether the connection delivered a message or lasted at least five seconds.</param>
    public NextAttempt OnAttemptEnded(TimeSpan now, SubscriptionEndReason endReason, CloseCode? code, bool wasHealthy)
    {
        if (wasHealthy)
        {
            backoff.Reset();
            _slowDelay = InitialSlowDelay;
        }

        var wasUnknownPeer = _lastWasUnknownPeer;
        _lastWasUnknownPeer = endReason == SubscriptionEndReason.ClosedByPeer && code == CloseCode.UnknownPeer;
        if (endReason != SubscriptionEndReason.ClosedByPeer || code != CloseCode.NoCapacity)
            (_noCapacitySince, _capacityDelay) = (null, InitialCapacityDelay);

        if (endReason == SubscriptionEndReason.Silent) // the next attempt sends nothing until the producer is back
            return new NextAttempt(OnTriggered(), TerminatesChannel: false, NeedsCatalogSync: false);
        if (endReason == SubscriptionEndReason.Refused)
            return ScheduleSlowRetry();
        if (endReason == SubscriptionEndReason.ClosedByPeer && code is { } reason)
        {
            // Retry early in case the producer is recreated immediately. That would leave its peer entry unchanged, so nothing else would
            // trigger an attempt.
            if (reason == CloseCode.GracefulShutdown)
                return new NextAttempt(WithJitter(DelayAfterShutdown, 0.25), TerminatesChannel: true, NeedsCatalogSync: false);

            // Retry immediately only once. A second UnknownPeer in a row uses the normal backoff.
            if (reason == CloseCode.UnknownPeer && !wasUnknownPeer)
                return new NextAttempt(TimeSpan.Zero, TerminatesChannel: false, NeedsCatalogSync: true);
            if (reason == CloseCode.NoCapacity)
                return new NextAttempt(GetNextCapacityDelay(now), TerminatesChannel: false, NeedsCatalogSync: false);
            if (reason == CloseCode.NotAllowed || reason == CloseCode.StreamNotFound || reason == CloseCode.DifferentNetwork)
                return ScheduleSlowRetry();
        }

        return ScheduleNormalRetry(now);
    }

    /// <summary>Falls back to the normal backoff after the catalog sync for UnknownPeer failed.</summary>
    public NextAttempt OnSyncFailed(TimeSpan now) => ScheduleNormalRetry(now);

    /// <summary>Treats the user's backoff as exhausted after it threw.</summary>
    public NextAttempt OnBackoffFailed() => ScheduleSlowRetry();

    /// <summary>Resets the slow schedule after a change that may have resolved a persistent failure.</summary>
    /// <returns>The delay until the next attempt.</returns>
    public TimeSpan OnTriggered()
    {
        _slowDelay = InitialSlowDelay;
        return TriggerWindow * random.NextDouble();
    }

    private NextAttempt ScheduleNormalRetry(TimeSpan now) =>
        backoff.NextDelay(now, random) is { } delay ? new NextAttempt(delay, TerminatesChannel: false, NeedsCatalogSync: false) : ScheduleSlowRetry();

    private NextAttempt ScheduleSlowRetry()
    {
        var delay = WithJitter(_slowDelay, 0.2);
        _slowDelay = Min(_slowDelay * 2, MaxSlowDelay);
        Invariant.Holds(delay > TimeSpan.Zero && _slowDelay > InitialSlowDelay);
        return new NextAttempt(delay, TerminatesChannel: true, NeedsCatalogSync: false);
    }

    private TimeSpan GetNextCapacityDelay(TimeSpan now)
    {
        _noCapacitySince ??= now;
        var maxDelay = now - _noCapacitySince >= EarlyCapacityPeriod ? MaxLateCapacityDelay : MaxEarlyCapacityDelay;
        var delay = WithJitter(_capacityDelay, 0.25);
        _capacityDelay = Min(_capacityDelay * 1.5, maxDelay);
        Invariant.Holds(delay > TimeSpan.Zero && _noCapacitySince <= now);
        return delay;
    }

    private TimeSpan WithJitter(TimeSpan mean, double fraction) => mean * (1 + fraction * (2 * random.NextDouble() - 1));
}
