using Microsoft.Extensions.Logging;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Storage.Driver;

/// <summary>Log messages about the directories of groups. Most have event ids 41xx.</summary>
internal static partial class StorageLog
{
    [LoggerMessage(4101, LogLevel.Information,
        "Group {Group:N}: restored from disk up to log position {Last} (commit index {Committed}, term {Term}).")]
    public static partial void Restored(ILogger logger, GroupId group, LogCursor last, LogIndex committed, Term term);

    [LoggerMessage(4102, LogLevel.Error,
        "Group {Group:N}: the directory '{Folder}' is corrupted ({Damage}). Its files were renamed to *.damaged. "
        + "This member waits to fetch the state from other members, and will not bootstrap an empty group unless you "
        + "delete the directory. Check the disk.", EventName = "PutAside")]
    public static partial void Quarantined(ILogger logger, GroupId group, string folder, string damage);

    [LoggerMessage(4250, LogLevel.Warning,
        "Group {Group:N}: the snapshot '{File}' in '{Folder}' is corrupt and was deleted. The state was rebuilt from older files, so no " +
        "data is lost. Check the disk.")]
    public static partial void SnapshotSkipped(ILogger logger, GroupId group, string file, string folder);

    [LoggerMessage(4251, LogLevel.Information,
        "Group {Group:N}: the file of index keys in '{Folder}' {Problem}, and was deleted. The indexes are rebuilt from the rows, so this start is slower.")]
    public static partial void IndexKeysSkipped(ILogger logger, GroupId group, string folder, string problem);

    [LoggerMessage(4252, LogLevel.Warning,
        "Group {Group:N}: could not update the file of index keys in '{Folder}'. No data is lost, but the next start may be slower. Check the disk.")]
    public static partial void IndexKeysNotSaved(ILogger logger, Exception error, GroupId group, string folder);

    [LoggerMessage(4103, LogLevel.Warning,
        "Group {Group:N}: could not save a snapshot in '{Folder}'. The log on disk keeps growing until a retry "
        + "succeeds.", EventName = "StateNotSaved")]
    public static partial void SnapshotNotSaved(ILogger logger, Exception error, GroupId group, string folder);

    [LoggerMessage(4104, LogLevel.Warning,
        "Group {Group:N} ({Label}) starts with an empty directory, and '{Folder}' belongs to another group with the same key or name. " +
        "That is expected after a new Signature, with AllowEmptyStart, and for a name that is used twice. Otherwise restore the earlier definition.", EventName = "BeginsBesideRelative")]
    public static partial void StartsEmptyWithRelatedGroup(ILogger logger, GroupId group, string label, string folder);

    [LoggerMessage(4105, LogLevel.Warning,
        "Group {Group:N}: a flush (fsync) in '{Folder}' has been pending for more than {Time}. Check the disk.", EventName = "Slow")]
    public static partial void FlushSlow(ILogger logger, GroupId group, string folder, TimeSpan time);

    [LoggerMessage(4206, LogLevel.Warning,
        "Group {Group:N}: the disk of '{Folder}' has not responded for {Time}, so the group is left without waiting for it. " +
        "The directory stays locked until the disk responds.", EventName = "Abandoned")]
    public static partial void HungDiskAbandoned(ILogger logger, GroupId group, string folder, TimeSpan time);

    [LoggerMessage(9400, LogLevel.Warning,
        "The redo log in '{Folder}' could not be written or emptied. No data is lost, but each group now flushes its own log, which is slower. "
        + "Check the disk.")]
    public static partial void RedoLogFailed(ILogger logger, Exception error, string folder);

    [LoggerMessage(9402, LogLevel.Error,
        "The redo log in '{Folder}' is missing or corrupted, so any group may lack its last writes. The groups with a quorum set their files "
        + "aside, join as new members, and copy their state from the other voters. Check the disk.")]
    public static partial void RedoLogLost(ILogger logger, string folder);

    [LoggerMessage(9471, LogLevel.Warning,
        "Group {Group:N}: {Count} committed entries were rolled back, and cannot all be merged. The state from before the rollback is in '{Folder}', "
        + "in the files that end in '{Suffix}'. To get it back, stop the node, copy the data directory, delete the group's other files in the "
        + "copy, and remove that suffix. Then run 'mosaik group export' on the copy, or start the application on it where it reaches no peer.")]
    public static partial void LostStateSetAside(ILogger logger, GroupId group, ulong count, string folder, string suffix);

    [LoggerMessage(9472, LogLevel.Warning,
        "Group {Group:N}: {Count} committed entries were rolled back, and cannot all be merged. No copy was kept, because '{Folder}' already has "
        + "{MaxCopies} copies from rollbacks that were at least as large. Recover their data, and delete the files named *.lost-*.")]
    public static partial void LostStateNotSetAside(ILogger logger, GroupId group, ulong count, string folder, int maxCopies);

    [LoggerMessage(EventId = 4109, Message = "This network stores its data in '{Folder}'. To delete the data, run 'mosaik reset' with the network's name.")]
    public static partial void StoresOnMachine(ILogger logger, LogLevel level, string folder);

    [LoggerMessage(4106, LogLevel.Warning,
        "Group {Group:N}: the directory '{Folder}' is a stale copy and could not be marked as such. Delete it "
        + "before you restart the node.", EventName = "NotMarked")]
    public static partial void StaleCopyNotMarked(ILogger logger, Exception error, GroupId group, string folder);
}
