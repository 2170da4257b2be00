using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>The end of a query; every token is completed exactly once while the group runs.</summary>
/// <param name="Token">The query.</param>
/// <param name="Outcome">How it ended.</param>
/// <param name="Result">The encoded result.</param>
/// <param name="Position">The committed index of the node that answered, when it answered.</param>
/// <param name="Error">What the machine threw.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct QueryCompletion(
    object Token, QueryOutcome Outcome, ReadOnlyMemory<byte> Result, LogIndex Position, Exception? Error)
{
    public static QueryCompletion Redirected(object token) => new(token, QueryOutcome.Redirected, default, default, null);
}

/// <summary>How a query ended.</summary>
internal enum QueryOutcome
{
    /// <summary>With a result.</summary>
    Answered,

    /// <summary>Nobody could answer it in time.</summary>
    Offline,

    /// <summary>The local state is not to be trusted any more.</summary>
    Diverged,

    /// <summary>The machine threw.</summary>
    Failed,

    /// <summary>The leader has handed over. The query can be asked again when <see cref="RaftCore.HoldsCalls"/> is false.</summary>
    Redirected,
}
