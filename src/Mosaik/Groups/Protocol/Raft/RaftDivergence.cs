using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>Committed entries were taken back: the committed index moved backwards.</summary>
/// <param name="From">The committed cursor before.</param>
/// <param name="To">The committed cursor after.</param>
/// <param name="Leader">Whose log was followed.</param>
/// <param name="Lost">The commands taken back, in order; the last 10,000, unless the machine needs all. Without kind bytes.</param>
/// <param name="IsRebuilt">Whether the machine was rebuilt; if not, the state is
/// <see cref="RaftState.Diverged"/>.</param>
/// <param name="Lineage">The founding that they belong to.</param>
internal sealed record RaftDivergence(
    LogCursor From, LogCursor To, PeerId Leader, IReadOnlyList<LogEntry> Lost, bool IsRebuilt, UniqueId? Lineage = null);
