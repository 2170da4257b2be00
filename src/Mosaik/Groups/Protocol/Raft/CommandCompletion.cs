using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>The end of a submitted call; every token is completed exactly once while the group runs.</summary>
/// <param name="Token">The call.</param>
/// <param name="Failure">Why it failed; null = it ended as asked: appended (feed) or committed here (execute).</param>
/// <param name="Assigned">The indices it was given; null when it was given none, or they are not known.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CommandCompletion(object Token, CommandFailure? Failure, LogRange? Assigned)
{
    /// <summary>Whether it ended as asked.</summary>
    public bool IsDone => Failure is null;
}

/// <summary>What became of the commands of a call that failed, and why.</summary>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct CommandFailure(OfflineOutcome Outcome, OfflineReason Reason)
{
    /// <summary>The leader has handed over without appending the call. It can be submitted again when <see cref="RaftCore.HoldsCalls"/> is false.</summary>
    public static CommandFailure Redirected => new(OfflineOutcome.NotSubmitted, OfflineReason.LeadershipLost);
}
