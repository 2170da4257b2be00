using System.Diagnostics;
using System.Diagnostics.Metrics;
using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Caching.Driver;

/// <summary>The <c>mosaik.collections.cache.*</c> metrics of one cache.</summary>
internal sealed class CacheMetrics
{
    private readonly GuardedGauge _size, _bytes, _members;
    private readonly GuardedCounter _reads, _writes, _evictedValues, _invalidatedValues, _unconfirmedWrites;
    private readonly TagList _labels, _hitLabels, _fetchedLabels, _missLabels;
    private long _lastEvictionCount;

    public CacheMetrics(Meter meter, NetworkId network, string name)
    {
        _labels = new TagList { { "network", network.ToString("S", null) }, { "cache", name } };
        _size = meter.CreateGauge<long>(
            "mosaik.collections.cache.size", null, "Number of values that the cache holds on this node.");
        _bytes = meter.CreateGauge<long>(
            "mosaik.collections.cache.bytes", "By", "Memory used by the cache entries on this node.");
        _members = meter.CreateGauge<long>(
            "mosaik.collections.cache.members", null, "Number of other nodes that currently share the cache.");
        _reads = meter.CreateCounter<long>(
            "mosaik.collections.cache.reads", null, "Cache reads, by where the value was found.");
        _writes = meter.CreateCounter<long>(
            "mosaik.collections.cache.writes", null, "Cache writes and removals made by this node.");
        _evictedValues = meter.CreateCounter<long>(
            "mosaik.collections.cache.evicted", null, "Values evicted to stay within the size limit.");
        _invalidatedValues = meter.CreateCounter<long>(
            "mosaik.collections.cache.invalidated", null, "Values invalidated because this node missed writes.");
        _unconfirmedWrites = meter.CreateCounter<long>(
            "mosaik.collections.cache.unconfirmed", null, "Awaited writes that completed without the acknowledgement of an unresponsive node.");
        (_hitLabels, _fetchedLabels, _missLabels) = (CreateResultLabels("hit"), CreateResultLabels("fetched"), CreateResultLabels("miss"));
        GuardedCounter.Initialize(_labels, _writes, _evictedValues, _invalidatedValues, _unconfirmedWrites);
        _reads.Initialize(_labels, "result", "hit", "fetched", "miss");

        TagList CreateResultLabels(string result) => [.. _labels, new("result", result)];
    }

    public void RecordHit() => _reads.Add(1, _hitLabels);

    /// <summary>Counts a read whose value came from another node or from another caller's value factory.</summary>
    public void RecordFetch() => _reads.Add(1, _fetchedLabels);

    public void RecordMiss() => _reads.Add(1, _missLabels);

    public void RecordWrite() => _writes.Add(1, _labels);

    public void RecordUnconfirmed(int writeCount) => _unconfirmedWrites.Add(writeCount, _labels);

    /// <summary>Records the cache's statistics. Called once per timer tick, and not thread-safe.</summary>
    /// <remarks><paramref name="evictionCount"/> is a running total, whereas <paramref name="invalidatedCount"/> covers only this tick.</remarks>
    public void RecordStatistics(int valueCount, long bytes, int memberCount, long evictionCount, int invalidatedCount)
    {
        _size.Record(valueCount, _labels);
        _bytes.Record(bytes, _labels);
        _members.Record(memberCount, _labels);
        _evictedValues.Add(evictionCount - _lastEvictionCount, _labels);
        _invalidatedValues.Add(invalidatedCount, _labels);
        _lastEvictionCount = evictionCount;
    }
}
