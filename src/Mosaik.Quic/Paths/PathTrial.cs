using Mosaik.Quic.Recovery;

namespace Mosaik.Quic.Paths;

/// <summary>
/// A client's attempt to reach its server at another address while the connection goes on where it is (RFC 9000 §8.2, §9.1).
/// </summary>
/// <remarks>
/// <para>
/// Algorithm: a PATH_CHALLENGE leaves at once and, as long as none is answered, again after one and three waiting times; the
/// answer to any of them proves the way in both directions. After seven the attempt has failed. The waiting time is the probe
/// timeout, but at least that of a path of which nothing is known: 999 ms.
/// </para>
/// <para>
/// An address that the client has not chosen, but only heard from, is sent at most three times what came from there until it has
/// answered (RFC 9000 §8). If that challenge was a small one, a full-size one follows.
/// </para>
/// </remarks>
internal sealed class PathTrial(PathAddress address, bool isChosen)
{
    /// <summary>Challenges of one attempt.</summary>
    public const int MaxChallenges = 3;

    private readonly (ulong Data, TimeSpan SentAt, int Size)[] _challenges = new (ulong, TimeSpan, int)[MaxChallenges];
    private long? _allowance = isChosen ? null : 0;     // null: without limit
    private int _count;
    private TimeSpan _wait;
    private TimeSpan _next;

    /// <summary>Where the server is looked for.</summary>
    public PathAddress Address => address;

    /// <summary>Whether the application has asked for it.</summary>
    public bool IsChosen { get; } = isChosen;

    /// <summary>Whether an answer may come from there.</summary>
    public bool HasAsked { get; private set; } = isChosen;

    /// <summary>When something is due; null before <see cref="Begin"/>.</summary>
    public TimeSpan? NextTimeout => _wait == TimeSpan.Zero ? null : _next;

    /// <summary>The first challenge may leave at that time.</summary>
    public void Begin(TimeSpan start, TimeSpan probeTimeout)
    {
        var unknown = RttEstimator.Initial * 3;
        _wait = probeTimeout > unknown ? probeTimeout : unknown;
        _next = start;
    }

    /// <summary>A datagram came from the address.</summary>
    public void OnDatagramReceived(int bytes) => _allowance += (long)PathState.AmplificationFactor * bytes;

    /// <summary>Takes the data of a PATH_CHALLENGE to write and the size of its datagram, if one is due.</summary>
    public bool TryTakeChallenge(TimeSpan now, RandomSource random, out ulong data, out int size)
    {
        (data, size) = (0, 0);
        if (!(now >= NextTimeout) || _count == MaxChallenges)
            return false;
        data = random.NextUInt64();
        size = (int)Math.Min(PathState.MinDatagramSize, _allowance ?? long.MaxValue);
        _allowance -= size;
        _challenges[_count++] = (data, now, size);
        HasAsked = true;
        _next = now + _wait;
        _wait *= 2;
        return true;
    }

    /// <summary>Whether none of the challenges was answered in time.</summary>
    public bool HasFailed(TimeSpan now) => _count == MaxChallenges && now >= _next;

    /// <summary>A PATH_RESPONSE arrived; true if it proves the path, and then how long the way there and back is.</summary>
    public bool TryAnswer(TimeSpan now, ulong data, out TimeSpan roundTrip)
    {
        for (var i = 0; i < _count; i++)
        {
            if (_challenges[i].Data != data)
                continue;
            roundTrip = now - _challenges[i].SentAt;
            if (_challenges[i].Size == PathState.MinDatagramSize)
                return true;
            (_allowance, _count) = (null, 0);
            Begin(now, roundTrip * 3);
            return false;
        }
        roundTrip = default;
        return false;
    }
}
