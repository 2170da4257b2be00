using System.Buffers.Binary;

namespace Mosaik.Groups.Protocol.Bonds;

/// <summary>
/// Samples the wall clock of one connected member, with at most one request in flight (docs/protocol/groups.md#agreed-time). A clock is
/// expressed as an offset: its Unix time minus this node's monotonic time.
/// </summary>
internal sealed class ClockProbe
{
    private const byte RequestTag = 4, ResponseTag = 5; // the first byte of a Pong's payload; BondMessage uses 1 to 3

    public static readonly TimeSpan InSyncInterval = TimeSpan.FromSeconds(15), SkewedInterval = TimeSpan.FromSeconds(1);

    private TimeSpan? _sentAt;
    private bool _isInFlight;

    /// <summary>The encoded clock request, which is sent as the payload of a Pong message.</summary>
    public static ReadOnlySpan<byte> Request => [RequestTag];

    public ClockSample? Sample { get; private set; }

    public static byte[] EncodeResponse(long unixTimeMs)
    {
        var response = new byte[1 + sizeof(long)];
        response[0] = ResponseTag;
        BinaryPrimitives.WriteInt64LittleEndian(response.AsSpan(1), unixTimeMs);
        return response;
    }

    /// <summary>
    /// Returns true if a request is due, and marks it as in flight. Requests are more frequent while the last sample disagrees with
    /// <paramref name="localOffsetMs"/>, the offset of this node's wall clock.
    /// </summary>
    public bool TryStartRequest(long localOffsetMs, TimeSpan now)
    {
        if (_isInFlight)
            return false;
        var interval = Sample is { } sample && sample.AgreesWith(localOffsetMs) ? InSyncInterval : SkewedInterval;
        if (_sentAt is { } sentAt && now - sentAt < interval)
            return false;
        _sentAt = now;
        _isInFlight = true;
        return true;
    }

    /// <summary>Records the sample from a response. Returns false if the response is invalid or no request is in flight.</summary>
    public bool TryAcceptResponse(ReadOnlySpan<byte> response, TimeSpan now)
    {
        if (!_isInFlight || _sentAt is not { } sentAt)
            return false;
        if (response is not [ResponseTag, .. var time] || !BinaryPrimitives.TryReadInt64LittleEndian(time, out var unixTimeMs))
            return false;
        unixTimeMs = Math.Clamp(unixTimeMs, 0, AgreedClock.MaxTimestamp);

        // The peer read its clock at some moment between sentAt and now, which bounds its offset.
        Sample = new ClockSample(MinOffset: QuorumClock.ToOffset(unixTimeMs, now), MaxOffset: QuorumClock.ToOffset(unixTimeMs, sentAt));
        _isInFlight = false;
        return true;
    }
}
