using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Reporting;

/// <summary>Reports the size of an in-memory log, and warns when a log that is never compacted becomes large.</summary>
internal sealed class LogGauge(InMemoryLogStore log, bool isCompacted, GroupMetrics metrics, ILogger logger, GroupId group)
{
    /// <summary>The log size in bytes that triggers the first warning. The threshold doubles after each warning.</summary>
    public const long FirstWarning = 256L * 1024 * 1024;

    private long _nextWarning = FirstWarning;

    public void OnLogChanged()
    {
        var entries = log.Available.End.Value - log.Available.Start.Value;
        metrics.RecordLogSize(log.Size, entries);
        if (isCompacted || log.Size < _nextWarning)
            return;
        _nextWarning = 2 * log.Size;
        GroupsLog.LogIsLarge(logger, group, log.Size / (1024 * 1024), entries);
    }
}
