using Mosaik.Groups.Driver.Calls;
using Mosaik.Primitives;

namespace Mosaik.Groups;

/// <summary>
/// Thrown when commands were not executed or their outcome is unknown, usually because the group has no leader.
/// <see cref="Outcome"/> says whether a retry is safe, and <see cref="GroupOfflineException{TCommand}"/> has the
/// commands.
/// </summary>
public abstract class GroupOfflineException : MosaikException
{
    private protected GroupOfflineException(GroupId group, OfflineOutcome outcome, OfflineReason reason, LogRange? assigned, string? detail)
        : base(reason == OfflineReason.ReplyLost
            ? $"The group {group:N} has executed the command ({reason}), but the state machine's reply is not "
                + "available on this node. A retry cannot return it, so query the state instead."
            : $"The group {group:N} could not complete the command ({reason}): "
                + $"{OfflineMessages.Describe(reason, detail)}. {OfflineMessages.Describe(outcome, reason)}")
    {
        Outcome = outcome;
        Reason = reason;
        Assigned = assigned;
        Detail = detail;
    }

    /// <summary>
    /// The detail in the message, such as which voters are missing, for exceptions that wrap this exception. Null if there is no detail.
    /// </summary>
    internal string? Detail { get; }

    /// <inheritdoc/>
    public override bool IsTransient => Reason is not (OfflineReason.TooLarge or OfflineReason.Diverged or OfflineReason.ReplyLost);

    /// <inheritdoc/>
    public override bool IsSafeToRepeat => Outcome != OfflineOutcome.Unknown;

    /// <summary>Gets whether the commands may still be executed, which determines whether a retry is safe.</summary>
    public OfflineOutcome Outcome { get; }

    /// <summary>Gets the reason why the call failed.</summary>
    public OfflineReason Reason { get; }

    /// <summary>
    /// Gets the log indices assigned to the commands, or null if none were assigned or they are unknown.
    /// </summary>
    public LogRange? Assigned { get; }
}
