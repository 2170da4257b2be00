using System.Buffers.Binary;

namespace Mosaik.Groups.Protocol.Bonds;

/// <summary>Samples the wall clock of one connected member. At most one request is in flight (docs/protocol/groups.md#agreed-time).</summary>
internal sealed class ClockProbe
{
    private const byte RequestTag = 4, ResponseTag = 5;

    public static readonly TimeSpan InSyncInterval = TimeSpan.FromSeconds(15), SkewedInterval = TimeSpan.FromSeconds(1);

    private TimeSpan? _sentAt;
    private bool _isInFlight;

    /// <summary>The encoded clock request, which is sent as the payload of a Pong message.</summary>
    public static ReadOnlySpan<byte> Request => [RequestTag];

    public ClockSample? Sample { get; private set; } // bounds on the peer's clock offset: it read its clock between request and response

    public static byte[] EncodeResponse(long unixTimeMs)
    {
        var response = new byte[1 + sizeof(long)];
        response[0] = ResponseTag;
        BinaryPrimitives.WriteInt64LittleEndian(response.AsSpan(1), unixTimeMs);
        return response;
    }

    /// <summary>
    /// Returns true if a request is due, and marks it as in flight. Requests are more frequent while the last sample disagrees with
    /// <paramref name="localOffsetMs"/>, the local clock's offset (Unix time minus monotonic time).
    /// </summary>
    public bool TryStartRequest(long localOffsetMs, TimeSpan now)
    {
        if (_isInFlight || now - _sentAt < (Sample?.AgreesWith(localOffsetMs) == true ? InSyncInterval : SkewedInterval))
            return false;
        (_sentAt, _isInFlight) = (now, true);
        return true;
    }

    /// <summary>
    /// Records the sample from a response. Returns false if the bytes are not a valid response, or if no request is in flight.
    /// </summary>
    public bool TryAcceptResponse(ReadOnlySpan<byte> response, TimeSpan now)
    {
        if (!_isInFlight || _sentAt is not { } sentAt || response is not [ResponseTag, .. var time] || !BinaryPrimitives.TryReadInt64LittleEndian(time, out var unixTimeMs))
            return false;
        unixTimeMs = Math.Clamp(unixTimeMs, 0, AgreedClock.MaxTimestamp);
        (Sample, _isInFlight) = (new(QuorumClock.ToOffset(unixTimeMs, now), QuorumClock.ToOffset(unixTimeMs, sentAt)), false);
        return true;
    }
}
