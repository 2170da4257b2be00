using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol;

/// <summary>What the consumers of a producer have missed, and when, beyond the end of a subscription. Not thread-safe.</summary>
internal sealed class LagBook
{
    private const int Capacity = 64;

    /// <summary>Misses with less time between them are one run.</summary>
    private static readonly TimeSpan Gap = TimeSpan.FromMinutes(1);

    private readonly Dictionary<PeerId, (long Missed, TimeSpan First, TimeSpan Last)> _lags = [];

    /// <summary>A consumer has missed datums.</summary>
    /// <returns>Whether that begins a run.</returns>
    public bool Add(PeerId consumer, long missed, TimeSpan now)
    {
        var isKnown = _lags.TryGetValue(consumer, out var lag);
        if (!isKnown && _lags.Count == Capacity)
            _lags.Remove(_lags.MinBy(static known => (known.Value.Last, known.Key)).Key);
        var begins = !isKnown || now - lag.Last >= Gap;
        _lags[consumer] = (lag.Missed + missed, begins ? now : lag.First, now);
        return begins;
    }

    /// <summary>Those that are subscribed, with what waits for each, and those that were sent away lately; in trouble first.</summary>
    public IReadOnlyList<ConsumerLag> Read(IEnumerable<(PeerId Peer, long Behind)> subscribed, TimeSpan now) =>
    [
        .. subscribed.Concat(_lags.Where(lag => now - lag.Value.Last < Gap).Select(static lag => (Peer: lag.Key, Behind: 0L)))
            .GroupBy(static one => one.Peer, static one => one.Behind)
            .Select(one => _lags.TryGetValue(one.Key, out var lag)
                ? new ConsumerLag(one.Key, one.Max(), lag.Missed, now - lag.First, now - lag.Last)
                : new ConsumerLag(one.Key, one.Max(), 0, default, default))
            .OrderByDescending(static lag => (lag.Missed > 0, lag.Behind)).ThenBy(static lag => lag.Peer),
    ];
}

/// <summary>A consumer as its producer sees it.</summary>
/// <param name="Peer">Its node.</param>
/// <param name="Behind">Datums that wait for it.</param>
/// <param name="Missed">Datums that it has missed so far.</param>
/// <param name="MissingFor">How long ago the first of the latest run of misses was.</param>
/// <param name="MissedAgo">How long ago the last one was.</param>
internal sealed record ConsumerLag(PeerId Peer, long Behind, long Missed, TimeSpan MissingFor, TimeSpan MissedAgo);
