using System.Net;
using Mosaik.Quic.Paths;

namespace Mosaik.Quic.Connection.Multipath;

/// <summary>Schedules path probes: hole-punching rounds while no direct path works, and probes for requested migrations.</summary>
/// <remarks>
/// A client starts a round as soon as it lacks a direct path or an address changes, and repeats at intervals that double from
/// <see cref="FirstPause"/> to <see cref="LongestPause"/>. A server probes only at the client's request.
/// </remarks>
internal sealed class PathSearch(AddressExchange addresses, PathProbes probes, Func<IPEndPoint, PathAddress> pathTo)
{
    public static readonly TimeSpan FirstPause = TimeSpan.FromSeconds(5);

    public static readonly TimeSpan LongestPause = TimeSpan.FromMinutes(1);

    /// <summary>The minimum time between rounds, even if addresses change.</summary>
    private static readonly TimeSpan ShortestPause = TimeSpan.FromMilliseconds(100);

    /// <summary>Delays probes that hairpin through the NAT. The first response wins, and a LAN path is preferable.</summary>
    private static readonly TimeSpan HairpinDelay = TimeSpan.FromMilliseconds(100);

    private TimeSpan? _lastRound;
    private TimeSpan _pause;
    private bool _isLooking;
    private bool _isMoveOnlyReason;     // no round has probed the migration target

    public AddressExchange Addresses => addresses;

    public PathProbes Probes => probes;

    /// <summary>The address that the application asked to migrate to, or null.</summary>
    public PathAddress? MoveTo { get; private set; }

    /// <summary>When the next round is due; null if none is needed.</summary>
    public TimeSpan? NextRound => _isLooking ? _lastRound + _pause : null;

    /// <summary>Schedules the next round as early as possible, for example after an address change.</summary>
    public void OnNews() => _pause = ShortestPause;

    /// <summary>On a client: begins a round if one is due.</summary>
    public void Look(TimeSpan now, bool lacksDirectPath)
    {
        if (lacksDirectPath && !_isLooking)
            OnNews();
        _isLooking = lacksDirectPath;
        if (!_isLooking || now < NextRound)
            return;
        _lastRound = now;
        _pause = _pause < FirstPause ? FirstPause : 2 * _pause < LongestPause ? 2 * _pause : LongestPause;
        addresses.BeginRound();
        foreach (var address in addresses.OfPeer)
        {
            _isMoveOnlyReason &= !address.Equals(MoveTo?.Remote);
            Probe(now, address);
        }
    }

    /// <summary>Probes an address that the peer has advertised.</summary>
    public void Probe(TimeSpan now, IPEndPoint address) => probes.Ask(addresses.IsAtOurRouter(address) ? now + HairpinDelay : now, pathTo(address));

    public void BeginMove(TimeSpan now, in PathAddress to)
    {
        MoveTo = to;
        _isMoveOnlyReason = !probes.IsAsking(to);
        probes.Ask(now, to);
    }

    public void EndMove()
    {
        if (MoveTo is { } to && _isMoveOnlyReason)
            probes.Stop(to);
        MoveTo = null;
    }
}
