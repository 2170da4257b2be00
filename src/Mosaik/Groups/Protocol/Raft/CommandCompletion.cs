using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>The result of submitting commands. While the group is running, every call gets exactly one completion.</summary>
/// <param name="Token">Identifies the call.</param>
/// <param name="Failure">
/// Why the call failed, or null on success. Success means appended for <c>FeedAsync</c>, and committed on this node for
/// <c>ExecuteAsync</c>.
/// </param>
/// <param name="AssignedRange">The log indices of the call's commands, or null if they are unassigned or unknown.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CommandCompletion(object Token, CommandFailure? Failure, LogRange? AssignedRange)
{
    public bool IsSuccess => Failure is null;
}

/// <summary>Describes a failed call: whether its commands may have been executed, and why it failed.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CommandFailure(OfflineOutcome Outcome, OfflineReason Reason)
{
    /// <summary>The leader transferred leadership without appending the call. Resubmit it when <see cref="RaftCore.ShouldPauseCalls"/> is false.</summary>
    public static CommandFailure Redirected => new(OfflineOutcome.NotSubmitted, OfflineReason.LeadershipLost);
}
