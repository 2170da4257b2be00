using System.Net;
using Mosaik.Quic.Paths;

namespace Mosaik.Quic.Connection.Multipath;

/// <summary>Where and when a connection looks for its peer: in rounds while no direct path works, and where the application says.</summary>
/// <remarks>
/// A client begins a round as soon as it lacks a direct path or an address is new, and again after pauses that double from
/// <see cref="FirstPause"/> to <see cref="LongestPause"/>. A server probes when it is asked to, and never begins.
/// </remarks>
internal sealed class PathSearch(AddressExchange addresses, PathProbes probes, Func<IPEndPoint, PathAddress> pathTo)
{
    /// <summary>Between a round and the next one, at first.</summary>
    public static readonly TimeSpan FirstPause = TimeSpan.FromSeconds(5);

    /// <summary>The same in the end.</summary>
    public static readonly TimeSpan LongestPause = TimeSpan.FromMinutes(1);

    /// <summary>Between two rounds, whatever the news.</summary>
    private static readonly TimeSpan ShortestPause = TimeSpan.FromMilliseconds(100);

    /// <summary>The first answer decides, and a way through the local network is better than one that turns round in the router.</summary>
    private static readonly TimeSpan HairpinDelay = TimeSpan.FromMilliseconds(100);

    private TimeSpan? _lastRound;
    private TimeSpan _pause;
    private bool _isLooking;
    private bool _isMoveOnlyReason;     // no round has asked at that address

    /// <summary>What the ends have told each other.</summary>
    public AddressExchange Addresses => addresses;

    /// <summary>The challenges.</summary>
    public PathProbes Probes => probes;

    /// <summary>Where the application wants the connection to go on; null if it has no wish.</summary>
    public PathAddress? MoveTo { get; private set; }

    /// <summary>When the next round is due; null if none is wanted.</summary>
    public TimeSpan? NextRound => _isLooking ? _lastRound + _pause : null;

    /// <summary>An address of either end is new: the next round comes at once.</summary>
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

    /// <summary>Asks at an address that the peer has named.</summary>
    public void Probe(TimeSpan now, IPEndPoint address) => probes.Ask(addresses.IsAtOurRouter(address) ? now + HairpinDelay : now, pathTo(address));

    /// <summary>The application wants the connection at this address.</summary>
    public void BeginMove(TimeSpan now, in PathAddress to)
    {
        MoveTo = to;
        _isMoveOnlyReason = !probes.IsAsking(to);
        probes.Ask(now, to);
    }

    /// <summary>It has no wish any more.</summary>
    public void EndMove()
    {
        if (MoveTo is { } to && _isMoveOnlyReason)
            probes.Stop(to);
        MoveTo = null;
    }
}
