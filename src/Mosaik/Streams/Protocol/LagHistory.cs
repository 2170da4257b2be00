using Mosaik.Primitives;

namespace Mosaik.Streams.Protocol;

/// <summary>
/// Records how many messages each consumer of a producer has missed, and when. Records outlive their subscriptions. Not thread-safe.
/// </summary>
internal sealed class LagHistory
{
    private const int MaxConsumers = 64;

    /// <summary>Misses that are closer together than this belong to one episode.</summary>
    private static readonly TimeSpan EpisodeGap = TimeSpan.FromMinutes(1);

    private readonly Dictionary<PeerId, (long Missed, TimeSpan EpisodeStart, TimeSpan Last)> _missesByConsumer = [];

    /// <summary>Records that a consumer missed messages.</summary>
    /// <returns>True if this starts a new episode.</returns>
    public bool Add(PeerId consumer, long missedCount, TimeSpan now)
    {
        var isKnown = _missesByConsumer.TryGetValue(consumer, out var lag);
        if (!isKnown && _missesByConsumer.Count == MaxConsumers)
            _missesByConsumer.Remove(_missesByConsumer.MinBy(static entry => (entry.Value.Last, entry.Key)).Key);
        var isNewEpisode = !isKnown || now - lag.Last >= EpisodeGap;
        _missesByConsumer[consumer] = (lag.Missed + missedCount, isNewEpisode ? now : lag.EpisodeStart, now);
        return isNewEpisode;
    }

    /// <summary>Returns the lag of the subscribed consumers and of those recently disconnected for lagging, worst first.</summary>
    public IReadOnlyList<ConsumerLag> GetLags(IEnumerable<(PeerId Peer, long Behind)> subscribers, TimeSpan now) =>
    [
        .. subscribers.Concat(_missesByConsumer.Where(lag => now - lag.Value.Last < EpisodeGap).Select(static lag => (Peer: lag.Key, Behind: 0L)))
            .GroupBy(static consumer => consumer.Peer, static consumer => consumer.Behind)
            .Select(consumer => _missesByConsumer.TryGetValue(consumer.Key, out var lag)
                ? new ConsumerLag(consumer.Key, consumer.Max(), lag.Missed, now - lag.EpisodeStart, now - lag.Last)
                : new ConsumerLag(consumer.Key, consumer.Max(), 0, default, default))
            .OrderByDescending(static lag => (lag.MissedCount > 0, lag.BacklogCount)).ThenBy(static lag => lag.Peer),
    ];
}

/// <summary>A consumer's lag, as measured by its producer.</summary>
/// <param name="Peer">The consumer's node.</param>
/// <param name="BacklogCount">The number of messages in its backlog.</param>
/// <param name="MissedCount">The total number of messages that it has missed.</param>
/// <param name="TimeSinceEpisodeStart">The time since the latest episode of misses started.</param>
/// <param name="TimeSinceLastMiss">The time since the last miss.</param>
internal sealed record ConsumerLag(PeerId Peer, long BacklogCount, long MissedCount, TimeSpan TimeSinceEpisodeStart, TimeSpan TimeSinceLastMiss);
