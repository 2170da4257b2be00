using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// Thrown when this node's state is invalid, because committed entries had to be rolled back and the state machine
/// could not be rebuilt. Leave the group and join it again.
/// </summary>
public sealed class GroupDivergedException : MosaikException
{
    internal GroupDivergedException(GroupId group, LogCursor verifiedPosition)
        : base($"Group {group:N} has diverged on this node: its state is valid only up to log position {verifiedPosition}, and "
            + "the state machine cannot be rebuilt. Leave the group and rejoin with a factory or an IResettable "
            + "state machine.")
    {
        GroupId = group;
        Verified = verifiedPosition;
    }

    /// <summary>Gets the id of the group.</summary>
    public GroupId GroupId { get; }

    /// <summary>Gets the position of the last log entry that this node has in common with the leader.</summary>
    public LogCursor Verified { get; }
}
