using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>The result of a query. While the group is running, every query gets exactly one completion.</summary>
/// <param name="Token">Identifies the query.</param>
/// <param name="Outcome">Whether the query was answered.</param>
/// <param name="Result">The encoded result.</param>
/// <param name="Position">The commit index of the answering node at the time of the answer.</param>
/// <param name="Error">The exception that the state machine threw.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct QueryCompletion(
    object Token, QueryOutcome Outcome, ReadOnlyMemory<byte> Result, LogIndex Position, Exception? Error)
{
    public static QueryCompletion Redirected(object token) => new(token, QueryOutcome.Redirected, default, default, null);
}

internal enum QueryOutcome
{
    Answered,

    /// <summary>No leader answered in time.</summary>
    Offline,

    /// <summary>The local state machine has diverged from the leader's log and cannot be trusted.</summary>
    Diverged,

    /// <summary>The state machine threw an exception.</summary>
    Failed,

    /// <summary>Leadership is being transferred. Resubmit the query when <see cref="RaftCore.ShouldPauseCalls"/> is false.</summary>
    Redirected,

    /// <summary>The leader could not answer. The caller must answer from its own state, once that has reached the position.</summary>
    Declined,
}
