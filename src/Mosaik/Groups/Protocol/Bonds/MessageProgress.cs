namespace Mosaik.Groups.Protocol.Bonds;

/// <summary>
/// Throttles the progress reports for a message that is transferred in chunks (docs/protocol/groups.md#slow-links). A fast transfer gets no
/// report, and a slow one gets a few per heartbeat interval.
/// </summary>
internal sealed class MessageProgress(ConsensusOptions options)
{
    private const int ReportsPerHeartbeat = 4;

    private TimeSpan? _reportedAt;
    private TimeSpan? _completedAt;

    /// <summary>Records a chunk that is not the last, and returns whether to report progress.</summary>
    public bool OnChunk(TimeSpan now)
    {
        // After an idle period, waiting for the second chunk could exceed the election timeout.
        var endsSilence = _reportedAt is null && now - _completedAt >= options.HeartbeatInterval;
        var isDue = now - (_reportedAt ??= now) >= options.HeartbeatInterval / ReportsPerHeartbeat || endsSilence;
        if (isDue)
            _reportedAt = now;
        return isDue;
    }

    /// <summary>Records that the message is complete. Only a receiver passes the time.</summary>
    public void OnComplete(TimeSpan? receivedAt = null) => (_reportedAt, _completedAt) = (null, receivedAt);
}
