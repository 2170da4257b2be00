namespace Mosaik.Streams.Protocol.Broadcasting;

/// <summary>
/// A broadcast sender's topic filter for one listener. It lets the sender skip topics that the listener has not subscribed to
/// (docs/protocol/streams.md#topics).
/// </summary>
/// <remarks>
/// Each topic hashes to one bit of the listener's bitmap (at most 65,536 64-bit words), and this class keeps the sender's copy. A stale copy
/// would lose messages, so the sender filters only while it holds a lease from the listener. The lease is a promise: until it expires, the
/// listener's subscribe calls wait for the sender to acknowledge the new bitmap. Without a lease, the sender must send every message.
/// </remarks>
internal sealed class RouteCore
{
    /// <summary>The duration of a lease, measured from when it was requested.</summary>
    public static readonly TimeSpan LeaseDuration = TimeSpan.FromSeconds(2);

    private readonly Dictionary<ushort, ulong> _bitmapWords = [];
    private ulong _connectionEpoch; // identifies the listener's connection
    private ulong _bitmapVersion; // 0 until a whole bitmap has arrived
    private TimeSpan _leaseExpiresAt, _renewAt;
    private bool _isAckPending, _isLeaseRequestPending;

    /// <summary>Whether an acknowledgement or a lease request is waiting to be sent.</summary>
    public bool HasControlMessage => _isAckPending || _isLeaseRequestPending;

    /// <summary>Whether a message for these topics must be sent on the connection.</summary>
    public bool MustSend(ReadOnlySpan<Topic> topics, TimeSpan now) => now >= _leaseExpiresAt || IsLikelySubscribed(topics);

    /// <summary>
    /// Whether the last known subscriptions include any of the topics. Also true if the listener's subscriptions have not been received
    /// yet.
    /// </summary>
    public bool IsLikelySubscribed(ReadOnlySpan<Topic> topics)
    {
        foreach (var topic in topics)
        {
            if ((_bitmapWords.GetValueOrDefault(topic.WordIndex) & topic.BitMask) != 0)
                return true;
        }

        return _bitmapVersion == 0;
    }

    public void OnBitmapUpdate(ControlMessage update)
    {
        _connectionEpoch = update.Epoch;
        foreach (var (index, bits) in update.Words)
        {
            if (bits == 0)
                _bitmapWords.Remove(index);
            else
                _bitmapWords[index] = bits;
        }

        // An update's value is the bitmap's version, or 0 if more words follow.
        if (update.Value <= _bitmapVersion)
            return;
        _bitmapVersion = update.Value;
        _isAckPending = true;
    }

    public void OnLeaseGrant(ControlMessage grant, TimeSpan now)
    {
        // A grant's value echoes the time of the request, in ticks of this node's clock.
        if (grant.Epoch == _connectionEpoch && grant.Value <= (ulong)now.Ticks)
            _leaseExpiresAt = TimeSpan.FromTicks((long)grant.Value) + LeaseDuration;
    }

    /// <summary>
    /// Requests a new lease once half of the current lease has elapsed. Called periodically while the node publishes to topics.
    /// </summary>
    public void RenewLease(TimeSpan now)
    {
        if (_bitmapVersion == 0 || now < _renewAt)
            return;
        _isLeaseRequestPending = true;
        _renewAt = now + (LeaseDuration / 2);
    }

    /// <summary>Dequeues the next control message for the listener, or returns null.</summary>
    public ControlMessage? TakeControlMessage(TimeSpan now)
    {
        if (_isAckPending)
        {
            _isAckPending = false;
            return new ControlMessage(ControlKind.Acknowledge, _connectionEpoch, _bitmapVersion);
        }

        if (!_isLeaseRequestPending)
            return null;
        _isLeaseRequestPending = false;
        return new ControlMessage(ControlKind.LeaseRequest, _connectionEpoch, (ulong)now.Ticks);
    }
}
