using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Available;

/// <summary>
/// Chooses the winner when a network partition heals in Available mode, where each side elects a leader and accepts writes. If both sides
/// have committed entries, the log of the side with more members wins (docs/protocol/groups.md#when-a-partition-heals).
/// </summary>
/// <remarks>
/// Comparing only terms would favor the side that had to elect a new leader, which is typically a single node with an unreliable
/// connection. Instead, each side sends its size and recent terms, and both compute the same result. Nodes send this description only while
/// they have a recently established bond (connection), so the tie-break cannot block a leader permanently.
/// </remarks>
internal sealed class PartitionTieBreak(
    RaftSettings settings, StepContext step, BondTable bonds, RaftLog log, BootstrapHistory bootstrapHistory, SyncProvider syncProvider)
{
    /// <summary>How long a bond counts as new. This exceeds the time that the sides need to agree on a leader.</summary>
    private static readonly TimeSpan NewBondPeriod = TimeSpan.FromSeconds(10);

    // Majority mode lets only one side commit, and legacy peers (such as Rust nodes) do not support the tie-break.
    private bool IsApplicable => !settings.IsMajorityMode && !bootstrapHistory.HasHadLegacyPeer && !log.Committed.Index.IsZero;

    /// <summary>
    /// The number of members on this node's side. New bonds are excluded, so that the other side is not counted when the partition heals.
    /// </summary>
    private int LocalSideSize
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
    public PartitionSide? DescribeLocalSide()
    {
        if (!IsApplicable)
            return null;
        var size = LocalSideSize;
        var hasNewBond = size - 1 < bonds.Count; // the size counts this node and its old bonds
        return hasNewBond ? new PartitionSide((ulong)size, GetTermHistory()) : null;
    }

    /// <summary>
    /// Compares another member's side with this node's side. <paramref name="lineage"/> identifies the bootstrap that started the other
    /// member's log.
    /// </summary>
    public PartitionSideOrder Compare(PartitionSide? other, UniqueId? lineage)
    {
        if (other is null || !IsApplicable)
            return PartitionSideOrder.None;
        if (other.Size == (ulong)LocalSideSize || !HasDiverged(other.TermHistory, lineage))
            return PartitionSideOrder.None;
        return other.Size > (ulong)LocalSideSize ? PartitionSideOrder.Larger : PartitionSideOrder.Smaller;
    }

    /// <summary>
    /// Whether each side is known to have committed entries that the other side lacks. If not, the longer log can win without data loss.
    /// </summary>
    private bool HasDiverged(IReadOnlyList<LogCursor> remoteTerms, UniqueId? lineage)
    {
        if (bootstrapHistory.IsDifferentLineage(lineage))
            return true;
        var localTerms = GetTermHistory(); // in both lists, element 0 is the last committed entry
        return LacksEntry(localTerms, remoteTerms[0]) && LacksEntry(remoteTerms, localTerms[0]);
    }

    /// <summary>
    /// Whether a log is known to lack <paramref name="entry"/>. <paramref name="termEnds"/> lists the last entry of each recent term in that
    /// log, newest first. The log lacks the entry if the log is too short, or if the entry's term is absent or ends before the entry. The
    /// term is checked only if the list reaches back that far.
    /// </summary>
    private static bool LacksEntry(IReadOnlyList<LogCursor> termEnds, LogCursor entry) => entry.Index > termEnds[0].Index
        || (entry.Term >= termEnds[^1].Term && !termEnds.Any(end => end.Term == entry.Term && end.Index >= entry.Index));

    // Returns the last committed entry of each recent term, newest first.
    private List<LogCursor> GetTermHistory()
    {
        // Prefer the term history kept for snapshot transfers, because the entries from the start of a long partition may already be
        // compacted.
        if (syncProvider.Terms is { } terms && terms.Last == log.Committed)
            return [.. terms.TermEnds.TakeLast(PartitionSide.MaxTerms).Reverse()];
        List<LogCursor> termEnds = [log.Committed];
        while (termEnds.Count < PartitionSide.MaxTerms && termEnds[^1] is { Term.IsZero: false } oldest)
        {
            // Find the last entry with a lower term. The result is null if that entry was compacted.
            var upperBound = new LogCursor(new Term(oldest.Term.Value - 1), oldest.Index);
            if (LogDivergence.FindLastPossibleCommonEntry(log.Store, upperBound) is not { } previousTermEnd)
                break;
            termEnds.Add(previousTermEnd);
        }

        return termEnds;
    }
}

/// <summary>How another side of a partition compares with this node's side.</summary>
internal enum PartitionSideOrder
{
    /// <summary>
    /// There is no tie-break, because the sides are equal in size or their logs do not conflict. The usual log comparison applies.
    /// </summary>
    None,

    /// <summary>The other side is smaller, and loses.</summary>
    Smaller,

    /// <summary>The other side is larger, and wins.</summary>
    Larger,
}
