using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol;

/// <summary>
/// The wall-clock time according to a quorum of voters (docs/protocol/groups.md#agreed-time). It advances with this node's monotonic time,
/// and jumps only as far as the clocks of a quorum have jumped.
/// </summary>
/// <remarks>A clock is represented by its offset: its Unix time minus this node's monotonic time, in milliseconds.</remarks>
/// <param name="initial">The offset of this node's clock, which applies until a quorum has been sampled.</param>
internal sealed class QuorumClock(long initial)
{
    /// <summary>Clocks that differ by at most this many milliseconds agree.</summary>
    public const long ToleranceMs = 1000;

    private ClockSample[] _peers = [];
    private long _offset = initial;
    private int _quorum = int.MaxValue;
    private bool _isVoter, _hasMetQuorum;

    /// <summary>An offset that the clocks of a quorum do not exceed; null if too few have been sampled.</summary>
    public long? UpperBound { get; private set; }

    public static long OffsetOf(long wall, TimeSpan now) => wall - (now.Ticks / TimeSpan.TicksPerMillisecond);

    /// <summary>Replaces the samples.</summary>
    /// <param name="own">The offset of this node's clock.</param>
    /// <param name="isVoter">Whether this node's clock counts toward the quorum.</param>
    /// <param name="peers">The samples of the other voters.</param>
    /// <param name="voters">The number of voters from which the quorum size is computed, including voters that have not been sampled.</param>
    public void Update(long own, bool isVoter, ClockSample[] peers, int voters)
    {
        (_isVoter, _peers, _quorum) = (isVoter, peers, (voters / 2) + 1);
        Adjust(own);
    }

    /// <summary>
    /// Returns the quorum's offset. If the local offset <paramref name="own"/> is within the tolerance, returns the local offset instead,
    /// because it is more precise than the samples.
    /// </summary>
    public long Read(long own)
    {
        if (Math.Abs(own - _offset) > ToleranceMs)
            Adjust(own);
        return Math.Abs(own - _offset) <= ToleranceMs ? own : _offset;
    }

    private void Adjust(long own)
    {
        var clocks = _isVoter ? [.. _peers, new(own, own)] : _peers;
        UpperBound = null;
        if (clocks.Length < _quorum)
            return;
        var lower = clocks.Select(static clock => clock.Earliest).OrderDescending().ElementAt(_quorum - 1);
        var upper = clocks.Select(static clock => clock.Latest).Order().ElementAt(_quorum - 1);

        // The initial offset came from the local clock alone, so the first quorum of samples replaces it. If there are just enough samples
        // for a quorum and they disagree, choose the earliest time, so that no data expires prematurely.
        _offset = _hasMetQuorum ? Math.Clamp(_offset, lower, upper) : Math.Clamp(own, lower, LowestOfQuorum(clocks));
        _hasMetQuorum |= _peers.Length > 0;
        UpperBound = upper;
    }

    private long LowestOfQuorum(ClockSample[] clocks) => clocks.Select(static clock => clock.Latest).OrderDescending().ElementAt(_quorum - 1);
}

/// <summary>
/// The lower and upper bounds on a peer's clock offset. The bounds are one round-trip time apart, so a delayed response is never mistaken
/// for a clock jump.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ClockSample(long Earliest, long Latest)
{
    public bool Confirms(long offset) => offset - Earliest <= QuorumClock.ToleranceMs && Latest - offset <= QuorumClock.ToleranceMs;
}
