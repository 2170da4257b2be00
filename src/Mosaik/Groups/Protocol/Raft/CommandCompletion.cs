using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>The result of a submitted call. Every token is completed exactly once while the group runs.</summary>
/// <param name="Token">Identifies the call.</param>
/// <param name="Failure">Why the call failed; null if it was appended (feed) or committed on this node (execute).</param>
/// <param name="Assigned">The log indices of its commands; null if none were assigned, or they are unknown.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CommandCompletion(object Token, CommandFailure? Failure, LogRange? Assigned)
{
    public bool IsDone => Failure is null;
}

/// <summary>The outcome of the commands of a failed call, and the reason for the failure.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CommandFailure(OfflineOutcome Outcome, OfflineReason Reason)
{
    /// <summary>The leader transferred leadership without appending the call. Resubmit it when <see cref="RaftCore.HoldsCalls"/> is false.</summary>
    public static CommandFailure Redirected => new(OfflineOutcome.NotSubmitted, OfflineReason.LeadershipLost);
}
