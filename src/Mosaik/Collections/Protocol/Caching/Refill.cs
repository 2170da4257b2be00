namespace Mosaik.Collections.Protocol.Caching;

/// <summary>
/// Copies all values, page by page, from the member that has the most. It runs when a node starts and after it has invalidated values.
/// Without it, a rolling restart would lose the entries that are not read.
/// </summary>
internal sealed class Refill(CacheSettings settings, WriterSet writers, CacheTable table)
{
    /// <summary>Bounds the cost when the members' counts differ for other reasons, such as eviction.</summary>
    private const int MaxExtraCopies = 2;

    private bool _isWanted;
    private Writer? _source;
    private int _promisedValues, _extraCopies;
    private bool _hasSourceShrunk;
    private long _page;
    private long _askedAt;

    /// <summary>The request to send with the next message.</summary>
    public CacheRequest? Request { get; set; }

    public bool IsIdle => !_isWanted && _source is null;

    /// <summary>Schedules a copy, which starts after any copy in progress.</summary>
    public void Want() => (_isWanted, _extraCopies) = (true, 0);

    /// <summary>Starts a scheduled copy, or restarts a copy whose source has failed.</summary>
    public void Advance(long beat)
    {
        if (_source is { IsTransferring: true })
            _askedAt = beat;
        if (_source is not null && (!_source.IsMember || beat - _askedAt > settings.SilenceBeats))
            (_source, _isWanted) = (null, true);
        if (_source is not null || !(_isWanted || _hasSourceShrunk))
            return;

        // Nodes that miss the same writes invalidate their values at the same time, and may choose each other by outdated counts.
        var least = _isWanted ? 0 : table.ValidValues;
        (_isWanted, _hasSourceShrunk, _page) = (false, false, 0);
        _source = writers.All.Where(w => w.IsMember && w.Values > least).MaxBy(static w => w.Values);
        _promisedValues = _source?.Values ?? 0;
        Ask(beat);
    }

    /// <summary>Handles a received page. An untrusted page is treated as lost, so the copy restarts after the timeout.</summary>
    /// <returns>Whether to apply the page's records.</returns>
    public bool OnPage(Writer from, CachePage page, bool isVouchedFor, long beat)
    {
        if (from != _source || page.Number != _page || !isVouchedFor)
            return false;
        _page++;
        if (page.IsLast)
        {
            _hasSourceShrunk = from.Values < _promisedValues && _extraCopies++ < MaxExtraCopies;
            _source = null;
        }

        Ask(beat);
        return true;
    }

    private void Ask(long beat) => (_askedAt, Request) = (beat, _source is null ? null : new CacheRequest(_source.Id, IsForPage: true, _page));
}
