namespace Mosaik.Caching.Protocol;

/// <summary>
/// Fills the local cache by copying all values, page by page, from the node that has the most values (the source). A copy runs at startup, and
/// after this node has invalidated its values because it missed writes. Without it, a rolling restart would lose every entry that is not read
/// during the restart.
/// </summary>
/// <remarks>
/// A <see cref="RemoteWriter"/> stands for the cache on another node, and is a member while messages flow both ways. Only valid values, which
/// no missed write can have changed, are counted and copied.
/// </remarks>
internal sealed class Refill(CacheSettings settings, RemoteWriterSet writers, CacheTable table)
{
    /// <summary>
    /// The maximum number of times that a copy is repeated because the source lost values during the copy. The limit is needed because
    /// value counts also drop for harmless reasons, such as eviction.
    /// </summary>
    private const int MaxExtraCopies = 2;

    private bool _isScheduled;
    private RemoteWriter? _source; // null if no copy is running
    private int _initialSourceValueCount, _extraCopyCount;
    private bool _hasSourceLostValues;
    private long _pageNumber;
    private long _lastRequestTick;

    /// <summary>The request to send with the next message.</summary>
    public CacheRequest? PendingRequest { get; set; }

    public bool IsIdle => !_isScheduled && _source is null;

    /// <summary>Schedules a copy, which starts after any copy in progress.</summary>
    public void Schedule() => (_isScheduled, _extraCopyCount) = (true, 0);

    /// <summary>Starts a scheduled copy, or restarts a copy whose source has failed.</summary>
    public void StartIfNeeded(long tick)
    {
        if (_source is { IsTransferring: true })
            _lastRequestTick = tick; // the source is sending large values, which may delay the page
        var hasSourceFailed = _source is not null && (!_source.IsMember || tick - _lastRequestTick > settings.SilenceTimeoutTicks);
        if (hasSourceFailed)
        {
            _source = null;
            _isScheduled = true;
        }

        var needsCopy = _isScheduled || _hasSourceLostValues;
        if (_source is not null || !needsCopy)
            return;

        // Nodes that miss the same writes invalidate their values at the same time. They may then choose each other as the source, based on
        // outdated value counts. So if the source lost values during the copy, copy again from a member that has more values than this node.
        var valueCountToExceed = _isScheduled ? 0 : table.ValidValueCount;
        _isScheduled = false;
        _hasSourceLostValues = false;
        _pageNumber = 0;
        _source = writers.All.Where(w => w.IsMember && w.ValidValueCount > valueCountToExceed).MaxBy(static w => w.ValidValueCount);
        _initialSourceValueCount = _source?.ValidValueCount ?? 0;
        RequestPage(tick);
    }

    /// <summary>
    /// Handles a received page. If the sender has missed writes, the page is ignored, and the copy restarts after the timeout.
    /// </summary>
    /// <returns>Whether to apply the page's records.</returns>
    public bool TryAcceptPage(RemoteWriter sender, CachePage page, bool isSenderUpToDate, long tick)
    {
        if (sender != _source || page.Number != _pageNumber || !isSenderUpToDate)
            return false;
        _pageNumber++;
        if (page.IsLast)
        {
            _hasSourceLostValues = sender.ValidValueCount < _initialSourceValueCount && _extraCopyCount++ < MaxExtraCopies;
            _source = null;
        }

        RequestPage(tick);
        return true;
    }

    private void RequestPage(long tick)
    {
        _lastRequestTick = tick;
        PendingRequest = _source is null ? null : new CacheRequest(_source.Id, IsForPage: true, _pageNumber);
    }
}
