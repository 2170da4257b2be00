using Mosaik.Quic.Congestion;
using Mosaik.Quic.Recovery;

namespace Mosaik.Quic.Paths;

/// <summary>One network path: its address, validation state, amplification limit, RTT and congestion state.</summary>
/// <remarks>
/// <para>Until the address is validated, at most three times the received bytes may be sent to it (RFC 9000 §8). A Handshake packet or a
/// token validates it (<see cref="OnPeerAddressValidated"/>), as does a response to a PATH_CHALLENGE. <see cref="BeginValidation"/> queues
/// a challenge, and each probe timeout (at least 999 ms) queues another with new data. Validation fails after three timeouts.</para>
/// <para>Call <see cref="OnDatagramReceived"/> for each accepted datagram. Check <see cref="SendAllowance"/> before sending, and call
/// <see cref="OnDatagramSent"/> afterwards. The packet writer calls <see cref="TryTakeChallenge"/> and pads the datagram to 1200
/// bytes.</para>
/// </remarks>
internal sealed class PathState
{
    /// <summary>The maximum ratio of sent to received bytes for an unvalidated address (RFC 9000 §8.1).</summary>
    public const int AmplificationFactor = 3;

    /// <summary>The number of recent challenges for which a response is accepted.</summary>
    public const int MaxOutstandingChallenges = 3;

    /// <summary>Every path carries datagrams of this size (RFC 9000 §14).</summary>
    public const int MinDatagramSize = CongestionController.SmallestDatagramSize;

    private readonly RandomSource _random;
    private readonly (ulong Data, bool IsFullSize)[] _challenges = new (ulong, bool)[MaxOutstandingChallenges];
    private int _challengeCount;
    private bool _challengePending;
    private TimeSpan _challengeInterval;
    private TimeSpan _validationEnds;
    private TimeSpan _nextChallenge;
    private long _received;
    private long _sent;

    /// <summary>
    /// A path with an address that is trusted (a client's view of the server) or still to be validated.
    /// </summary>
    public PathState(in PathAddress address, bool validated, RandomSource random, RttEstimator rtt, CongestionController congestion)
    {
        Address = address;
        IsValidated = validated;
        Rtt = rtt;
        Congestion = congestion;
        _random = random;
    }

    public PathAddress Address { get; }

    public RttEstimator Rtt { get; }

    public CongestionController Congestion { get; }

    public Pacer Pacer { get; } = new();

    public int MaxDatagramSize => Congestion.MaxDatagramSize;

    /// <summary>Whether the peer has proved that it receives at this address.</summary>
    public bool IsValidated { get; private set; }

    /// <summary>Whether validation by challenge is in progress.</summary>
    public bool IsValidating { get; private set; }

    /// <summary>Whether the last validation by challenge got no answer in time.</summary>
    public bool ValidationFailed { get; private set; }

    /// <summary>Bytes that may be sent; <see cref="long.MaxValue"/> when the address is validated.</summary>
    public long SendAllowance => IsValidated ? long.MaxValue : Math.Max(0, _received * AmplificationFactor - _sent);

    /// <summary>Whether the allowance is less than a full datagram, which suspends the probe timer (RFC 9002 §6.2.2.1).</summary>
    public bool IsAmplificationLimited => SendAllowance < MaxDatagramSize;

    /// <summary>Whether a PATH_CHALLENGE waits to be written.</summary>
    public bool HasChallenge => _challengePending;

    /// <summary>When <see cref="OnTimeout"/> must be called, or null.</summary>
    public TimeSpan? NextTimeout => IsValidating ? (_nextChallenge < _validationEnds ? _nextChallenge : _validationEnds) : null;

    /// <summary>Credits a whole datagram that contains at least one packet of this connection.</summary>
    public void OnDatagramReceived(int bytes) => _received += bytes;

    /// <summary>Charges a datagram against the allowance.</summary>
    public void OnDatagramSent(int bytes) => _sent += bytes;

    /// <summary>Marks the address as validated by a Handshake packet or a token.</summary>
    public void OnPeerAddressValidated()
    {
        IsValidated = true;
        EndValidation();
    }

    /// <summary>Starts validation by challenge, unless it is already in progress.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="probeTimeout">The connection's probe timeout.</param>
    public void BeginValidation(TimeSpan now, TimeSpan probeTimeout)
    {
        if (IsValidating)
            return;
        // At least the initial probe timeout: the new path may be slower than the old one (RFC 9000 §8.2.4).
        var initial = RttEstimator.Initial * 3;
        _challengeInterval = probeTimeout > initial ? probeTimeout : initial;
        _validationEnds = now + _challengeInterval * 3;
        _nextChallenge = now + _challengeInterval;
        _challengeCount = 0;
        _challengePending = true;
        ValidationFailed = false;
        IsValidating = true;
    }

    /// <summary>Takes the data of a PATH_CHALLENGE to write.</summary>
    /// <param name="isFullSize">
    /// Whether the datagram has <see cref="MinDatagramSize"/> bytes and so also validates the MTU. The amplification limit may prevent
    /// that.
    /// </param>
    /// <param name="data">The challenge data.</param>
    public bool TryTakeChallenge(bool isFullSize, out ulong data)
    {
        data = 0;
        if (!_challengePending)
            return false;
        _challengePending = false;
        data = _random.NextUInt64();
        _challenges[_challengeCount++ % MaxOutstandingChallenges] = (data, isFullSize);
        return true;
    }

    /// <summary>
    /// Handles a PATH_RESPONSE from any address (RFC 9000 §8.2.3). Returns true if it validates this path. A small challenge validates only
    /// the address, so a full-size challenge follows (§8.2.1).
    /// </summary>
    public bool OnPathResponse(ulong data)
    {
        var index = IsValidating ? IndexOfChallenge(data) : -1;
        if (index < 0)
            return false;
        IsValidated = true;
        if (_challenges[index].IsFullSize)
            EndValidation();
        else
            _challengePending = true;
        return true;
    }

    /// <summary>Queues another challenge, or fails the validation.</summary>
    public void OnTimeout(TimeSpan now)
    {
        if (!IsValidating)
            return;
        if (now >= _validationEnds)
        {
            EndValidation();
            ValidationFailed = true;
        }
        else if (now >= _nextChallenge)
        {
            _challengePending = true;
            _nextChallenge = now + _challengeInterval;
        }
    }

    private int IndexOfChallenge(ulong data)
    {
        var known = Math.Min(_challengeCount, MaxOutstandingChallenges);
        for (var i = 0; i < known; i++)
        {
            if (_challenges[i].Data == data)
                return i;
        }
        return -1;
    }

    private void EndValidation()
    {
        IsValidating = false;
        _challengePending = false;
        _challengeCount = 0;
    }
}
