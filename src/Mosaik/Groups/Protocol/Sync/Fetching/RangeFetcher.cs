using System.Diagnostics;
using System.Diagnostics.CodeAnalysis;
using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Groups.Protocol.Sync.Fetching;

/// <summary>Tracks a parallel fetch of ranges from several members: gaps, requests in flight, timeouts and reordering.</summary>
/// <remarks>
/// A position is a log index or the position of an item in a snapshot. The caller chooses the sources and verifies the content.
/// </remarks>
internal sealed class RangeFetcher<TContent>(FetchLimits limits)
{
    private readonly SortedDictionary<PeerId, FetchSource> _sources = [];

    // Sorted and disjoint.
    private readonly List<RequestedRange<TContent>> _ranges = [];

    /// <summary>The first position that has not been consumed.</summary>
    public ulong NextPosition { get; private set; }

    /// <summary>The exclusive end, which may move during the fetch.</summary>
    public ulong End { get; set; }

    /// <summary>The number of ranges that are in flight, or have arrived out of order and are buffered.</summary>
    public int Count => _ranges.Count;

    public int InFlightCount => _ranges.Count(static r => !r.HasArrived);

    /// <summary>Restarts the fetch, and keeps the statistics of the sources.</summary>
    public void Restart(ulong next, ulong end)
    {
        _ranges.Clear();
        (NextPosition, End) = (next, end);
    }

    public FetchSource GetOrAddSource(PeerId peer)
    {
        if (!_sources.TryGetValue(peer, out var source))
            _sources.Add(peer, source = new FetchSource(limits));
        return source;
    }

    public int CountInFlight(PeerId peer) => _ranges.Count(r => r.Source == peer && !r.HasArrived);

    /// <summary>Finds the first range that has not been requested.</summary>
    public bool TryFindGap(out ulong start, out ulong end)
    {
        (start, end) = (NextPosition, End);
        foreach (var range in _ranges)
        {
            if (range.Start > start)
            {
                end = Math.Min(end, range.Start);
                break;
            }

            start = range.End;
        }

        return start < end;
    }

    public void AddRequest(PeerId source, ulong start, ulong end, TimeSpan now)
    {
        _ = GetOrAddSource(source);
        _ranges.Insert(_ranges.FindLastIndex(r => r.Start < start) + 1, new RequestedRange<TContent>(source, start, end, now));
        CheckInvariants();
    }

    /// <summary>Finds the request for a response. Returns null for a late or unsolicited response.</summary>
    public RequestedRange<TContent>? FindInFlight(PeerId source, Func<RequestedRange<TContent>, bool> isMatch) =>
        _ranges.Find(r => r.Source == source && !r.HasArrived && isMatch(r));

    /// <summary>Drops a request, so that its range is a gap again.</summary>
    public void Drop(RequestedRange<TContent> range) => _ranges.Remove(range);

    /// <summary>Drops the requests in flight to a member, and returns their number.</summary>
    public int DropInFlight(PeerId source) => _ranges.RemoveAll(r => r.Source == source && !r.HasArrived);

    public void DropTimedOut(PeerId source, TimeSpan now) =>
        _ranges.RemoveAll(r => r.Source == source && !r.HasArrived && GetDeadline(r) <= now);

    public void RemoveSource(PeerId source)
    {
        _sources.Remove(source);
        DropInFlight(source);
    }

    /// <summary>Takes the next range if it has arrived. The caller reports with <see cref="Advance"/> how much it has consumed.</summary>
    public bool TryDequeue([NotNullWhen(true)] out RequestedRange<TContent>? range)
    {
        range = _ranges is [{ HasArrived: true } first, ..] && first.Start == NextPosition ? first : null;
        if (range is not null)
            _ranges.Remove(range);
        return range is not null;
    }

    public void Advance(ulong next)
    {
        NextPosition = next;
        CheckInvariants();
    }

    /// <summary>The members with a request that has timed out, ordered by id.</summary>
    public PeerId[] GetTimedOutSources(TimeSpan now) =>
        [.. _sources.Keys.Where(s => _ranges.Exists(r => r.Source == s && !r.HasArrived && GetDeadline(r) <= now))];

    /// <summary>The earliest time at which a request times out or a backoff expires.</summary>
    public TimeSpan GetNextDeadline(TimeSpan now)
    {
        var next = TimeSpan.MaxValue;
        foreach (var source in _sources.Values)
        {
            if (source.BackoffUntil > now && source.BackoffUntil < next)
                next = source.BackoffUntil;
        }

        foreach (var range in _ranges)
        {
            if (!range.HasArrived)
                next = TimeMath.Min(next, GetDeadline(range));
        }

        return next;
    }

    /// <summary>
    /// Returns when a request times out. A member responds in order, so the timeout runs from the latest of three times: the request, the
    /// member's last response, and the end of its backoff.
    /// </summary>
    private TimeSpan GetDeadline(RequestedRange<TContent> range)
    {
        var source = GetOrAddSource(range.Source);
        var startedAt = TimeMath.Max(range.RequestedAt, source.RespondedAt);
        return TimeMath.Max(startedAt, source.BackoffUntil) + limits.Timeout;
    }

    [Conditional("CHECKED")]
    private void CheckInvariants()
    {
        Invariant.Holds(_ranges.Count == 0 || _ranges[0].Start >= NextPosition);
        for (var i = 1; i < _ranges.Count; i++)
            Invariant.Holds(_ranges[i - 1].End <= _ranges[i].Start);
    }
}
