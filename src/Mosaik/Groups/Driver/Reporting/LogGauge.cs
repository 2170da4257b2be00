using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Reporting;

/// <summary>Reports the size of an in-memory log, and warns when a log that is never compacted becomes large.</summary>
internal sealed class LogGauge(InMemoryLogStore log, bool isSizeAccepted, GroupMetrics metrics, ILogger logger, GroupId group)
{
    /// <summary>The log size in bytes that triggers the first warning. The threshold doubles after each warning.</summary>
    public const long InitialWarningBytes = 256L * 1024 * 1024;

    private long _nextWarningBytes = InitialWarningBytes;

    public void OnLogChanged()
    {
        var entryCount = log.Available.End.Value - log.Available.Start.Value;
        metrics.RecordLogSize(log.Size, entryCount);
        if (isSizeAccepted || log.Size < _nextWarningBytes)
            return;
        _nextWarningBytes = 2 * log.Size;
        GroupsLog.LogIsLarge(logger, group, log.Size / (1024 * 1024), entryCount);
    }
}
