using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// The group has ended on this node: it was left, the node stops, or something failed (the inner exception).
/// </summary>
public sealed class GroupTerminatedException : MosaikException
{
    internal GroupTerminatedException(GroupId group, string reason, Exception? cause = null, OfflineOutcome? outcome = null)
        : base($"Group {group:N} has stopped on this node: {reason}{TextOf(outcome)}", cause) => (GroupId, Outcome) = (group, outcome);

    /// <inheritdoc/>
    public override bool IsSafeToRepeat => Outcome is OfflineOutcome.NotSubmitted or OfflineOutcome.Lost;

    /// <summary>The group.</summary>
    public GroupId GroupId { get; }

    /// <summary>What became of the commands of the call; null where it had none.</summary>
    public OfflineOutcome? Outcome { get; }

    private static string TextOf(OfflineOutcome? outcome) => outcome switch
    {
        OfflineOutcome.NotSubmitted => " Nothing was submitted.",
        OfflineOutcome.Unknown => " The call was in flight: it may have been executed, or may still be.",
        _ => "",
    };
}
