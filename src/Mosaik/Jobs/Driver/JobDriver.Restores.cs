using Microsoft.Extensions.Logging;
using Mosaik.Diagnostics;
using Mosaik.Jobs.Protocol;
using Mosaik.Jobs.Protocol.Outbox;

namespace Mosaik.Jobs.Driver;

// Adjusts a work queue that is restored from a backup, and reports the result.
internal sealed partial class JobDriver
{
    private volatile string? _restoreMismatch;

    /// <summary>Whether the queue was restored under another network name and is paused. Its schedules then enqueue nothing.</summary>
    public bool IsPausedCopy => Group.When.Status.Current.Core.History is { CopiedAt: > 0 }
        && Read(static replica => replica.IsPaused && replica.Groups.All(static group => group.Policy.IsPaused));

    /// <summary>Adds the batches that the backup lacks, pauses a copy, and returns the resulting feature level. Runs on the group's event loop.</summary>
    public int AdjustRestoredReplica(List<(OutboxReceipt Receipt, OutboxRow[] Rows)> missingBatches, bool isCopy)
    {
        var admission = new AdmissionSettings(Options.MaxBytes, (long)Options.DeduplicationWindow.TotalMilliseconds, [.. Options.ConsumerGroups]);
        if (isCopy)
            LogCopyPaused(Logger, Name, CommandAdvice.FormatArguments(Name));
        lock (SyncRoot)
        {
            foreach (var (receipt, rows) in missingBatches)
                _session.Replica.RestoreBatch(receipt, rows, admission);
            if (isCopy)
                _session.Replica.PauseCopy();
            return _session.Replica.FeatureLevel;
        }
    }

    /// <summary>Reports why the restored queue may lack jobs or have too many. Null withdraws the report of an earlier restore.</summary>
    public void ReportRestoreMismatch(string? reason)
    {
        _restoreMismatch = reason;
        if (reason is not null)
            LogRestoreMismatch(Logger, Name, reason);
    }

    [LoggerMessage(9170, LogLevel.Warning,
        "Work queue \"{Queue}\" was restored from the backup of another network, so it is paused. To run its jobs and schedules, use 'mosaik jobs resume {QueueArgument}'.")]
    private static partial void LogCopyPaused(ILogger logger, string queue, string queueArgument);

    [LoggerMessage(9171, LogLevel.Warning, "Work queue \"{Queue}\" was restored, but may lack jobs or have jobs of lost transactions: {Reason}.")]
    private static partial void LogRestoreMismatch(ILogger logger, string queue, string reason);

    private IEnumerable<Finding> GetRestoreFindings(string queue)
    {
        if (IsPausedCopy)
        {
            yield return new(
                "copy-paused", FindingLevel.Notice, $"The copy of {queue} is paused.", "The queue was restored from the backup of a network with another name.",
                "Its jobs and schedules do not run, and neither do the jobs from outboxes.",
                $"Remove unwanted jobs with 'mosaik jobs remove', and then run 'mosaik jobs resume {CommandAdvice.FormatArguments(Options.Secret is null ? Name : "QUEUE")}'.");
        }

        if (_restoreMismatch is not null)
        {
            yield return new(
                "restore-mismatch", FindingLevel.Degraded, $"The restore of {queue} is not exact.",
                "The queue and a table have returned to different times, or could not be compared. Log event 9171 has the details.",
                "The queue may lack jobs, or have jobs of lost transactions.",
                "Restore all groups to a time that 'mosaik backup list' shows for each of them. To accept the result instead, restart this node.");
        }
    }
}
