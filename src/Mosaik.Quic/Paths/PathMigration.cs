using Mosaik.Quic.Congestion;
using Mosaik.Quic.Recovery;

namespace Mosaik.Quic.Paths;

/// <summary>Switches the current path: a server follows its client's new address (RFC 9000 §9.3), and a client migrates actively.</summary>
/// <remarks>
/// <para>On a server, <see cref="TryFollowPeer"/> immediately switches to the source address of the newest non-probing packet and starts
/// validating that address. The anti-amplification limit applies until validation succeeds. The last validated path is kept as the
/// fallback, even if the address changes again. The server returns to the fallback if validation fails or a newer packet arrives on the
/// fallback path. If only the port changes, the RTT and congestion state are kept (RFC 9000 §9.4). Changes beyond
/// <see cref="MaxChangesPerSecond"/> are ignored.</para>
/// <para>A client migrates only to an address that <see cref="CandidatePath"/> has validated, so it needs no fallback. It starts with new RTT
/// and congestion state, unless it returns to its previous path within <see cref="StateRetention"/>.</para>
/// <para>After a path change, the caller passes the RTT estimator and congestion controller of <see cref="Current"/> to
/// <see cref="LossDetector.OnPathChanged"/>.</para>
/// </remarks>
internal sealed class PathMigration(PathState initialPath, RandomSource random, Func<int, CongestionController> createCongestionController)
{
    public const int MaxChangesPerSecond = 4;

    /// <summary>How long the previous path's RTT and congestion state remain reusable.</summary>
    public static readonly TimeSpan StateRetention = TimeSpan.FromMinutes(1);

    /// <summary>
    /// For this long after a client migrates, packets on the previous path are treated as delayed packets. After that, such packets
    /// indicate that the server has returned to the previous path.
    /// </summary>
    public static readonly TimeSpan LatePacketWindow = TimeSpan.FromSeconds(3);

    private PathState? _previousPath; // the path before the last completed migration, on which delayed packets are still accepted
    private TimeSpan _migratedAt;
    private bool _mustChallengeFallback;
    private RateWindow _changeLimiter = new(MaxChangesPerSecond, TimeSpan.FromSeconds(1));

    /// <summary>The path packets are sent on.</summary>
    public PathState Current { get; private set; } = initialPath;

    /// <summary>The validated path to return to, while the current one is being validated.</summary>
    public PathState? Fallback { get; private set; }

    /// <summary>
    /// Whether the address belongs to the fallback path or the previous path. Delayed packets can still arrive from such an address.
    /// </summary>
    public bool IsPreviousAddress(in PathAddress address) => address == Fallback?.Address || address == _previousPath?.Address;

    /// <summary>Whether a client has migrated within the last <see cref="LatePacketWindow"/>.</summary>
    public bool HasJustMigrated(TimeSpan now) => now - _migratedAt < LatePacketWindow;

    /// <summary>
    /// Migrates a client to a validated address. <paramref name="roundTrip"/> is the round-trip time measured during validation.
    /// </summary>
    public void MigrateTo(TimeSpan now, in PathAddress to, TimeSpan roundTrip)
    {
        var oldPath = Current;
        // Use roundTrip as the initial RTT estimate but not as an RTT sample, because the response may have been delayed (RFC 9002 §6.2.2).
        Current = _previousPath is not null && to.IsSamePath(_previousPath.Address) && now - _migratedAt < StateRetention
            ? _previousPath
            : new PathState(to, isValidated: true, random, new RttEstimator(roundTrip), createCongestionController(PathState.MinDatagramSize));
        _previousPath = oldPath;
        _migratedAt = now;
    }

    /// <summary>Follows the source address of the newest non-probing packet. Returns true if the path changed.</summary>
    public bool TryFollowPeer(TimeSpan now, in PathAddress to, TimeSpan probeTimeout)
    {
        if (to.IsSamePath(Current.Address) || !_changeLimiter.TryAcquire(now))
            return false;
        if (Fallback is not null && to.IsSamePath(Fallback.Address))
        {
            Current = Fallback;
            Fallback = null;
            return true;
        }

        // If the peer migrates again before validation completes, follow it but keep the original fallback.
        var oldPath = Fallback ?? Current;
        var sameHost = to.HasSameHost(oldPath.Address);

        // Unlike IsSamePath, == ignores our local address. If only that address has changed, the peer's address remains validated.
        var hasSamePeerAddress = to == oldPath.Address;
        Current = new PathState(
            to,
            isValidated: oldPath.IsValidated && hasSamePeerAddress,
            random,
            sameHost ? oldPath.Rtt : new RttEstimator(),
            sameHost ? oldPath.Congestion : createCongestionController(PathState.MinDatagramSize));
        Current.BeginValidation(now, probeTimeout);
        Fallback = oldPath;
        _mustChallengeFallback = true;
        return true;
    }

    /// <summary>
    /// Returns a pending PATH_CHALLENGE for the fallback path. If an attacker caused the migration by forwarding packets, the real peer's
    /// response moves the connection back (RFC 9000 §9.3.3).
    /// </summary>
    public bool TryTakeFallbackChallenge(out PathAddress to, out ulong data)
    {
        (to, data) = (default, 0);
        if (!_mustChallengeFallback || Fallback is not { IsValidated: true })
            return false;
        _mustChallengeFallback = false;
        (to, data) = (Fallback.Address, random.NextUInt64());
        return true;
    }

    /// <summary>Handles PATH_RESPONSE. Returns true if it validates the current path.</summary>
    public bool OnPathResponse(ulong data)
    {
        if (!Current.OnPathResponse(data))
            return false;
        if (Current.IsValidating || Fallback is null)
            return true;
        _previousPath = Fallback;
        Fallback = null;
        return true;
    }

    /// <summary>
    /// Handles the current path's <see cref="PathState.NextTimeout"/>. Returns true if validation failed and the fallback path was
    /// restored.
    /// </summary>
    public bool OnTimeout(TimeSpan now)
    {
        Current.OnTimeout(now);
        _mustChallengeFallback |= Current.HasPendingChallenge;
        if (!Current.ValidationFailed || Fallback is null)
            return false;
        Current = Fallback;
        Fallback = null;
        return true;
    }
}
