using Mosaik.Quic.Congestion;
using Mosaik.Quic.Recovery;

namespace Mosaik.Quic.Paths;

/// <summary>
/// Which path is in use: a server follows a client that appears at another address (RFC 9000 §9.3), a client moves by itself.
/// </summary>
/// <remarks>
/// <para>
/// Algorithm: the newest non-probing packet decides. <see cref="TryMigrate"/> makes the new address current at once,
/// under the 3 × limit, and asks for a challenge; the old path is kept. When the answer comes, the old path is dropped;
/// when none comes, or a newer packet arrives from the old address, the old path is current again. A change of the port
/// alone keeps RTT and congestion state (RFC 9000 §9.4).
/// </para>
/// <para>
/// Whoever moves on before the new address is proved is followed at once; the last proved path stays the one to return to.
/// At most <see cref="MaxChangesPerSecond"/> changes per second are considered; others are ignored and the path is kept.
/// </para>
/// <para>
/// A client moves to an address that has answered (<see cref="PathTrial"/>), with congestion and RTT state of its own. The
/// path it left is kept: late packets still come from there, and a return within <see cref="MemoryTime"/> begins with what was
/// known of it.
/// </para>
/// <para>
/// After each method that returns true the caller gives <see cref="Current"/>'s RTT and controller to
/// <see cref="LossDetector.OnPathChanged"/>.
/// </para>
/// </remarks>
internal sealed class PathMigration
{
    /// <summary>Address changes that are considered within one second.</summary>
    public const int MaxChangesPerSecond = 4;

    /// <summary>What is known of a path that was left says something for so long.</summary>
    public static readonly TimeSpan MemoryTime = TimeSpan.FromMinutes(1);

    /// <summary>For so long after a client has moved, what comes on the path before is late. Then its server has returned there.</summary>
    public static readonly TimeSpan LateTime = TimeSpan.FromSeconds(3);

    private readonly RandomSource _random;
    private readonly Func<int, CongestionController> _newController;
    private PathState? _fallback;
    private PathState? _left;
    private TimeSpan _leftAt;
    private bool _mustChallengeFallback;
    private TimeSpan _secondStart;
    private int _changes;

    /// <summary>Begins with the path of the handshake.</summary>
    /// <param name="initial">The path in use.</param>
    /// <param name="random">For challenges.</param>
    /// <param name="newController">Makes a controller for a datagram size.</param>
    public PathMigration(PathState initial, RandomSource random, Func<int, CongestionController> newController)
    {
        Current = initial;
        _random = random;
        _newController = newController;
    }

    /// <summary>The path packets are sent on.</summary>
    public PathState Current { get; private set; }

    /// <summary>The validated path to return to, while the current one is being validated.</summary>
    public PathState? Fallback => _fallback;

    /// <summary>Whether the address is that of a proved path that was left: what comes from there is late, no stranger's.</summary>
    public bool HasLeft(in PathAddress address) => address == _fallback?.Address || address == _left?.Address;

    /// <summary>Whether a client has moved within <see cref="LateTime"/>.</summary>
    public bool HasJustMoved(TimeSpan now) => now - _leftAt < LateTime;

    /// <summary>The way to this address has answered within that time, and we use it from now on.</summary>
    public void MoveTo(TimeSpan now, in PathAddress to, TimeSpan roundTrip)
    {
        var old = Current;
        // The first round trip is no sample: the answer may have waited (RFC 9002 §6.2.2).
        Current = _left is not null && to.IsSamePath(_left.Address) && now - _leftAt < MemoryTime
            ? _left
            : new PathState(to, validated: true, _random, new RttEstimator(roundTrip), _newController(PathState.MinDatagramSize));
        (_left, _leftAt) = (old, now);
    }

    /// <summary>
    /// The newest non-probing packet came from another address than the current one; true if the path changed.
    /// </summary>
    public bool TryMigrate(TimeSpan now, in PathAddress to, TimeSpan probeTimeout)
    {
        if (to.IsSamePath(Current.Address))
            return false;
        if (_fallback is not null && to.IsSamePath(_fallback.Address))
        {
            if (!TryCount(now))
                return false;
            Current = _fallback;
            _fallback = null;
            return true;
        }
        if (!TryCount(now))
            return false;

        // Who moves on before the last address was proved is followed all the same; the one to return to stays.
        var old = _fallback ?? Current;
        var sameHost = to.HasSameHost(old.Address);
        Current = new PathState(
            to,
            validated: old.IsValidated && to == old.Address,   // the client is where it was, and has asked another address of ours
            _random,
            sameHost ? old.Rtt : new RttEstimator(),
            sameHost ? old.Congestion : _newController(PathState.MinDatagramSize));
        Current.BeginValidation(now, probeTimeout);
        _fallback = old;
        _mustChallengeFallback = true;
        return true;
    }

    /// <summary>
    /// Takes a challenge for the old path, if that was proved. A peer that is still there answers with a packet that brings the connection back,
    /// whoever forwarded its packets from elsewhere (RFC 9000 §9.3.3).
    /// </summary>
    public bool TryTakeFallbackChallenge(out PathAddress to, out ulong data)
    {
        (to, data) = (default, 0);
        if (!_mustChallengeFallback || _fallback is not { IsValidated: true })
            return false;
        _mustChallengeFallback = false;
        (to, data) = (_fallback.Address, _random.NextUInt64());
        return true;
    }

    /// <summary>A PATH_RESPONSE arrived; true if the current path is validated by it.</summary>
    public bool OnPathResponse(ulong data)
    {
        if (!Current.OnPathResponse(data))
            return false;
        if (Current.IsValidating || _fallback is null)
            return true;
        _left = _fallback;
        _fallback = null;
        return true;
    }

    /// <summary>
    /// To be called at the current path's <see cref="PathState.NextTimeout"/>; true if the path fell back to the old
    /// one.
    /// </summary>
    public bool OnTimeout(TimeSpan now)
    {
        Current.OnTimeout(now);
        _mustChallengeFallback |= Current.HasChallenge;
        if (!Current.ValidationFailed || _fallback is null)
            return false;
        Current = _fallback;
        _fallback = null;
        return true;
    }

    private bool TryCount(TimeSpan now)
    {
        if (_changes == 0 || now - _secondStart >= TimeSpan.FromSeconds(1))
        {
            _secondStart = now;
            _changes = 0;
        }
        if (_changes == MaxChangesPerSecond)
            return false;
        _changes++;
        return true;
    }
}
