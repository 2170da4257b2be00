using Mosaik.Quic.Congestion;
using Mosaik.Quic.Recovery;

namespace Mosaik.Quic.Paths;

/// <summary>One network path: its address, validation state, amplification limit, RTT and congestion state.</summary>
/// <remarks>
/// <para>Until the address is validated, the bytes sent to it are limited to three times the bytes received from it (RFC 9000 §8). The
/// address is validated by a Handshake packet or a token (<see cref="OnPeerAddressValidated"/>), or by a response to a PATH_CHALLENGE.
/// <see cref="BeginValidation"/> queues the first challenge. After each probe timeout (at least 999 ms), another challenge with new data is
/// queued. Validation fails after three timeouts.</para> <para>Call <see cref="OnDatagramReceived"/> for each accepted datagram. Check
/// <see cref="SendAllowance"/> before sending, and call <see cref="OnDatagramSent"/> afterwards. The packet writer calls
/// <see cref="TryTakeChallenge"/> and pads the datagram to 1200 bytes.</para>
/// </remarks>
internal sealed class PathState(
    in PathAddress address, bool isValidated, RandomSource random, RttEstimator rtt, CongestionController congestion)
{
    /// <summary>The maximum ratio of sent to received bytes for an unvalidated address (RFC 9000 §8.1).</summary>
    public const int AmplificationFactor = 3;

    /// <summary>The number of recent challenges for which a response is accepted.</summary>
    public const int MaxOutstandingChallenges = 3;

    /// <summary>The datagram size that every path must support (RFC 9000 §14).</summary>
    public const int MinDatagramSize = CongestionController.MinDatagramSize;

    private readonly (ulong Data, bool IsFullSize)[] _challenges = new (ulong, bool)[MaxOutstandingChallenges];
    private int _challengeCount;
    private TimeSpan _challengeInterval;
    private TimeSpan _validationDeadline;
    private TimeSpan _nextChallengeAt;
    private long _bytesReceived;
    private long _bytesSent;

    public PathAddress Address { get; } = address;

    public RttEstimator Rtt { get; } = rtt;

    public CongestionController Congestion { get; } = congestion;

    public Pacer Pacer { get; } = new();

    public int MaxDatagramSize => Congestion.MaxDatagramSize;

    /// <summary>Whether the peer has proved that it can receive packets at this address.</summary>
    public bool IsValidated { get; private set; } = isValidated;

    /// <summary>Whether validation by challenge is in progress.</summary>
    public bool IsValidating { get; private set; }

    /// <summary>Whether the last validation by challenge got no answer in time.</summary>
    public bool ValidationFailed { get; private set; }

    /// <summary>Bytes that may be sent; <see cref="long.MaxValue"/> when the address is validated.</summary>
    public long SendAllowance => IsValidated ? long.MaxValue : Math.Max(0, _bytesReceived * AmplificationFactor - _bytesSent);

    /// <summary>Whether the allowance is less than a full datagram, which suspends the probe timer (RFC 9002 §6.2.2.1).</summary>
    public bool IsAmplificationLimited => SendAllowance < MaxDatagramSize;

    public bool HasPendingChallenge { get; private set; }

    /// <summary>When <see cref="OnTimeout"/> must be called, or null.</summary>
    public TimeSpan? NextTimeout => IsValidating ? TimeSpan.FromTicks(Math.Min(_nextChallengeAt.Ticks, _validationDeadline.Ticks)) : null;

    /// <summary>Increases the send allowance for a received datagram that contains at least one packet of this connection.</summary>
    public void OnDatagramReceived(int bytes) => _bytesReceived += bytes;

    /// <summary>Charges a datagram against the allowance.</summary>
    public void OnDatagramSent(int bytes) => _bytesSent += bytes;

    /// <summary>Marks the address as validated by a Handshake packet or a token.</summary>
    public void OnPeerAddressValidated()
    {
        IsValidated = true;
        EndValidation();
    }

    /// <summary>Starts validation by challenge, unless it is already in progress.</summary>
    public void BeginValidation(TimeSpan now, TimeSpan probeTimeout)
    {
        if (IsValidating)
            return;
        // At least the initial probe timeout: the new path may be slower than the old one (RFC 9000 §8.2.4).
        var initialTimeout = RttEstimator.InitialRtt * 3;
        _challengeInterval = probeTimeout > initialTimeout ? probeTimeout : initialTimeout;
        _validationDeadline = now + _challengeInterval * 3;
        _nextChallengeAt = now + _challengeInterval;
        _challengeCount = 0;
        HasPendingChallenge = true;
        ValidationFailed = false;
        IsValidating = true;
    }

    /// <summary>Generates the data for the pending PATH_CHALLENGE. Returns false if no challenge is pending.</summary>
    /// <param name="isFullSize">
    /// Whether the datagram is padded to <see cref="MinDatagramSize"/> bytes, which also validates the path MTU. The amplification limit
    /// may force a smaller datagram.
    /// </param>
    /// <param name="data">The challenge data.</param>
    public bool TryTakeChallenge(bool isFullSize, out ulong data)
    {
        data = 0;
        if (!HasPendingChallenge)
            return false;
        HasPendingChallenge = false;
        data = random.NextUInt64();
        _challenges[_challengeCount++ % MaxOutstandingChallenges] = (data, isFullSize);
        return true;
    }

    /// <summary>
    /// Handles a PATH_RESPONSE from any address (RFC 9000 §8.2.3). Returns true if the response validates this path's address. If the
    /// challenge was sent in a small datagram, a full-size challenge is queued to validate the MTU (§8.2.1).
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
            HasPendingChallenge = true;
        return true;
    }

    /// <summary>Queues another challenge, or fails the validation.</summary>
    public void OnTimeout(TimeSpan now)
    {
        if (!IsValidating)
            return;
        if (now >= _validationDeadline)
        {
            EndValidation();
            ValidationFailed = true;
        }
        else if (now >= _nextChallengeAt)
        {
            HasPendingChallenge = true;
            _nextChallengeAt = now + _challengeInterval;
        }
    }

    private int IndexOfChallenge(ulong data)
    {
        var outstandingCount = Math.Min(_challengeCount, MaxOutstandingChallenges);
        for (var i = 0; i < outstandingCount; i++)
        {
            if (_challenges[i].Data == data)
                return i;
        }
        return -1;
    }

    private void EndValidation()
    {
        IsValidating = false;
        HasPendingChallenge = false;
        _challengeCount = 0;
    }
}
