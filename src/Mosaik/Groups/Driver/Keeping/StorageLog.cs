using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Keeping;

/// <summary>Log messages about the folders of groups; event ids 41xx.</summary>
internal static partial class StorageLog
{
    [LoggerMessage(4101, LogLevel.Information, "Group {Group:N}: read from the disk up to {Last}, committed {Committed}, term {Term}.")]
    public static partial void Restored(ILogger logger, GroupId group, LogCursor last, LogIndex committed, Term term);

    [LoggerMessage(4102, LogLevel.Error,
        "Group {Group:N}: '{Folder}' is damaged ({Damage}). Its files were renamed to *.damaged. This member gets everything from the " +
        "others, and waits for them: it never begins the group anew, unless the folder is deleted.")]
    public static partial void PutAside(ILogger logger, GroupId group, string folder, string damage);

    [LoggerMessage(4250, LogLevel.Warning,
        "Group {Group:N}: the snapshot '{File}' in '{Folder}' is corrupt and was deleted. The state was rebuilt from older files, so no " +
        "data is lost. Check the disk.")]
    public static partial void SnapshotSkipped(ILogger logger, GroupId group, string file, string folder);

    [LoggerMessage(4103, LogLevel.Warning,
        "Group {Group:N}: the state could not be saved in '{Folder}', so its log goes on growing there; it is tried again.")]
    public static partial void StateNotSaved(ILogger logger, Exception error, GroupId group, string folder);

    [LoggerMessage(4104, LogLevel.Warning,
        "Group {Group:N} ({Label}) starts with an empty directory, and '{Folder}' belongs to another group with the same key or name. " +
        "That is expected after a new Signature, with AllowEmptyStart, and for a name that is used twice. Otherwise restore the earlier definition.")]
    public static partial void BeginsBesideRelative(ILogger logger, GroupId group, string label, string folder);

    [LoggerMessage(4105, LogLevel.Warning, "Group {Group:N}: a flush in '{Folder}' takes more than {Time}.")]
    public static partial void Slow(ILogger logger, GroupId group, string folder, TimeSpan time);

    [LoggerMessage(4206, LogLevel.Warning,
        "Group {Group:N}: the disk of '{Folder}' has not responded for {Time}, so the group is left without waiting for it. " +
        "The directory stays locked until the disk responds.")]
    public static partial void Abandoned(ILogger logger, GroupId group, string folder, TimeSpan time);

    [LoggerMessage(4107, LogLevel.Warning,
        "Group {Group:N}: this node has nothing of it, and waits for a member that has. It does not begin the group empty, because MayFound " +
        "is false or its folder was damaged.")]
    public static partial void WaitsForData(ILogger logger, GroupId group);

    [LoggerMessage(4108, LogLevel.Warning,
        "Group {Group:N}: this node waits up to {Time} before it leads, for members that may have newer data on their disks: {Missing}")]
    public static partial void WaitsForCompany(ILogger logger, GroupId group, TimeSpan time, IEnumerable<string> missing);

    [LoggerMessage(4106, LogLevel.Warning, "Group {Group:N}: '{Folder}' could not be marked as an old copy. Delete it.")]
    public static partial void NotMarked(ILogger logger, Exception error, GroupId group, string folder);
}
