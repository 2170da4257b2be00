namespace Mosaik.Groups.Protocol.Bonds;

/// <summary>
/// Decides when to tell the local Raft group that a large message is still being transferred. Such a message delays the heartbeats behind it,
/// so these progress reports show that the peer is alive (docs/protocol/groups.md#slow-links). A slow transfer produces a few reports per
/// heartbeat interval, and a fast transfer usually produces none.
/// </summary>
internal sealed class MessageProgress(ConsensusOptions options)
{
    private const int ReportsPerHeartbeat = 4;

    private TimeSpan? _reportedAt; // the last report, or else the first chunk; null between messages
    private TimeSpan? _completedAt; // when the previous message was received; always null on the sending side

    /// <summary>Records a chunk that is not the last, and returns whether to report progress.</summary>
    public bool OnChunk(TimeSpan now)
    {
        // After an idle period, report the first chunk immediately. The election timeout could expire before the second chunk arrives.
        var followsIdlePeriod = _reportedAt is null && now - _completedAt >= options.HeartbeatInterval;
        var isDue = now - (_reportedAt ??= now) >= options.HeartbeatInterval / ReportsPerHeartbeat || followsIdlePeriod;
        if (isDue)
            _reportedAt = now;
        return isDue;
    }

    /// <summary>Records that the message is complete. The receiving side passes the current time, and the sending side passes null.</summary>
    public void OnComplete(TimeSpan? receivedAt = null) => (_reportedAt, _completedAt) = (null, receivedAt);
}
