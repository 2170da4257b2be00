using Microsoft.Extensions.Logging;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver.Layouts;

/// <summary>
/// Log messages about incompatible serialized types in a group (event ids 4270 to 4279). A layout is a type's serialization schema.
/// </summary>
internal static partial class LayoutsLog
{
    [LoggerMessage(4270, LogLevel.Error, "Group {Group:N}: this node does not replicate with {Peer:N}, because their types are incompatible. {Conflict}")]
    public static partial void PeerRefused(ILogger logger, GroupId group, PeerId peer, string conflict);

    [LoggerMessage(4271, LogLevel.Warning,
        "Group {Group:N}: the layout of its types takes {Bytes} bytes, which is too large to record, so an incompatible change will not be detected. " +
        "Check the types in a test with LayoutAssert.")]
    public static partial void TooLarge(ILogger logger, GroupId group, int bytes);

    [LoggerMessage(4272, LogLevel.Warning,
        "Group {Group:N}: the line 'layout' in the file 'group' in '{Folder}' is corrupted or was written by a later version. " +
        "This node assumes that the stored data matches its types, and replaces the line.")]
    public static partial void Unreadable(ILogger logger, GroupId group, string folder);

    [LoggerMessage(4273, LogLevel.Warning,
        "Group {Group:N}: its history or the layout of a peer's types could not be written to the file 'group' in the data directory. " +
        "The group continues, and this node retries. If the error persists, check the disk.")]
    public static partial void NotRecorded(ILogger logger, Exception error, GroupId group);
}
