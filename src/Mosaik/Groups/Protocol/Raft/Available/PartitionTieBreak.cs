using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Available;

/// <summary>
/// Chooses the winner when a network partition heals in Available mode, where each side elects a leader and accepts writes. If both sides
/// have committed entries, a side that can merge its writes yields to one that cannot. Otherwise the log of the side with more members wins
/// (docs/protocol/groups.md#when-a-partition-heals).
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

    // The commit at which this node restarted, and the peers that it had then. After a restart all bonds are new.
    private (IReadOnlyList<PeerId> Peers, LogCursor Committed) _restart = ([], default);

    // The size with which those peers outnumber a rival. It counts for a while although this node commits, so that the rival can adopt its log.
    private (int Size, TimeSpan Until) _restoredSide;

    // Majority mode lets only one side commit, and Rust peers do not support the tie-break.
    private bool IsApplicable => !settings.IsMajorityMode && !bootstrapHistory.HasHadRustPeer && !log.Committed.Index.IsZero;

    /// <summary>
    /// The number of members on this node's side. New bonds are excluded, so that the other side is not counted when the partition heals.
    /// </summary>
    private int LocalSideSize
    {
        get
        {
            var size = 1;
            foreach (var bond in bonds)
                size += IsNew(bond) ? 0 : 1;
            return step.Now < _restoredSide.Until ? Math.Max(size, _restoredSide.Size) : size;
        }
    }

    private IReadOnlyList<LogRange>? MergeRanges => syncProvider.MergeRanges ?? (log.ReexecutableRange is { } range ? [range] : null);

    /// <summary>Records the members that were connected at the last commit before the restart. Call it after the log is restored.</summary>
    public void Restore(IReadOnlyList<PeerId> knownPeers) => _restart = (knownPeers, log.Committed);

    /// <summary>Describes this node's side for a heartbeat or a vote request; null if no bond is new, or the tie-break does not apply.</summary>
    public PartitionSide? DescribeLocalSide()
    {
        if (!IsApplicable)
            return null;
        foreach (var bond in bonds)
        {
            if (IsNew(bond))
                return new PartitionSide((ulong)LocalSideSize, GetTermHistory()) { MergeRanges = MergeRanges };
        }

        return null;
    }

    /// <summary>
    /// Compares another member's side with this node's side. <paramref name="lineage"/> identifies the bootstrap that started the other
    /// member's log.
    /// </summary>
    public PartitionSideOrder Compare(PeerId sender, PartitionSide? other, UniqueId? lineage)
    {
        if (other is null || !IsApplicable || !HasDiverged(other.TermHistory, lineage))
            return PartitionSideOrder.None;
        if (other.MergeRanges is { } remoteRanges && MergeRanges is { } localRanges)
        {
            var fork = bootstrapHistory.IsDifferentLineage(lineage) ? LogIndex.Zero : FindFork(GetTermHistory(), other.TermHistory);
            var canMergeLocally = localRanges.Any(range => range.Contains(fork));
            if (canMergeLocally != remoteRanges.Any(range => range.Contains(fork)))
                return canMergeLocally ? PartitionSideOrder.Larger : PartitionSideOrder.Smaller;
        }

        CountFormerPeers(sender, other.Size);
        if (other.Size == (ulong)LocalSideSize)
            return PartitionSideOrder.None;
        return other.Size > (ulong)LocalSideSize ? PartitionSideOrder.Larger : PartitionSideOrder.Smaller;
    }

    /// <summary>
    /// Returns the last index that two logs share: the smaller end of their latest common term. If the lists do not reach back to such a term,
    /// the end of the shorter log is an upper bound. Both sides compute the same result.
    /// </summary>
    private static LogIndex FindFork(List<LogCursor> localTerms, IReadOnlyList<LogCursor> remoteTerms)
    {
        var (local, remote) = localTerms.Join(remoteTerms, static end => end.Term, static end => end.Term, static (x, y) => (x, y))
            .FirstOrDefault((localTerms[0], remoteTerms[0]));
        return local.Index < remote.Index ? local.Index : remote.Index;
    }

    /// <summary>
    /// Lets the former peers of a restarted node count for its side, if they outnumber a rival's side. Any member of that side may itself be
    /// a former peer, which has not flushed this node's last entries before a power failure, so those members are subtracted.
    /// </summary>
    private void CountFormerPeers(PeerId rival, ulong rivalSideSize)
    {
        if (log.Committed != _restart.Committed || rivalSideSize > (ulong)_restart.Peers.Count)
            return;
        var size = 1 + _restart.Peers.Count(peer => peer != rival) - ((int)rivalSideSize - 1);
        if (size > (int)rivalSideSize)
            _restoredSide = (size, step.Now + NewBondPeriod);
    }

    private bool IsNew(BondView bond) => step.Now < bond.EstablishedAt + NewBondPeriod;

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

    /// <summary>The other side loses, because only it can merge its writes, or because it is smaller.</summary>
    Smaller,

    /// <summary>The other side wins, because only this side can merge its writes, or because the other side is larger.</summary>
    Larger,
}
