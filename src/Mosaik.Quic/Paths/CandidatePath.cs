using Mosaik.Quic.Recovery;

namespace Mosaik.Quic.Paths;

/// <summary>
/// Validates a candidate server address on a client. Data continues to use the current path in the meantime (RFC 9000 §8.2, §9.1).
/// </summary>
/// <remarks>
/// <para>Challenges are sent at times 0, T and 3T, and the attempt fails at 7T. T is the probe timeout, but at least 999 ms (three times
/// the RTT assumed for an unmeasured path). A response to any challenge validates both directions.</para> <para>If the address was learned
/// from a received packet instead of the application, the anti-amplification limit applies until the address responds (RFC 9000 §8). The
/// limit can force a challenge into a datagram of less than 1200 bytes. When such a challenge succeeds, a full-size challenge
/// follows.</para>
/// </remarks>
internal sealed class CandidatePath(PathAddress address, bool isRequested)
{
    public const int MaxChallenges = 3;

    private readonly (ulong Data, TimeSpan SentAt, int Size)[] _challenges = new (ulong, TimeSpan, int)[MaxChallenges];
    private long? _allowance = isRequested ? null : 0;     // amplification allowance; null = unlimited
    private int _challengeCount;
    private TimeSpan _interval;
    private TimeSpan _deadline;

    public PathAddress Address => address;

    /// <summary>Whether the application requested this address.</summary>
    public bool IsRequested { get; } = isRequested;

    /// <summary>Whether packets from the address are accepted, because the application requested it or a challenge was sent to it.</summary>
    public bool ExpectsResponse { get; private set; } = isRequested;

    /// <summary>When the next challenge is due or the attempt fails; null before <see cref="BeginValidation"/>.</summary>
    public TimeSpan? NextTimeout => _interval == TimeSpan.Zero ? null : _deadline;

    /// <summary>Schedules the first challenge for <paramref name="start"/>.</summary>
    public void BeginValidation(TimeSpan start, TimeSpan probeTimeout)
    {
        var initialTimeout = RttEstimator.InitialRtt * 3;
        _interval = probeTimeout > initialTimeout ? probeTimeout : initialTimeout;
        _deadline = start;
    }

    /// <summary>Increases the send allowance for a datagram received from the candidate address.</summary>
    public void OnDatagramReceived(int bytes) => _allowance += (long)PathState.AmplificationFactor * bytes;

    /// <summary>If a PATH_CHALLENGE is due, generates its data and returns the datagram size to use.</summary>
    public bool TryTakeChallenge(TimeSpan now, RandomSource random, out ulong data, out int size)
    {
        (data, size) = (0, 0);
        if (NextTimeout is not { } dueAt || now < dueAt || _challengeCount == MaxChallenges)
            return false;
        data = random.NextUInt64();
        size = (int)Math.Min(PathState.MinDatagramSize, _allowance ?? long.MaxValue);
        _allowance -= size;
        _challenges[_challengeCount++] = (data, now, size);
        ExpectsResponse = true;
        _deadline = now + _interval;
        _interval *= 2;
        return true;
    }

    /// <summary>Whether none of the challenges was answered in time.</summary>
    public bool HasFailed(TimeSpan now) => _challengeCount == MaxChallenges && now >= _deadline;

    /// <summary>Handles PATH_RESPONSE. Returns true and the measured RTT if it validates the path.</summary>
    public bool TryValidate(TimeSpan now, ulong data, out TimeSpan roundTrip)
    {
        for (var i = 0; i < _challengeCount; i++)
        {
            if (_challenges[i].Data != data)
                continue;
            roundTrip = now - _challenges[i].SentAt;
            if (_challenges[i].Size == PathState.MinDatagramSize)
                return true;
            // The address responded, which lifts the amplification limit. Start again with full-size challenges, to validate the MTU.
            _allowance = null;
            _challengeCount = 0;
            BeginValidation(now, roundTrip * 3);
            return false;
        }
        roundTrip = default;
        return false;
    }
}
