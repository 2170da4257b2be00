using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Waiting;
using static Mosaik.Primitives.TimeMath;

namespace Mosaik.Streams.Protocol;

/// <summary>Describes a subscription's next connection attempt.</summary>
/// <param name="Delay">How long to wait before the next attempt.</param>
/// <param name="Terminated">
/// Whether the subscription's channel is terminated. If so, a new channel is created when a later attempt connects.
/// </param>
/// <param name="SyncFirst">Whether to sync catalogs first, because the producer does not know this node.</param>
internal readonly record struct NextAttempt(TimeSpan Delay, bool Terminated, bool SyncFirst);

/// <summary>Why an attempt or a connection of a subscription ended.</summary>
internal enum AttemptEnd
{
    /// <summary>Connecting failed or timed out, the connection was lost, or the stream ended without a close.</summary>
    Lost,

    /// <summary>The producer closed with an application code.</summary>
    ClosedByPeer,

    /// <summary>The producer's handshake response named another network or stream, or a message could not be decoded.</summary>
    Refused,

    /// <summary>The measured round-trip time makes the producer ineligible. No attempt follows until it is eligible again.</summary>
    Unsuitable,
}

/// <summary>
/// The retry schedules of one subscription (one consumer, one producer).
/// </summary>
/// <remarks>
/// <para>The cause of the last failure selects one of four schedules. Transient failures use the <i>normal</i> backoff. UnknownPeer (401)
/// causes a catalog sync and one immediate attempt. NoCapacity (10509) uses the <i>capacity</i> schedule, which at first retries at least
/// every two seconds. Persistent failures, such as a rejection, use the <i>slow</i> schedule indefinitely. A producer's shutdown does too,
/// after one early attempt. A healthy connection resets the normal and slow schedules. After a trigger, such as a change in the producer's
/// peer entry, the next slow attempt starts within 250 ms.</para> <para>The class performs no I/O and does not sleep: the caller supplies
/// time and randomness. Call <see cref="OnEnded"/> after every attempt, optionally followed by <see cref="OnSyncFailed"/> or
/// <see cref="OnBackoffFailed"/>, and <see cref="OnTriggered"/> while waiting.</para>
/// </remarks>
internal sealed class ReconnectCore
{
    private static readonly TimeSpan CapacityInitial = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan CapacityCap = TimeSpan.FromMilliseconds(1500);
    private static readonly TimeSpan CapacityLateCap = TimeSpan.FromSeconds(10);
    private static readonly TimeSpan CapacityLateAfter = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan AfterShutdown = TimeSpan.FromMilliseconds(500);
    private static readonly TimeSpan SlowInitial = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan SlowCap = TimeSpan.FromSeconds(60);
    private static readonly TimeSpan TriggerWindow = TimeSpan.FromMilliseconds(250);

    private readonly IBackoff _backoff;
    private readonly RandomSource _random;

    private TimeSpan _slow = SlowInitial;
    private TimeSpan _capacity = CapacityInitial;
    private TimeSpan? _fullSince;
    private bool _lastWasUnknownPeer;

    public ReconnectCore(IBackoff backoff, RandomSource random) => (_backoff, _random) = (backoff, random);

    /// <summary>Schedules the next attempt after an attempt failed or a connection closed.</summary>
    /// <param name="now">Monotonic time.</param>
    /// <param name="end">The cause.</param>
    /// <param name="code">The application code, if there was one.</param>
    /// <param name="healthy">Whether the connection delivered a message or lasted at least five seconds.</param>
    public NextAttempt OnEnded(TimeSpan now, AttemptEnd end, CloseCode? code, bool healthy)
    {
        if (healthy)
        {
            _backoff.Reset();
            _slow = SlowInitial;
        }

        var unknownBefore = _lastWasUnknownPeer;
        _lastWasUnknownPeer = end == AttemptEnd.ClosedByPeer && code == CloseCode.UnknownPeer;
        if (end != AttemptEnd.ClosedByPeer || code != CloseCode.NoCapacity)
            (_fullSince, _capacity) = (null, CapacityInitial);

        if (end == AttemptEnd.Refused)
            return Slow();
        if (end == AttemptEnd.ClosedByPeer && code is { } reason)
        {
            // Retry early in case the producer is recreated immediately. That would leave its peer entry unchanged, so nothing else would
            // trigger an attempt.
            if (reason == CloseCode.GracefulShutdown && healthy)
                return new NextAttempt(WithJitter(AfterShutdown, 0.25), Terminated: true, SyncFirst: false);
            if (reason == CloseCode.UnknownPeer && !unknownBefore)
                return new NextAttempt(TimeSpan.Zero, Terminated: false, SyncFirst: true);
            if (reason == CloseCode.NoCapacity)
                return new NextAttempt(Capacity(now), Terminated: false, SyncFirst: false);
            if (reason == CloseCode.NotAllowed || reason == CloseCode.StreamNotFound
                || reason == CloseCode.DifferentNetwork || reason == CloseCode.GracefulShutdown)
                return Slow();
        }

        return Normal(now);
    }

    /// <summary>Falls back to the normal backoff after the catalog sync for UnknownPeer failed.</summary>
    public NextAttempt OnSyncFailed(TimeSpan now) => Normal(now);

    /// <summary>Treats the user's backoff as exhausted after it threw.</summary>
    public NextAttempt OnBackoffFailed() => Slow();

    /// <summary>Resets the slow schedule after a change that may have resolved a persistent failure.</summary>
    /// <returns>The delay until the next attempt.</returns>
    public TimeSpan OnTriggered()
    {
        _slow = SlowInitial;
        return TriggerWindow * _random.NextDouble();
    }

    private NextAttempt Normal(TimeSpan now) =>
        _backoff.NextDelay(now, _random) is { } delay ? new NextAttempt(delay, Terminated: false, SyncFirst: false) : Slow();

    private NextAttempt Slow()
    {
        var delay = WithJitter(_slow, 0.2);
        _slow = Min(_slow * 2, SlowCap);
        Invariant.Holds(delay > TimeSpan.Zero && _slow > SlowInitial);
        return new NextAttempt(delay, Terminated: true, SyncFirst: false);
    }

    private TimeSpan Capacity(TimeSpan now)
    {
        _fullSince ??= now;
        var cap = now - _fullSince >= CapacityLateAfter ? CapacityLateCap : CapacityCap;
        var delay = WithJitter(_capacity, 0.25);
        _capacity = Min(_capacity * 1.5, cap);
        Invariant.Holds(delay > TimeSpan.Zero && _fullSince <= now);
        return delay;
    }

    private TimeSpan WithJitter(TimeSpan mean, double fraction) => mean * (1 + fraction * (2 * _random.NextDouble() - 1));
}
