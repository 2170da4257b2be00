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

    private readonly int _maxSize;
    private int _upperBound;
    private int _inFlightProbeSize; // 0 if no probe is in flight
    private int _lostProbeCount;
    private TimeSpan _pausedUntil;

    /// <summary>Begins a search.</summary>
    /// <param name="currentSize">A size that is known to work.</param>
    /// <param name="maxSize">The largest size to probe.</param>
    public MtuDiscovery(int currentSize, int maxSize)
    {
        CurrentSize = currentSize;
        _maxSize = Math.Max(currentSize, maxSize);
        _upperBound = _maxSize;
    }

    /// <summary>The largest confirmed size.</summary>
    public int CurrentSize { get; private set; }

    /// <summary>Gets the next size to probe. Returns false while a probe is in flight or the search is paused or complete.</summary>
    public bool TryTakeProbe(TimeSpan now, out int size)
    {
        size = 0;
        if (_inFlightProbeSize != 0 || CurrentSize >= _maxSize || now < _pausedUntil)
            return false;
        if (_upperBound - CurrentSize < Resolution && _upperBound < _maxSize)
        {
            // The search has converged. After the pause, it restarts at the maximum size.
            _upperBound = _maxSize;
            _pausedUntil = now + SearchInterval;
            return false;
        }
        _inFlightProbeSize = _upperBound == _maxSize ? _maxSize : (CurrentSize + _upperBound + 1) / 2;
        size = _inFlightProbeSize;
        return true;
    }

    /// <summary>Adopts the size of an acknowledged probe.</summary>
    public void OnAcknowledged(int size)
    {
        if (size != _inFlightProbeSize)
            return; // stale: sent before a route change, or already declared lost
        (_inFlightProbeSize, _lostProbeCount) = (0, 0);
        CurrentSize = size;
    }

    /// <summary>Counts a lost probe, and lowers the search's upper bound after <see cref="MaxProbes"/> losses.</summary>
    public void OnLost(int size)
    {
        if (size != _inFlightProbeSize)
            return;
        _inFlightProbeSize = 0;
        if (++_lostProbeCount < MaxProbes)
            return;
        _lostProbeCount = 0;
        _upperBound = size - 1;
    }

    /// <summary>Handles the OS rejecting a datagram as too large.</summary>
    public void OnDatagramTooLarge(TimeSpan now, int size)
    {
        if (size <= CurrentSize)
        {
            OnBlackHole(now);
            return;
        }
        (_inFlightProbeSize, _lostProbeCount) = (0, 0);
        _upperBound = Math.Min(_upperBound, size - 1);
    }

    /// <summary>Falls back to the minimum size because large datagrams are being dropped.</summary>
    public void OnBlackHole(TimeSpan now)
    {
        if (CurrentSize == PathState.MinDatagramSize)
            return;
        CurrentSize = PathState.MinDatagramSize;
        (_inFlightProbeSize, _lostProbeCount) = (0, 0);
        _upperBound = _maxSize;
        _pausedUntil = now + BlackHoleCooldown;
    }
}
