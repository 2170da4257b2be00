namespace Mosaik.Streams.Protocol.Broadcasting;

/// <summary>
/// A sender's copy of one listener's subscription bitmap, which has at most 65,536 words (docs/protocol/streams.md#topics). The sender may
/// omit a message only while it holds a lease on the copy.
/// </summary>
internal sealed class RouteCore
{
    /// <summary>How long a lease lasts, counted from its request.</summary>
    public static readonly TimeSpan LeaseTime = TimeSpan.FromSeconds(2);

    private readonly Dictionary<ushort, ulong> _words = [];
    private ulong _epoch, _version;
    private TimeSpan _leaseUntil, _renewAt;
    private bool _isAckPending, _isRequestPending;

    /// <summary>Whether <see cref="TakeMessage"/> has a message.</summary>
    public bool HasMessage => _isAckPending || _isRequestPending;

    /// <summary>Whether a message for these topics must be sent on the connection.</summary>
    public bool MustSend(ReadOnlySpan<Topic> topics, TimeSpan now) => now >= _leaseUntil || WasSubscribed(topics);

    /// <summary>Whether the last known subscriptions include one of the topics. True if they were never known.</summary>
    public bool WasSubscribed(ReadOnlySpan<Topic> topics)
    {
        foreach (var topic in topics)
        {
            if ((_words.GetValueOrDefault(topic.Word) & topic.Bit) != 0)
                return true;
        }

        return _version == 0;
    }

    public void OnUpdate(ControlMessage update)
    {
        _epoch = update.Epoch;
        foreach (var (index, bits) in update.Words)
        {
            if (bits == 0)
                _words.Remove(index);
            else
                _words[index] = bits;
        }

        if (update.Value > _version)
            (_version, _isAckPending) = (update.Value, true);
    }

    public void OnGrant(ControlMessage grant, TimeSpan now)
    {
        if (grant.Epoch == _epoch && grant.Value <= (ulong)now.Ticks)
            _leaseUntil = TimeSpan.FromTicks((long)grant.Value) + LeaseTime;
    }

    /// <summary>Requests a new lease once half of the previous one has elapsed. Called while the node publishes to topics.</summary>
    public void Renew(TimeSpan now)
    {
        if (_version > 0 && now >= _renewAt)
            (_isRequestPending, _renewAt) = (true, now + (LeaseTime / 2));
    }

    /// <summary>The next message for the subscriber, or null.</summary>
    public ControlMessage? TakeMessage(TimeSpan now)
    {
        if (_isAckPending)
        {
            _isAckPending = false;
            return new ControlMessage(ControlKind.Acknowledge, _epoch, _version);
        }

        if (!_isRequestPending)
            return null;
        _isRequestPending = false;
        return new ControlMessage(ControlKind.Request, _epoch, (ulong)now.Ticks);
    }
}
