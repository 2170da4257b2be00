using System.Diagnostics;
using Mosaik.Diagnostics;
using Mosaik.Groups.Driver;

namespace Mosaik.Groups.Persistence.Driver;

/// <summary>Records the <c>mosaik.groups.disk.*</c> metrics of one group.</summary>
internal sealed class StorageMetrics
{
    private readonly GuardedCounter _flushes;
    private readonly GuardedCounter _time;
    private readonly GuardedGauge _bytes;
    private readonly TagList _labels;
    private long _flushCount, _flushTicks, _lastBytes;

    public StorageMetrics(GroupContext context)
    {
        var meter = context.Node.Meter;
        _labels = context.Metrics.Labels;
        _flushes = meter.CreateCounter<long>(
            "mosaik.groups.disk.flushes", null, "Log batches written and flushed (fsync) to disk.");
        _time = meter.CreateCounter<long>(
            "mosaik.groups.disk.flush.time", "us", "Total time spent writing and flushing log batches.");
        _bytes = meter.CreateGauge<long>(
            "mosaik.groups.disk.bytes", "By", "Bytes that a restart must read: the latest snapshot and the "
            + "log after it.");
        GuardedCounter.Initialize(_labels, _flushes, _time);
    }

    /// <summary>The current metric values, for the node's status report. Safe to read from any thread.</summary>
    public DiskTotals Totals => new(Volatile.Read(ref _lastBytes), Volatile.Read(ref _flushCount), new TimeSpan(Volatile.Read(ref _flushTicks)));

    public void Flushed(TimeSpan time, long bytes)
    {
        Volatile.Write(ref _lastBytes, bytes);
        Volatile.Write(ref _flushTicks, _flushTicks + time.Ticks);
        Volatile.Write(ref _flushCount, _flushCount + 1);
        _flushes.Add(1, _labels);
        _time.Add((long)time.TotalMicroseconds, _labels);
        _bytes.Record(bytes, _labels);
    }
}
