namespace Mosaik.Groups.Protocol.Bonds;

/// <summary>
/// When the parts of one message are worth telling of (docs/protocol/groups.md#slow-links): not those of a message that is through at
/// once, and then a few times per heartbeat.
/// </summary>
internal sealed class MessageProgress(ConsensusOptions options)
{
    private const int PerHeartbeat = 4;

    private TimeSpan? _toldAt;
    private TimeSpan? _completedAt;

    /// <summary>A part has moved, and more is to come. Whether to tell.</summary>
    public bool OnPart(TimeSpan now)
    {
        // After a silence, waiting for the second part could exceed the election timeout.
        var endsSilence = _toldAt is null && now - _completedAt >= options.HeartbeatInterval;
        var isDue = now - (_toldAt ??= now) >= options.HeartbeatInterval / PerHeartbeat || endsSilence;
        if (isDue)
            _toldAt = now;
        return isDue;
    }

    /// <summary>The message is complete. Only a receiver passes the time.</summary>
    public void OnWhole(TimeSpan? receivedAt = null) => (_toldAt, _completedAt) = (null, receivedAt);
}
