using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Readiness;

/// <summary>Measures by how much time one follower trails the entries that its leader has committed (docs/protocol/groups.md#replication-lag).</summary>
/// <remarks>
/// <para>The commit index in the leader's messages cannot reveal lag, because it is as old as the messages. The follower therefore sends a
/// <i>probe</i>, whose response queues behind them. Every message before the response left the leader before the probe arrived there.</para>
/// <para>A slow response alone is no lag: in an overloaded group, the leader waits for this follower too. So the follower <i>marks</i> the end of
/// its log. If a later entry is committed before the response arrives, a quorum had that entry when the probe was sent, and this follower still
/// lacked it at the time of the mark. The lag is thus known long before the response, and without comparing clocks.</para>
/// </remarks>
/// <param name="queryTimeout">The time after which a forwarded query fails. A follower with that much lag answers no current read.</param>
internal sealed class LagMeter(TimeSpan queryTimeout)
{
    // Few writes build no backlog, and a probe for each would add half to their cost.
    private const ulong MinEntriesPerProbe = 8;

    private static readonly TimeSpan ProbeInterval = TimeSpan.FromSeconds(1);

    // With a short query timeout, the round trip of a healthy follower would otherwise count as lag.
    private static readonly TimeSpan MinThreshold = TimeSpan.FromSeconds(1);

    private (TimeSpan SentAt, LogIndex Committed) _probe;
    private (TimeSpan At, LogIndex LogEnd) _mark;
    private TimeSpan _provenLag; // by the probe in flight
    private TimeSpan? _stalledSince;
    private bool _hasQueryFailed;

    public bool IsProbing { get; private set; }

    /// <summary>The result of the last probe, or more if the probe in flight or a stall has already proved more.</summary>
    public TimeSpan Lag { get; private set; }

    /// <summary>Since when the lag has been high enough to endanger current reads, or null if it is not.</summary>
    public TimeSpan? LaggingSince { get; private set; }

    /// <summary>Requests a probe, because a slow path also fails reads while nothing is written.</summary>
    public void OnQueryFailed() => _hasQueryFailed = true;

    /// <summary>Records that the follower has processed all messages up to the response.</summary>
    public void OnResponse(TimeSpan now, LogIndex committed, LogIndex logEnd)
    {
        // Without uncommitted entries, the leader was not waiting for this follower, so the whole delay counts.
        SetLag(now, committed == logEnd ? now - _probe.SentAt : _provenLag);
        IsProbing = false;
    }

    /// <summary>Records the follower's progress at the end of a step, and returns whether it must send a probe.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="committed">The last applied entry.</param>
    /// <param name="logEnd">The last received entry.</param>
    /// <param name="isStalled">Whether the leader's messages wait for the follower's disk.</param>
    /// <param name="backlogSince">Since when commits have waited for the state machine. A probe overtakes them.</param>
    public bool Advance(TimeSpan now, LogIndex committed, LogIndex logEnd, bool isStalled, TimeSpan? backlogSince = null)
    {
        _stalledSince = isStalled ? _stalledSince ?? now : null;
        if (IsProbing && committed > _mark.LogEnd)
            (_provenLag, _mark) = (_mark.At - _probe.SentAt, (now, logEnd));
        SetLag(now, TimeMath.Max(TimeMath.Max(Lag, _provenLag), now - TimeMath.Min(_stalledSince ?? now, backlogSince ?? now)));

        // A high result is checked again immediately, so that it does not outlast the last write.
        var isActive = _hasQueryFailed || committed.Value >= _probe.Committed.Value + MinEntriesPerProbe;
        var isDue = LaggingSince is not null || Lag >= ProbeInterval || (isActive && now >= _probe.SentAt + ProbeInterval);
        if (IsProbing || !isDue)
            return false;
        (IsProbing, _hasQueryFailed, _provenLag) = (true, false, TimeSpan.Zero);
        (_probe, _mark) = ((now, committed), (now, logEnd));
        return true;
    }

    // The threshold for recovery is lower, so that a lag near the limit does not flap.
    private void SetLag(TimeSpan now, TimeSpan lag)
    {
        Lag = lag;
        var thresholdTicks = Math.Max(queryTimeout.Ticks / 4 * 3, MinThreshold.Ticks);
        var limitTicks = LaggingSince is null ? thresholdTicks : thresholdTicks / 3 * 2;
        LaggingSince = lag.Ticks >= limitTicks ? LaggingSince ?? now : null;
    }
}
