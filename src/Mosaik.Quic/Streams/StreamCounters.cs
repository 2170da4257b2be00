namespace Mosaik.Quic.Streams;

/// <summary>Counts locally opened streams of one type (bidirectional or unidirectional) against the peer's limit.</summary>
internal sealed class LocalStreamCounter
{
    private ulong? _reportedBlockedLimit;

    /// <summary>The number of streams opened, which is also the next stream's index.</summary>
    public ulong OpenedCount { get; private set; }

    /// <summary>The peer's cumulative stream limit.</summary>
    public ulong Limit { get; private set; }

    /// <summary>Whether <see cref="TryOpen"/> has failed since the limit was last raised.</summary>
    public bool HasBlockedOpen { get; private set; }

    public bool IsBlockedFramePending { get; set; }

    /// <summary>Allocates the next index. At the limit, returns false and queues STREAMS_BLOCKED once.</summary>
    public bool TryOpen(out ulong index)
    {
        index = OpenedCount;
        if (OpenedCount < Limit)
        {
            OpenedCount++;
            return true;
        }
        HasBlockedOpen = true;
        if (_reportedBlockedLimit != Limit)
        {
            _reportedBlockedLimit = Limit;
            IsBlockedFramePending = true;
        }
        return false;
    }

    /// <summary>Handles MAX_STREAMS. Returns true if a caller that failed to open a stream can now retry.</summary>
    public bool RaiseLimit(ulong limit)
    {
        if (limit <= Limit)
            return false;
        Limit = limit;
        IsBlockedFramePending = false;
        var wasBlocked = HasBlockedOpen;
        HasBlockedOpen = false;
        return wasBlocked;
    }
}

/// <summary>
/// Limits the number of concurrent streams of one type that the peer may open. A stream stops counting toward the limit when it is finished
/// and fully read. MAX_STREAMS is sent each time one eighth of the allowed streams have finished. If the peer has reached its limit, the
/// frame is sent as soon as any stream finishes, because the other streams may stay open indefinitely.
/// </summary>
internal sealed class RemoteStreamCounter(ulong maxConcurrent)
{
    private ulong _maxConcurrent = maxConcurrent;

    /// <summary>The number of streams that the peer has opened, explicitly or implicitly.</summary>
    public ulong OpenedCount { get; set; }

    /// <summary>The limit last announced.</summary>
    public ulong Limit { get; private set; } = maxConcurrent;

    /// <summary>The number of streams that are finished and consumed.</summary>
    public ulong FinishedCount { get; set; }

    /// <summary>Forces an update because the last MAX_STREAMS was lost or the peer sent STREAMS_BLOCKED.</summary>
    public bool IsUpdateForced { get; set; }

    /// <summary>The limit to send in the next MAX_STREAMS frame.</summary>
    public ulong NextLimit => Math.Min(FinishedCount + _maxConcurrent, Wire.FrameReader.MaxStreamCount);

    /// <summary>True when MAX_STREAMS is due.</summary>
    public bool IsUpdateDue => IsUpdateForced
        || NextLimit - Limit >= Math.Max(1, _maxConcurrent / StreamLimits.StreamUpdateFraction)
        || (OpenedCount == Limit && NextLimit > Limit);

    /// <summary>Raises the number of concurrent streams. Never lowers it.</summary>
    public void RaiseMaxConcurrent(ulong maxConcurrent) => _maxConcurrent = Math.Max(_maxConcurrent, maxConcurrent);

    /// <summary>Records that <see cref="NextLimit"/> was sent.</summary>
    public void OnLimitSent()
    {
        Limit = NextLimit;
        IsUpdateForced = false;
    }
}
