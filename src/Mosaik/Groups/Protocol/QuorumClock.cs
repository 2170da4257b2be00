using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol;

/// <summary>
/// The wall-clock time according to a quorum of voters (docs/protocol/groups.md#agreed-time). It advances with this node's monotonic time,
/// and jumps only as far as the clocks of a quorum have jumped. For example, if one of three voters sets its clock a day ahead, this time
/// does not move, so no data expires early.
/// </summary>
/// <remarks>
/// A clock is represented by its offset: its Unix time minus this node's monotonic time, in milliseconds. Because of network delay, a sample
/// of a peer's clock gives only a range for that offset.
/// </remarks>
/// <param name="initialOffset">The offset of this node's clock, which applies until a quorum has been sampled.</param>
internal sealed class QuorumClock(long initialOffset)
{
    /// <summary>Clocks that differ by at most this many milliseconds agree.</summary>
    public const long ToleranceMs = 1000;

    private ClockSample[] _peerSamples = [];
    private long _offset = initialOffset;
    private int _quorumSize = int.MaxValue;
    private bool _isVoter, _hasSampledQuorum;

    /// <summary>The lowest offset that the clocks of a quorum are known not to exceed; null if too few clocks have been sampled.</summary>
    public long? UpperBound { get; private set; }

    public static long ToOffset(long wallTime, TimeSpan now) => wallTime - (now.Ticks / TimeSpan.TicksPerMillisecond);

    /// <summary>Replaces the samples.</summary>
    /// <param name="localOffset">The offset of this node's clock.</param>
    /// <param name="isVoter">Whether this node's clock counts toward the quorum.</param>
    /// <param name="peerSamples">The samples of the other voters.</param>
    /// <param name="voterCount">The number of voters from which the quorum size is computed, including voters that have not been sampled.</param>
    public void Update(long localOffset, bool isVoter, ClockSample[] peerSamples, int voterCount)
    {
        _isVoter = isVoter;
        _peerSamples = peerSamples;
        _quorumSize = (voterCount / 2) + 1;
        Adjust(localOffset);
    }

    /// <summary>
    /// Returns the quorum's offset. If the local offset <paramref name="localOffset"/> is within the tolerance, returns the local offset instead,
    /// because it is more precise than the samples.
    /// </summary>
    public long GetOffset(long localOffset)
    {
        if (Math.Abs(localOffset - _offset) > ToleranceMs)
            Adjust(localOffset);
        return Math.Abs(localOffset - _offset) <= ToleranceMs ? localOffset : _offset;
    }

    private void Adjust(long localOffset)
    {
        var clocks = _isVoter ? [.. _peerSamples, new(localOffset, localOffset)] : _peerSamples;
        UpperBound = null;
        if (clocks.Length < _quorumSize)
            return;

        // A quorum of clocks is certainly at or above the lower bound, and a quorum is certainly at or below the upper bound. With a quorum
        // of 2, the exact offsets 10, 20 and 900 give 20 for both bounds, whereas 10 and 900 alone give the bounds 10 and 900.
        var quorumLowerBound = clocks.Select(static clock => clock.MinOffset).OrderDescending().ElementAt(_quorumSize - 1);
        var quorumUpperBound = clocks.Select(static clock => clock.MaxOffset).Order().ElementAt(_quorumSize - 1);

        // Move the offset only as far as needed to lie within the bounds. The first time, the starting point is the local clock, which may
        // be fast and would expire data early. It is therefore capped at a time that a quorum may have reached: 10 for the clocks 10 and 900.
        _offset = _hasSampledQuorum
            ? Math.Clamp(_offset, quorumLowerBound, quorumUpperBound)
            : Math.Clamp(localOffset, quorumLowerBound, GetHighestOffsetReachedByQuorum(clocks));
        _hasSampledQuorum |= _peerSamples.Length > 0;
        UpperBound = quorumUpperBound;
    }

    private long GetHighestOffsetReachedByQuorum(ClockSample[] clocks) =>
        clocks.Select(static clock => clock.MaxOffset).OrderDescending().ElementAt(_quorumSize - 1);
}

/// <summary>
/// The lower and upper bounds on a peer's clock offset. The bounds are one round-trip time apart, so a delayed response is never mistaken
/// for a clock jump.
/// </summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct ClockSample(long MinOffset, long MaxOffset)
{
    public bool AgreesWith(long offset) => offset - MinOffset <= QuorumClock.ToleranceMs && MaxOffset - offset <= QuorumClock.ToleranceMs;
}
