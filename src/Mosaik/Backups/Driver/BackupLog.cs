using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Backups.Driver;

internal static partial class BackupLog
{
    [LoggerMessage(9200, LogLevel.Warning, "Group {Group:N}: the backup has a problem, and the node keeps retrying: {Reason}.", EventName = "BackupFailed")]
    public static partial void Failed(ILogger logger, Exception? error, GroupId group, string reason);

    [LoggerMessage(9201, LogLevel.Warning,
        "Group {Group:N}: this node stopped before it had uploaded the writes of the last {Lag}. The backup lacks them until another leader "
        + "uploads them, so do not delete the data directories.", EventName = "BackupIncomplete")]
    public static partial void Incomplete(ILogger logger, GroupId group, TimeSpan lag);

    [LoggerMessage(9251, LogLevel.Warning,
        "Group {Group:N}: the restore was repeated, because all data was lost again before the earlier attempt was committed. That attempt has "
        + "accepted no writes, unless it ran version 0.3 or earlier.",
        EventName = "BackupRestoreRepeated")]
    public static partial void RestoreRepeated(ILogger logger, GroupId group);

    [LoggerMessage(9252, LogLevel.Warning,
        "Group {Group:N}: the restored state may differ from the state of the requested time, because {Reason}. Check the data, or restore "
        + "a time outside that interval.", EventName = "BackupRestoredInDoubt")]
    public static partial void RestoredInDoubt(ILogger logger, GroupId group, string reason);

    [LoggerMessage(9202, LogLevel.Information,
        "Group {Group:N}: restored the backup up to {Time:O}. The group comes online when a quorum has the data.", EventName = "BackupRestored")]
    public static partial void Restored(ILogger logger, GroupId group, DateTimeOffset time);
}
