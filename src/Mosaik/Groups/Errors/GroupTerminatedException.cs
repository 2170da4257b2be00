using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// Thrown when a group has stopped on this node, because the node left it, the node is shutting down, or an error
/// occurred (see the inner exception).
/// </summary>
public sealed class GroupTerminatedException : MosaikException
{
    internal GroupTerminatedException(GroupId group, string reason, Exception? cause = null, OfflineOutcome? outcome = null)
        : base($"Group {group:N} has stopped on this node: {reason}{DescribeOutcome(outcome)}", cause) => (GroupId, Outcome) = (group, outcome);

    /// <inheritdoc/>
    public override bool IsSafeToRepeat => Outcome is OfflineOutcome.NotSubmitted or OfflineOutcome.Lost;

    /// <summary>Gets the id of the group.</summary>
    public GroupId GroupId { get; }

    /// <summary>Gets whether the call's commands may have been executed, or null if the call had no commands.</summary>
    public OfflineOutcome? Outcome { get; }

    private static string DescribeOutcome(OfflineOutcome? outcome) => outcome switch
    {
        OfflineOutcome.NotSubmitted => " Nothing was submitted.",
        OfflineOutcome.Unknown => " The call was in flight: it may have been executed, or may still be.",
        _ => "",
    };
}
