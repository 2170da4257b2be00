using System.Diagnostics;
using Mosaik.Diagnostics;
using Mosaik.Groups;
using Mosaik.Groups.Driver;

namespace Mosaik.Storage.Driver;

/// <summary>Records the <c>mosaik.groups.disk.*</c> metrics of one group.</summary>
internal sealed class StorageMetrics
{
    private readonly GuardedCounter _flushCounter;
    private readonly GuardedCounter _flushTimeCounter;
    private readonly GuardedGauge _storedBytesGauge;
    private readonly TagList _labels;
    private long _flushCount, _flushTicks, _storedBytes;

    public StorageMetrics(GroupContext context)
    {
        var meter = context.NodeContext.Meter;
        _labels = context.Metrics.Labels;
        _flushCounter = meter.CreateCounter<long>(
            "mosaik.groups.disk.flushes", null, "Log batches written and flushed (fsync) to disk.");
        _flushTimeCounter = meter.CreateCounter<long>(
            "mosaik.groups.disk.flush.time", "us", "Total time spent writing and flushing log batches.");
        _storedBytesGauge = meter.CreateGauge<long>(
            "mosaik.groups.disk.bytes", "By", "Bytes that a restart must read: the latest snapshot and the "
            + "log after it.");
        GuardedCounter.Initialize(_labels, _flushCounter, _flushTimeCounter);
    }

    /// <summary>The current metric values, for the node's status report. Safe to read from any thread.</summary>
    public DiskTotals Totals => new(Volatile.Read(ref _storedBytes), Volatile.Read(ref _flushCount), new TimeSpan(Volatile.Read(ref _flushTicks)));

    public void RecordFlush(TimeSpan duration, long storedBytes)
    {
        Volatile.Write(ref _storedBytes, storedBytes);
        Volatile.Write(ref _flushTicks, _flushTicks + duration.Ticks);
        Volatile.Write(ref _flushCount, _flushCount + 1);
        _flushCounter.Add(1, _labels);
        _flushTimeCounter.Add((long)duration.TotalMicroseconds, _labels);
        _storedBytesGauge.Record(storedBytes, _labels);
    }
}
