namespace Mosaik.Groups.Protocol.Bonds;

/// <summary>
/// Throttles the progress reports for a message that is transferred in chunks (docs/protocol/groups.md#slow-links). A fast transfer
/// produces no reports, and a slow transfer produces a few per heartbeat interval.
/// </summary>
internal sealed class MessageProgress(ConsensusOptions options)
{
    private const int ReportsPerHeartbeat = 4;

    private TimeSpan? _reportedAt;
    private TimeSpan? _completedAt;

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
