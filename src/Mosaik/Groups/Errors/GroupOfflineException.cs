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
    private protected GroupOfflineException(GroupId group, OfflineOutcome outcome, OfflineReason reason, LogRange? assigned, string? missingVoters)
        : base(reason == OfflineReason.ReplyLost
            ? $"The group {group:N} has executed the command ({reason}), but the state machine's reply is not "
                + "available on this node."
            : $"The group {group:N} did not execute the command ({reason}): {OfflineText.Of(reason, missingVoters)}. {OfflineText.Of(outcome, reason)}")
    {
        Outcome = outcome;
        Reason = reason;
        Assigned = assigned;
        MissingVoters = missingVoters;
    }

    /// <summary>Who was missing then, for the messages of those who pass it on.</summary>
    internal string? MissingVoters { get; }

    /// <inheritdoc/>
    public override bool IsTransient => Reason is not (OfflineReason.TooLarge or OfflineReason.Diverged);

    /// <inheritdoc/>
    public override bool IsSafeToRepeat => Outcome != OfflineOutcome.Unknown;

    /// <summary>What became of the commands.</summary>
    public OfflineOutcome Outcome { get; }

    /// <summary>Why.</summary>
    public OfflineReason Reason { get; }

    /// <summary>The indices they had been given; null if none, or if they are not known.</summary>
    public LogRange? Assigned { get; }
}
