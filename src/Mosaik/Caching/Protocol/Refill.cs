namespace Mosaik.Caching.Protocol;

/// <summary>
/// Copies all values, page by page, from the member that has the most. It runs when a node starts and after it has invalidated values.
/// Without it, a rolling restart would lose the entries that are not read.
/// </summary>
internal sealed class Refill(CacheSettings settings, WriterSet writers, CacheTable table)
{
    /// <summary>Bounds the cost when the members' counts differ for other reasons, such as eviction.</summary>
    private const int MaxExtraCopies = 2;

    private bool _isScheduled;
    private Writer? _source;
    private int _announcedValues, _extraCopies;
    private bool _hasSourceShrunk;
    private long _page;
    private long _askedAt;

    /// <summary>The request to send with the next message.</summary>
    public CacheRequest? Request { get; set; }

    public bool IsIdle => !_isScheduled && _source is null;

    /// <summary>Schedules a copy, which starts after any copy in progress.</summary>
    public void Schedule() => (_isScheduled, _extraCopies) = (true, 0);

    /// <summary>Starts a scheduled copy, or restarts a copy whose source has failed.</summary>
    public void Advance(long tick)
    {
        if (_source is { IsTransferring: true })
            _askedAt = tick;
        if (_source is not null && (!_source.IsMember || tick - _askedAt > settings.SilenceTicks))
            (_source, _isScheduled) = (null, true);
        if (_source is not null || !(_isScheduled || _hasSourceShrunk))
            return;

        // Nodes that miss the same writes invalidate their values at the same time, and may choose each other by outdated counts.
        var threshold = _isScheduled ? 0 : table.ValidValues;
        (_isScheduled, _hasSourceShrunk, _page) = (false, false, 0);
        _source = writers.All.Where(w => w.IsMember && w.ValueCount > threshold).MaxBy(static w => w.ValueCount);
        _announcedValues = _source?.ValueCount ?? 0;
        RequestPage(tick);
    }

    /// <summary>Handles a received page. An untrusted page is treated as lost, so the copy restarts after the timeout.</summary>
    /// <returns>Whether to apply the page's records.</returns>
    public bool OnPage(Writer from, CachePage page, bool isSenderUpToDate, long tick)
    {
        if (from != _source || page.Number != _page || !isSenderUpToDate)
            return false;
        _page++;
        if (page.IsLast)
        {
            _hasSourceShrunk = from.ValueCount < _announcedValues && _extraCopies++ < MaxExtraCopies;
            _source = null;
        }

        RequestPage(tick);
        return true;
    }

    private void RequestPage(long tick) => (_askedAt, Request) = (tick, _source is null ? null : new CacheRequest(_source.Id, IsForPage: true, _page));
}
