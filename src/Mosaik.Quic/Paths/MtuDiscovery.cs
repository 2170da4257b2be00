namespace Mosaik.Quic.Paths;

/// <summary>The path MTU search algorithm (RFC 8899, RFC 9000 §14.3).</summary>
/// <remarks>
/// <para>Every path supports 1200 bytes. The maximum size is probed first, because most paths support it. A size is considered too large
/// once <see cref="MaxProbes"/> probes are lost. A binary search then continues until the remaining range is below <see cref="Resolution"/>
/// bytes. The search restarts after <see cref="SearchInterval"/>, because routes change.</para> <para>A route's MTU can also shrink without
/// notice, so that all large datagrams are lost (a black hole). <see cref="OnBlackHole"/> then resets the size to 1200 bytes and delays the
/// next search by <see cref="BlackHoleCooldown"/>.</para> <para>Probes are sent only along with other traffic, so this class needs no
/// timer.</para>
/// </remarks>
internal sealed class MtuDiscovery
{
    /// <summary>The number of lost probes that mark a size as too large. A single loss may be due to congestion.</summary>
    public const int MaxProbes = 3;

    /// <summary>The search stops when it could gain fewer bytes than this.</summary>
    public const int Resolution = 20;

    /// <summary>The delay before a completed search restarts.</summary>
    public static readonly TimeSpan SearchInterval = TimeSpan.FromMinutes(10);

    /// <summary>The delay before searching again after a black hole.</summary>
    public static readonly TimeSpan BlackHoleCooldown = TimeSpan.FromMinutes(1);

    private readonly int _largest;
    private int _ceiling;
    private int _probe;
    private int _lostProbes;
    private TimeSpan _pausedUntil;

    /// <summary>Begins a search.</summary>
    /// <param name="current">A size that is known to work.</param>
    /// <param name="largest">The largest size to probe.</param>
    public MtuDiscovery(int current, int largest)
    {
        Current = current;
        _largest = Math.Max(current, largest);
        _ceiling = _largest;
    }

    /// <summary>The largest confirmed size.</summary>
    public int Current { get; private set; }

    /// <summary>Gets the next size to probe. Returns false while a probe is in flight or the search is paused or complete.</summary>
    public bool TryTakeProbe(TimeSpan now, out int size)
    {
        size = 0;
        if (_probe != 0 || Current >= _largest || now < _pausedUntil)
            return false;
        if (_ceiling - Current < Resolution && _ceiling < _largest)
        {
            // The search has converged. After the pause, it restarts at the maximum size.
            _ceiling = _largest;
            _pausedUntil = now + SearchInterval;
            return false;
        }
        _probe = _ceiling == _largest ? _largest : (Current + _ceiling + 1) / 2;
        size = _probe;
        return true;
    }

    /// <summary>Adopts the size of an acknowledged probe.</summary>
    public void OnAcknowledged(int size)
    {
        if (size != _probe)
            return; // stale: sent before a route change, or already declared lost
        (_probe, _lostProbes) = (0, 0);
        Current = size;
    }

    /// <summary>Counts a lost probe, and lowers the search's upper bound after <see cref="MaxProbes"/> losses.</summary>
    public void OnLost(int size)
    {
        if (size != _probe)
            return;
        _probe = 0;
        if (++_lostProbes < MaxProbes)
            return;
        _lostProbes = 0;
        _ceiling = size - 1;
    }

    /// <summary>Handles the OS rejecting a datagram as too large.</summary>
    public void OnRefused(TimeSpan now, int size)
    {
        if (size <= Current)
        {
            OnBlackHole(now);
            return;
        }
        (_probe, _lostProbes) = (0, 0);
        _ceiling = Math.Min(_ceiling, size - 1);
    }

    /// <summary>Falls back to the minimum size because large datagrams are being dropped.</summary>
    public void OnBlackHole(TimeSpan now)
    {
        if (Current == PathState.MinDatagramSize)
            return;
        Current = PathState.MinDatagramSize;
        (_probe, _lostProbes) = (0, 0);
        _ceiling = _largest;
        _pausedUntil = now + BlackHoleCooldown;
    }
}
