using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Traces;

/// <summary>Commands that this member has applied together.</summary>
/// <param name="Term">The term of the commands.</param>
/// <param name="Range">The log indices of the commands.</param>
/// <param name="StartedAt">When applying started, on the tracing clock.</param>
/// <param name="FinishedAt">When applying finished.</param>
/// <param name="IsLeader">Whether the member was the leader at the time.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct AppliedBatch(Term Term, LogRange Range, DateTimeOffset StartedAt, DateTimeOffset FinishedAt, bool IsLeader);
