using System.Diagnostics;
using Mosaik.Diagnostics;

namespace Mosaik.Groups.Driver.Keeping;

/// <summary>The instruments <c>mosaik.groups.disk.*</c> of one group.</summary>
internal sealed class StorageMetrics
{
    private readonly GuardedCounter _flushes;
    private readonly GuardedCounter _time;
    private readonly GuardedGauge _bytes;
    private readonly TagList _labels;

    public StorageMetrics(GroupContext context)
    {
        var meter = context.Node.Meter;
        _labels = new TagList { { "network", context.NetworkId.ToString("S", null) }, { "group", context.GroupId.ToString("S", null) } };
        _flushes = meter.CreateCounter<long>("mosaik.groups.disk.flushes", null, "Batches that were written and flushed.");
        _time = meter.CreateCounter<long>("mosaik.groups.disk.flush.time", "us", "The time that they took.");
        _bytes = meter.CreateGauge<long>("mosaik.groups.disk.bytes", "By", "What a start has to read: the last state, and the batches behind it.");
        GuardedCounter.Begin(_labels, _flushes, _time);
    }

    public void Flushed(TimeSpan time, long bytes)
    {
        _flushes.Add(1, _labels);
        _time.Add((long)time.TotalMicroseconds, _labels);
        if (_bytes.Enabled)
            _bytes.Record(bytes, _labels);
    }
}
