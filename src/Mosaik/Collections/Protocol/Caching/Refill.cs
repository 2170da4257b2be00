namespace Mosaik.Collections.Protocol.Caching;

/// <summary>
/// Getting all values of the fullest member, page by page: when a node is new, and when it has had to forget. Without it entries that
/// nobody reads would be gone once each node has been restarted.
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

    /// <summary>What waits to be sent.</summary>
    public CacheRequest? Request { get; set; }

    public bool IsIdle => !_isWanted && _source is null;

    /// <summary>Asks for a copy; after the one that is under way, if there is one.</summary>
    public void Want() => (_isWanted, _extraCopies) = (true, 0);

    /// <summary>Begins a copy that is wanted, and again one whose source has failed.</summary>
    public void Advance(long beat)
    {
        if (_source is { IsTransferring: true })
            _askedAt = beat;
        if (_source is not null && (!_source.IsMember || beat - _askedAt > settings.SilenceBeats))
            (_source, _isWanted) = (null, true);
        if (_source is not null || !(_isWanted || _hasSourceShrunk))
            return;

        // Nodes that miss the same writes begin to doubt at the same time, and may choose each other by counts that are already stale.
        var least = _isWanted ? 0 : table.ValidValues;
        (_isWanted, _hasSourceShrunk, _page) = (false, false, 0);
        _source = writers.All.Where(w => w.IsMember && w.Values > least).MaxBy(static w => w.Values);
        _promisedValues = _source?.Values ?? 0;
        Ask(beat);
    }

    /// <summary>A page has come. One that cannot be trusted is as good as lost: the copy begins again when its time is up.</summary>
    /// <returns>Whether its records are to be taken.</returns>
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
