using System.Diagnostics;
using Mosaik.Diagnostics;

namespace Mosaik.Groups.Driver.Keeping;

/// <summary>The instruments <c>mosaik.groups.disk.*</c> of one group.</summary>
internal sealed class StorageMetrics(GroupContext context)
{
    private readonly GuardedCounter _flushes =
        context.Node.Meter.CreateCounter<long>("mosaik.groups.disk.flushes", null, "Batches that were written and flushed.");

    private readonly GuardedCounter _time =
        context.Node.Meter.CreateCounter<long>("mosaik.groups.disk.flush.time", "us", "The time that they took.");

    private readonly GuardedGauge _bytes =
        context.Node.Meter.CreateGauge<long>("mosaik.groups.disk.bytes", "By", "What a start has to read: the last state, and the batches behind it.");

    private readonly TagList _labels = new()
    {
        { "network", context.NetworkId.ToString("S", null) },
        { "group", context.GroupId.ToString("S", null) },
    };

    public void Flushed(TimeSpan time, long bytes)
    {
        _flushes.Add(1, _labels);
        _time.Add((long)time.TotalMicroseconds, _labels);
        if (_bytes.Enabled)
            _bytes.Record(bytes, _labels);
    }
}
