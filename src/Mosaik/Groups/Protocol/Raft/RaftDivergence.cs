using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>A rollback of committed entries: the commit index has moved backwards.</summary>
/// <param name="From">The last committed entry before the rollback.</param>
/// <param name="To">The last committed entry after the rollback.</param>
/// <param name="Leader">The leader whose log conflicts with the entries.</param>
/// <param name="RolledBackEntries">
/// The rolled-back commands in log order, without the entry kind prefix. Limited to the last 10,000 unless the state machine needs all of
/// them.
/// </param>
/// <param name="IsRebuilt">Whether the state machine was rebuilt. If not, the core is <see cref="RaftState.Diverged"/>.</param>
/// <param name="Lineage">The id of the bootstrap that the lost entries belong to.</param>
internal sealed record RaftDivergence(
    LogCursor From, LogCursor To, PeerId Leader, IReadOnlyList<LogEntry> RolledBackEntries, bool IsRebuilt, UniqueId? Lineage = null);
