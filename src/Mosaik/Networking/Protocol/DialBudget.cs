using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Networking.Protocol;

/// <summary>
/// Rate-limits connection attempts with a token bucket: 50 per second, with a burst of 200. An unresponsive peer gets a burst of 15
/// attempts and then one every 4 s, so at most 30 per minute.
/// </summary>
/// <remarks>
/// The class performs no I/O: the caller passes the current time and must hold a lock. A peer's limit is reset by a successful attempt and,
/// at most once a minute, by an inbound connection from the peer. Announcing a new address does not reset the limit, because a peer could
/// otherwise announce a victim's address and make this node flood the victim.
/// </remarks>
internal sealed class DialBudget
{
    internal const double AttemptsPerSecond = 50;

    internal const double GlobalBurstSize = 200;

    internal const int PeerBurstSize = 15;

    private const int SweepThreshold = 4096;

    /// <summary>The interval between attempts to an unresponsive peer once its burst is used up.</summary>
    internal static readonly TimeSpan PeerInterval = TimeSpan.FromSeconds(4);

    private static readonly TimeSpan MinResetInterval = TimeSpan.FromMinutes(1);

    private readonly Dictionary<PeerId, PeerLimit> _peerLimits = [];
    private double _tokens = GlobalBurstSize;
    private TimeSpan _refilledAt;

    /// <summary>Returns the time until the next attempt to a peer is allowed, or zero if it is allowed now.</summary>
    /// <remarks>Each attempt adds one interval to the time until the burst is restored. That time must stay within one full burst.</remarks>
    public TimeSpan GetPeerDelay(PeerId peer, TimeSpan now) =>
        TimeMath.Max(TimeSpan.Zero, GetTimeUntilRestored(peer, now) - (PeerInterval * (PeerBurstSize - 1)));

    /// <summary>Reserves an attempt. The peer's <see cref="GetPeerDelay"/> must be zero.</summary>
    /// <returns>The time to wait before connecting.</returns>
    public TimeSpan Reserve(PeerId peer, TimeSpan now)
    {
        Refill(now);
        Consume(peer, now);
        return _tokens >= 0 ? TimeSpan.Zero : TimeSpan.FromSeconds(-_tokens / AttemptsPerSecond);
    }

    /// <summary>
    /// Tries to reserve an additional attempt in parallel with a pending attempt. Additional attempts may use only half of the global
    /// burst, so that the rest remains available for other peers.
    /// </summary>
    public bool TryReserveAdditional(PeerId peer, TimeSpan now)
    {
        Refill(now);
        if (GetPeerDelay(peer, now) > TimeSpan.Zero || _tokens <= GlobalBurstSize / 2)
            return false;
        Consume(peer, now);
        return true;
    }

    /// <summary>Exempts an earlier attempt from the limit across all peers.</summary>
    public void Refund() => _tokens = Math.Min(GlobalBurstSize, _tokens + 1);

    /// <summary>Resets all per-peer limits, because failures from the previous local address are no longer meaningful.</summary>
    public void OnLocalAddressChanged() => _peerLimits.Clear();

    /// <summary>Resets a peer's limit after a successful attempt.</summary>
    public void OnSuccess(PeerId peer) => _peerLimits.Remove(peer);

    /// <summary>Resets a peer's limit after an inbound connection, at most once a minute.</summary>
    public void OnInboundConnection(PeerId peer, TimeSpan now)
    {
        if (_peerLimits.TryGetValue(peer, out var limit) && now >= limit.NextResetAt)
            _peerLimits[peer] = new PeerLimit(now, now + MinResetInterval);
    }

    private TimeSpan GetTimeUntilRestored(PeerId peer, TimeSpan now) =>
        _peerLimits.TryGetValue(peer, out var limit) && limit.RestoredAt > now ? limit.RestoredAt - now : TimeSpan.Zero;

    private void Consume(PeerId peer, TimeSpan now)
    {
        if (_peerLimits.Count >= SweepThreshold)
            Sweep(now);
        _peerLimits[peer] = _peerLimits.GetValueOrDefault(peer) with { RestoredAt = now + GetTimeUntilRestored(peer, now) + PeerInterval };
        _tokens--; // a negative balance borrows future tokens, in call order
    }

    private void Refill(TimeSpan now)
    {
        _tokens = Math.Min(GlobalBurstSize, _tokens + ((now - _refilledAt).TotalSeconds * AttemptsPerSecond));
        _refilledAt = now;
    }

    private void Sweep(TimeSpan now)
    {
        foreach (var (peer, limit) in _peerLimits.ToArray())
        {
            if (limit.RestoredAt <= now && limit.NextResetAt <= now)
                _peerLimits.Remove(peer);
        }
    }

    /// <param name="RestoredAt">The time at which the peer's burst is fully restored. Each attempt adds one interval.</param>
    /// <param name="NextResetAt">The earliest time at which <see cref="OnInboundConnection"/> resets the limit again.</param>
    [StructLayout(LayoutKind.Auto)]
    private readonly record struct PeerLimit(TimeSpan RestoredAt, TimeSpan NextResetAt);
}
