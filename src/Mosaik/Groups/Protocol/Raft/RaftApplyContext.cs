using System.Runtime.InteropServices;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>The log position of a batch of commands that is being applied.</summary>
/// <param name="Committed">The last applied entry before the batch.</param>
/// <param name="LastLogEntry">The last entry of this node's log, which differs between nodes.</param>
/// <param name="Term">The term of the commands.</param>
/// <param name="AwaitedRange">
/// The smallest index range that covers all commands for which local callers are waiting, or null if there are none.
/// </param>
/// <param name="Level">The feature level (version of the state machine's behavior) that is active at this log position.</param>
[StructLayout(LayoutKind.Auto)]
internal readonly record struct RaftApplyContext(LogCursor Committed, LogCursor LastLogEntry, Term Term, LogRange? AwaitedRange, int Level = 1);
