using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Voting;

/// <summary>
/// Available: where parts of a divided network meet that have both committed something, the history of the larger one goes on
/// (docs/protocol/groups.md#when-a-partition-heals).
/// </summary>
/// <remarks>
/// Left to the terms, the part that had to elect a leader would win, which is that of the flaky node. Both sides judge by the same two
/// descriptions, so they agree; and once all bonds are old nothing is said, so no refusal lasts.
/// </remarks>
internal sealed class PartitionTieBreak(RaftSettings settings, StepContext step, BondTable bonds, RaftLog log, BootstrapHistory history, ISyncProvider provider)
{
    /// <summary>How long a member is new. Longer than parts need to agree on a leader.</summary>
    private static readonly TimeSpan MeetingTime = TimeSpan.FromSeconds(10);

    private bool Applies => !settings.IsMajority && !history.IsMixed && !log.Committed.Index.IsZero;

    /// <summary>This node and the members that are not new: it does not jump when parts meet.</summary>
    private int Size
    {
        get
        {
            var size = 1;
            foreach (var bond in bonds)
                size += bond.MadeAt + MeetingTime <= step.Now ? 1 : 0;
            return size;
        }
    }

    /// <summary>What goes with a heartbeat or a request for votes; null while nobody is new.</summary>
    public PartInfo? Describe() => Applies && Size is var size && size <= bonds.Count ? new PartInfo((ulong)size, TermHistory()) : null;

    /// <summary>What the part of a member is beside the own one.</summary>
    /// <param name="other">What the member has said of it.</param>
    /// <param name="lineage">Its founding.</param>
    public PartOrder Compare(PartInfo? other, UniqueId? lineage)
    {
        if (other is null || !Applies || other.Size == (ulong)Size || !HasDiverged(other.TermHistory, lineage))
            return PartOrder.None;
        return other.Size > (ulong)Size ? PartOrder.Larger : PartOrder.Smaller;
    }

    /// <summary>Whether each has committed what the other lacks, as far as is known. Otherwise the longer history loses nothing.</summary>
    private bool HasDiverged(IReadOnlyList<LogCursor> others, UniqueId? lineage) =>
        history.IsOther(lineage) || (TermHistory() is var own && Lacks(own, others[0]) && Lacks(others, own[0]));

    /// <summary>Whether a history is known not to have an entry. Of terms before those that it names only its length tells.</summary>
    private static bool Lacks(IReadOnlyList<LogCursor> ends, LogCursor entry) => entry.Index > ends[0].Index
        || (entry.Term >= ends[^1].Term && !ends.Any(end => end.Term == entry.Term && end.Index >= entry.Index));

    private List<LogCursor> TermHistory()
    {
        // A split can be longer than the log that is kept.
        if (provider.Terms is { } terms && terms.Last == log.Committed)
            return [.. terms.All.TakeLast(PartInfo.MaxTerms).Reverse()];
        List<LogCursor> ends = [log.Committed];
        while (ends.Count < PartInfo.MaxTerms && ends[^1] is { Term.IsZero: false } last
            && LogDivergence.LastShared(log.Store, new LogCursor(new Term(last.Term.Value - 1), last.Index)) is { } before)
            ends.Add(before);
        return ends;
    }
}

/// <summary>What another part is beside the own one.</summary>
internal enum PartOrder
{
    /// <summary>The same part, one of the same size, or one whose history goes together with the own one: the logs decide.</summary>
    None,

    /// <summary>It gives way.</summary>
    Smaller,

    /// <summary>The own one gives way.</summary>
    Larger,
}
