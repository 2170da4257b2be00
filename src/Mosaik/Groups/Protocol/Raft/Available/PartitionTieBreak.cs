using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Available;

/// <summary>
/// Available: when a partition heals and both sides have committed entries, the history of the larger side wins
/// (docs/protocol/groups.md#when-a-partition-heals).
/// </summary>
/// <remarks>
/// By terms alone, the side that had to elect a leader would win, which is the side of the flaky node. Both sides compare the same two
/// descriptions, so they agree. No description is sent once all bonds are old, so no refusal is permanent.
/// </remarks>
internal sealed class PartitionTieBreak(RaftSettings settings, StepContext step, BondTable bonds, RaftLog log, BootstrapHistory history, SyncProvider provider)
{
    /// <summary>How long a bond counts as new. This exceeds the time that the sides need to agree on a leader.</summary>
    private static readonly TimeSpan NewBondPeriod = TimeSpan.FromSeconds(10);

    private bool Applies => !settings.IsMajority && !history.IsMixed && !log.Committed.Index.IsZero;

    /// <summary>The size of this node's side. It excludes new bonds, so it does not jump when the partition heals.</summary>
    private int Size
    {
        get
        {
            var size = 1;
            foreach (var bond in bonds)
                size += bond.EstablishedAt + NewBondPeriod <= step.Now ? 1 : 0;
            return size;
        }
    }

    /// <summary>Describes this node's side for a heartbeat or a vote request; null if no bond is new, or the tie-break does not apply.</summary>
    public PartitionSide? Describe() => Applies && Size is var size && size <= bonds.Count ? new PartitionSide((ulong)size, TermHistory()) : null;

    /// <summary>Compares another member's side, given its description and lineage, with this node's side.</summary>
    public PartitionSideOrder Compare(PartitionSide? other, UniqueId? lineage)
    {
        if (other is null || !Applies || other.Size == (ulong)Size || !HasDiverged(other.TermHistory, lineage))
            return PartitionSideOrder.None;
        return other.Size > (ulong)Size ? PartitionSideOrder.Larger : PartitionSideOrder.Smaller;
    }

    /// <summary>Whether each side is known to have committed entries that the other lacks. Otherwise the longer history loses nothing.</summary>
    private bool HasDiverged(IReadOnlyList<LogCursor> others, UniqueId? lineage) =>
        history.IsOther(lineage) || (TermHistory() is var own && Lacks(own, others[0]) && Lacks(others, own[0]));

    /// <summary>Whether a history is known to lack an entry. For terms older than those that it lists, only its length can tell.</summary>
    private static bool Lacks(IReadOnlyList<LogCursor> ends, LogCursor entry) => entry.Index > ends[0].Index
        || (entry.Term >= ends[^1].Term && !ends.Any(end => end.Term == entry.Term && end.Index >= entry.Index));

    private List<LogCursor> TermHistory()
    {
        // A partition can outlast the retained log, so prefer the term history of the state sync.
        if (provider.Terms is { } terms && terms.Last == log.Committed)
            return [.. terms.All.TakeLast(PartitionSide.MaxTerms).Reverse()];
        List<LogCursor> ends = [log.Committed];
        while (ends.Count < PartitionSide.MaxTerms && ends[^1] is { Term.IsZero: false } last
            && LogDivergence.LastShared(log.Store, new LogCursor(new Term(last.Term.Value - 1), last.Index)) is { } before)
            ends.Add(before);
        return ends;
    }
}

/// <summary>How another side of a partition compares with this node's side.</summary>
internal enum PartitionSideOrder
{
    /// <summary>The sides are the same or equal in size, or their histories do not conflict. The logs decide.</summary>
    None,

    /// <summary>The other side is smaller, and loses.</summary>
    Smaller,

    /// <summary>The other side is larger, and wins.</summary>
    Larger,
}
