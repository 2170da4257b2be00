using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>
/// Log messages about group histories (event ids 4300 to 4319). A history is one Raft log of a group; each bootstrap, restore or recovery
/// starts a new history.
/// </summary>
internal static partial class HistoriesLog
{
    [LoggerMessage(4300, LogLevel.Error,
        "Group {Group:N} has two histories with writes: {History:S} on this node, and {Rival:S} on {Peer:N}. They exchange no data. "
        + "Run 'mosaik cluster resolve' to choose one.")]
    public static partial void Conflict(ILogger logger, GroupId group, UniqueId history, UniqueId rival, PeerId peer);

    [LoggerMessage(4301, LogLevel.Error, "Group {Group:N} is fenced on this node and accepts no calls: {Reason}.")]
    public static partial void Fenced(ILogger logger, GroupId group, string reason);

    [LoggerMessage(4302, LogLevel.Warning,
        "Group {Group:N}: the history on {Peer:N} has replaced history {History:S}, so this node discards its state and copies the group again. "
        + "Writes that only the replaced history has are not merged.")]
    public static partial void Replaced(ILogger logger, GroupId group, PeerId peer, UniqueId history);

    [LoggerMessage(4303, LogLevel.Information, "Group {Group:N}: this node leaves a history without writes, and joins the history on {Peer:N}.", EventName = "Joins")]
    public static partial void JoinedOtherHistory(ILogger logger, GroupId group, PeerId peer);

    [LoggerMessage(4304, LogLevel.Information,
        "Group {Group:N}: the files of the replaced history are kept in '{Folder}' as '*{Suffix}'. You can delete them when you no longer need them.", EventName = "SetAside")]
    public static partial void FilesArchived(ILogger logger, GroupId group, string folder, string suffix);

    [LoggerMessage(4305, LogLevel.Warning,
        "Group {Group:N}: an operator has made this node the only voter, with its log up to {Last}. Later writes of the lost voters are discarded.")]
    public static partial void Recovered(ILogger logger, GroupId group, LogCursor last);

    [LoggerMessage(4306, LogLevel.Warning,
        "Group {Group:N}: the directory on this node is a stale copy, because {Evidence}. This node sets the files aside, and copies the group from the other members.")]
    public static partial void StaleCopyDiscarded(ILogger logger, GroupId group, string evidence);
}
