using System.Runtime.InteropServices;
using Mosaik.Primitives;

namespace Mosaik.Networking.Protocol;

/// <summary>
/// Rate-limits connection attempts with a token bucket: 50 per second, with a burst of 200. An unresponsive peer gets a burst of 15
/// attempts and then one every 4 s, so at most 30 per minute.
/// </summary>
/// <remarks>
/// The class performs no I/O: the caller passes the time and must lock. A successful attempt resets the peer's limit. So does an inbound
/// connection from the peer, but at most once a minute. An announcement does not, because a peer could otherwise announce a victim's
/// address and cause unlimited attempts to it.
/// </remarks>
internal sealed class DialBudget
{
    /// <summary>The sustained number of attempts per second.</summary>
    internal const double Rate = 50;

    /// <summary>The burst size across all peers.</summary>
    internal const double Burst = 200;

    /// <summary>The burst size for one peer.</summary>
    internal const int PerPeer = 15;

    private const int SweepAbove = 4096;

    /// <summary>The interval between attempts to an unresponsive peer once its burst is used up.</summary>
    internal static readonly TimeSpan PeerInterval = TimeSpan.FromSeconds(4);

    private static readonly TimeSpan SeenInterval = TimeSpan.FromMinutes(1);

    private readonly Dictionary<PeerId, Count> _counts = [];
    private double _tokens = Burst;
    private TimeSpan _refilledAt;

    /// <summary>Returns the time until the next attempt to a peer is allowed, or zero if it is allowed now.</summary>
    public TimeSpan PauseOf(PeerId peer, TimeSpan now)
    {
        var pause = RestOf(peer, now) - (PeerInterval * (PerPeer - 1));
        return pause > TimeSpan.Zero ? pause : TimeSpan.Zero;
    }

    /// <summary>Reserves an attempt. The peer's <see cref="PauseOf"/> must be zero.</summary>
    /// <returns>The time to wait before connecting.</returns>
    public TimeSpan Reserve(PeerId peer, TimeSpan now)
    {
        Refill(now);
        Take(peer, now);
        return _tokens >= 0 ? TimeSpan.Zero : TimeSpan.FromSeconds(-_tokens / Rate);
    }

    /// <summary>Tries to reserve an additional attempt in parallel with a pending one. Half of the burst is kept for other peers.</summary>
    public bool TryReserveAgain(PeerId peer, TimeSpan now)
    {
        Refill(now);
        if (PauseOf(peer, now) > TimeSpan.Zero || _tokens <= Burst / 2)
            return false;
        Take(peer, now);
        return true;
    }

    /// <summary>Resets all per-peer limits, because failures from the previous local address are no longer meaningful.</summary>
    public void OnAddressChanged() => _counts.Clear();

    /// <summary>Resets a peer's limit after a successful attempt.</summary>
    public void OnSuccess(PeerId peer) => _counts.Remove(peer);

    /// <summary>Resets a peer's limit after an inbound connection, at most once a minute.</summary>
    public void OnSeen(PeerId peer, TimeSpan now)
    {
        if (_counts.TryGetValue(peer, out var count) && now >= count.SeenAgainAt)
            _counts[peer] = new Count(now, now + SeenInterval);
    }

    private TimeSpan RestOf(PeerId peer, TimeSpan now) =>
        _counts.TryGetValue(peer, out var count) && count.RestedAt > now ? count.RestedAt - now : TimeSpan.Zero;

    private void Take(PeerId peer, TimeSpan now)
    {
        if (_counts.Count >= SweepAbove)
            Sweep(now);
        _counts[peer] = _counts.GetValueOrDefault(peer) with { RestedAt = now + RestOf(peer, now) + PeerInterval };
        _tokens--; // a negative balance borrows future tokens, in call order
    }

    private void Refill(TimeSpan now)
    {
        _tokens = Math.Min(Burst, _tokens + ((now - _refilledAt).TotalSeconds * Rate));
        _refilledAt = now;
    }

    private void Sweep(TimeSpan now)
    {
        foreach (var (peer, count) in _counts.ToArray())
        {
            if (count.RestedAt <= now && count.SeenAgainAt <= now)
                _counts.Remove(peer);
        }
    }

    /// <param name="RestedAt">The time at which the peer's burst is fully restored. Each attempt adds one interval.</param>
    /// <param name="SeenAgainAt">The earliest time at which <see cref="OnSeen"/> resets the limit again.</param>
    [StructLayout(LayoutKind.Auto)]
    private readonly record struct Count(TimeSpan RestedAt, TimeSpan SeenAgainAt);
}
