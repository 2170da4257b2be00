using System.Diagnostics;
using System.Diagnostics.Metrics;
using Mosaik.Diagnostics;
using Mosaik.Primitives;

namespace Mosaik.Caching.Driver;

/// <summary>The <c>mosaik.collections.cache.*</c> metrics of one cache.</summary>
internal sealed class CacheMetrics
{
    private readonly GuardedGauge _size, _bytes, _members;
    private readonly GuardedCounter _reads, _writes, _evicted, _invalidated, _unconfirmed;
    private readonly TagList _labels, _hit, _fetched, _miss;
    private long _evictions;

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
        _evicted = meter.CreateCounter<long>(
            "mosaik.collections.cache.evicted", null, "Values evicted to stay within the size limit.");
        _invalidated = meter.CreateCounter<long>(
            "mosaik.collections.cache.invalidated", null, "Values invalidated because this node missed writes.");
        _unconfirmed = meter.CreateCounter<long>(
            "mosaik.collections.cache.unconfirmed", null, "Awaited writes that completed without the acknowledgement of an unresponsive node.");
        (_hit, _fetched, _miss) = (Result("hit"), Result("fetched"), Result("miss"));
        GuardedCounter.Initialize(_labels, _writes, _evicted, _invalidated, _unconfirmed);
        _reads.Initialize(_labels, "result", "hit", "fetched", "miss");

        TagList Result(string result) => [.. _labels, new("result", result)];
    }

    public void Hit() => _reads.Add(1, _hit);

    /// <summary>Counts a read whose value came from another node or from another caller's value factory.</summary>
    public void Fetched() => _reads.Add(1, _fetched);

    public void Missed() => _reads.Add(1, _miss);

    public void Wrote() => _writes.Add(1, _labels);

    public void Unconfirmed(int writes) => _unconfirmed.Add(writes, _labels);

    /// <summary>Records the cache's statistics. Called once per timer tick, and not thread-safe.</summary>
    public void Record(int values, long bytes, int members, long evictions, int invalidated)
    {
        _size.Record(values, _labels);
        _bytes.Record(bytes, _labels);
        _members.Record(members, _labels);
        _evicted.Add(evictions - _evictions, _labels);
        _invalidated.Add(invalidated, _labels);
        _evictions = evictions;
    }
}
