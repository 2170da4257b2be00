using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Raft.Oracle;

// Merging after a partition: if each side has committed entries that the other lacks, the larger side wins.
internal sealed partial class RaftOracle
{
    private const int MaxHistoryTerms = 8;
    private static readonly TimeSpan NewBondAge = TimeSpan.FromSeconds(10);

    private static int SideSizeOf(NodeView view) => 1 + view.Bonds.Keys.Count(p => view.Node.Now >= view.BondedAt[p] + NewBondAge);

    /// <summary>The last entry of each of the latest terms up to an index, the newest first.</summary>
    private static LogCursor[] TermHistoryOf(NodeView view, ulong last) =>
    [
        .. view.Log.Take((int)last).Select(static (e, i) => new LogCursor(e.Term, new LogIndex((ulong)i + 1))).Prepend(LogCursor.Zero)
            .Reverse().DistinctBy(static c => c.Term).Take(MaxHistoryTerms),
    ];

    /// <summary>
    /// Returns a positive value if the sender's side wins, a negative value if the receiver's side wins, and 0 if the logs decide.
    /// </summary>
    private int Precedence(NodeView view, PartitionSide? side, UniqueId? lineage)
    {
        if (isMajority || view.HadPlainBond || side is null || view.Committed.Index.IsZero)
            return 0;
        var own = TermHistoryOf(view, view.Committed.Index.Value);
        var hasOtherLineage = lineage is not null && view.LineageId is not null && lineage != view.LineageId;
        var haveDiverged = hasOtherLineage || (!MayHave(own, side.TermHistory[0]) && !MayHave(side.TermHistory, own[0]));
        return haveDiverged ? side.Size.CompareTo((ulong)SideSizeOf(view)) : 0;

        static bool MayHave(IReadOnlyList<LogCursor> ends, LogCursor entry) => entry.Index <= ends.Max(static e => e.Index)
            && (ends.All(e => e.Term > entry.Term) || ends.FirstOrDefault(e => e.Term == entry.Term).Index >= entry.Index);
    }

    // A node must describe its side accurately, and only while it has a recently created bond.
    private void CheckSide(NodeView view, PartitionSide? side, LogIndex committed)
    {
        if (view.Inputs > 1 || view.IsTruncated)
            return;
        var isDue = !isMajority && !view.HadPlainBond && !committed.IsZero && SideSizeOf(view) <= view.Bonds.Count;
        Require(side is not null == isDue, "larger-part", view, isDue ? "does not describe its part" : "describes its part without cause");
        Require(side is null || (side.Size == (ulong)SideSizeOf(view) && side.TermHistory.SequenceEqual(TermHistoryOf(view, committed.Value))),
            "larger-part", view, $"says that its part has {side?.Size} members and the terms {string.Join(' ', side?.TermHistory ?? [])}");
    }
}
