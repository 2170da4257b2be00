using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Primitives;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft.Oracle;

// Logs and commits.
internal sealed partial class RaftOracle
{
    private readonly Dictionary<(ulong Index, Term Term, UniqueId? Lineage), (LogEntry Entry, Term Previous)> _entries = [];
    private readonly Dictionary<ulong, (LogEntry Entry, Term CommittedIn)> _committed = [];

    // Majority: the highest index that any node has committed.
    private ulong _greatestCommitted;

    private void CheckLog(NodeView view)
    {
        var node = view.Node;
        var last = (int)node.Core.LogPosition.Index.Value;
        var same = 0;
        var shared = Math.Min(last, view.Log.Count);
        while (same < shared && node.Log.TryGet(new LogIndex((ulong)same + 1), out var entry) && IsSame(entry, view.Log[same]))
            same++;
        view.IsTruncated = same < view.Log.Count;
        if (view.IsTruncated)
            CheckTruncation(view, (ulong)same + 1);
        for (var i = view.Divergences; i < node.Divergences.Count; i++)
            CheckDivergence(view, node.Divergences[i]);
        view.RetainedLength = same;
        view.Removed.Clear();
        view.Removed.UnionWith(view.Log.Skip(same).Select(CommandOf).OfType<string>());
        view.Truncate(same);
        for (var i = same; i < last; i++)
        {
            Require(node.Log.TryGet(new LogIndex((ulong)i + 1), out var entry), "LOG", view, $"has no entry {i + 1} in its log");
            CheckAppended(view, (ulong)i + 1, entry);
            view.Append(entry);
            if (isMajority && ConfigEntry.IsConfigEntry(entry.Bytes.Span))
                CheckConfigChange(view, (ulong)i + 1);
        }
    }

    private static bool IsSame(LogEntry one, LogEntry other) =>
        one.Term == other.Term && (one.Bytes.Equals(other.Bytes) || one.Bytes.Span.SequenceEqual(other.Bytes.Span));

    private void CheckTruncation(NodeView view, ulong at)
    {
        var node = view.Node;
        var stillLeads = view.Role == RaftRole.Leader && node.Core.Role == RaftRole.Leader && node.Core.Term == view.Term;
        Require(!stillLeads, "leaders-log", view, $"changes its own log at {at} while it leads");

        // If the lineage is unknown, entries after the compared range are truncated too.
        var isComparable = isMajority || view.Log[0].Term != Term.One || (view.LineageId is not null && !HasPlain);
        // If the entry was replaced, the replacement came from the leader of an earlier term in the same turn.
        isComparable &= at > node.Core.LogPosition.Index.Value;
        if (isComparable && LeaderOf(view, node.Core.Leader) is { } leader && at <= (ulong)leader.Log.Count
            && (isMajority || view.Log[0].Term != Term.One || view.LineageId == leader.Node.Core.BootstrapLineage))
            Require(!IsSame(view.Log[(int)at - 1], leader.Log[(int)at - 1]), "log-matching", view, $"throws entry {at} away, which is that of its leader");
        if (at > view.Committed.Index.Value)
            return;
        Require(!isMajority, "rewind", view, $"truncates at {at}, committed is {view.Committed}");
        Require(node.Divergences.Count > view.Divergences, "rewind", view, $"takes back {at} to {view.Committed} silently");
        Require(node.Machine.Resets > view.Resets || node.Core.State == RaftState.Diverged, "rewind", view,
            $"takes back {at} and keeps its state");
        var reported = node.Divergences[view.Divergences];
        Require(reported.From == view.Committed && reported.To.Index.Value == at - 1, "rewind", view,
            $"takes back {at} to {view.Committed} and says {reported.From} to {reported.To}");
        History.Reverted(node, at);
    }

    // A rollback may remove only entries that the leader lacks, and must report all of them.
    private void CheckDivergence(NodeView view, RaftDivergence reported)
    {
        var kept = (int)reported.To.Index.Value;
        var lost = view.Log.Take((int)reported.From.Index.Value).Skip(kept);
        Require(reported.RolledBackEntries.Count == (int)reported.From.Index.Value - kept && reported.RolledBackEntries.Zip(lost).All(l => IsSame(l.First, l.Second)), "rewind",
            view, $"takes back {reported.To} to {reported.From} and names {reported.RolledBackEntries.Count} entries, not those that it had");
        Require(reported.To.Term == (kept == 0 ? Term.Zero : view.Log[kept - 1].Term), "rewind", view, $"goes back to {reported.To}");
        if (LeaderOf(view, reported.Leader) is { } theirs)
            Require(kept >= theirs.Log.Count || !IsSame(view.Log[kept], theirs.Log[kept]), "rewind", view,
                $"takes back entry {kept + 1}, which is that of its leader");
    }

    private NodeView? LeaderOf(NodeView view, PeerId? peer) =>
        peer is { } leader && ProcessOf(leader) is { } process && process.Core.Role == RaftRole.Leader
        && process.Core.Term == view.Node.Core.Term && _views.TryGetValue(process, out var theirs) ? theirs : null;

    private void CheckAppended(NodeView view, ulong index, LogEntry entry)
    {
        var previous = index == 1 ? default : view.Log[(int)index - 2].Term;
        Require(entry.Term >= previous && entry.Term <= view.Node.Core.Term, "log-matching", view,
            $"appends term {entry.Term} behind {previous} at {index}");
        if (CommandOf(entry) is { } command)
            Require(History.IsSubmitted(command), "own-entry", view, $"has {command} at {index}, which nobody submitted");
        NoteLineage(view, index, entry);
        UniqueId? lineage = null;
        if (!isMajority && entry.Term == Term.One)
        {
            lineage = view.Node.Core.BootstrapLineage;
            if (lineage is null || IsPlainLineage(lineage.Value))
                return;
        }

        if (!IsWithinFaultTolerance || (HasPlain && SharedTerms.Contains(entry.Term)))
            return;
        if (!_entries.TryGetValue((index, entry.Term, lineage), out var known))
            _entries.Add((index, entry.Term, lineage), (entry, previous));
        else
            Require(IsSame(known.Entry, entry) && known.Previous == previous, "log-matching", view,
                $"has another entry than others at {index} of term {entry.Term}");
    }

    // A plain bond carries no incarnation, so a peer that bootstraps again after a restart reuses its earlier lineage.
    private bool IsPlainLineage(UniqueId lineage) =>
        HasPlain && cluster.Nodes.Any(node => Lineage.Compute(new GroupMember(node.Peer, Incarnation.None)) == lineage);

    private void CheckCommit(NodeView view, in ClusterInput input)
    {
        var node = view.Node;
        var committed = node.Core.Committed.Index.Value;
        if (committed < view.Committed.Index.Value)
            Require(node.Divergences.Count > view.Divergences, "commits-stay", view, $"goes back from {view.Committed} silently");
        if (node.Divergences.Count > view.Divergences && node.Core.State == RaftState.Running)
            Require(committed >= node.Divergences[^1].To.Index.Value, "commits-stay", view, $"takes back more than it says, to {committed}");
        if (node.Core.State == RaftState.Diverged)
        {
            // A diverged node must keep its log and committed index unchanged, and stay offline.
            var isSame = !view.HasDiverged || (!view.IsTruncated && view.RetainedLength == view.Log.Count && view.Divergences == node.Divergences.Count);
            Require(isSame && committed == view.Committed.Index.Value && !node.Core.IsOnline, "DIVERGED", view, "cannot be rebuilt and goes on");
            return;
        }

        var from = node.Divergences.Count > view.Divergences
            ? Math.Min(view.Committed.Index.Value, node.Divergences[^1].To.Index.Value) : view.Committed.Index.Value;
        if (committed <= from)
            return;
        Require(committed <= (ulong)view.Log.Count, "LOG", view, $"has committed {committed}, its log ends at {view.Log.Count}");
        if (node.Core.Role == RaftRole.Leader || (view.Role == RaftRole.Leader && view.Term == node.Core.Term))
            CheckLeaderCommit(view, committed);
        else
            CheckFollowerCommit(view, committed, input);
        if (!isMajority || !IsWithinFaultTolerance)
            return;
        for (var i = from + 1; i <= committed; i++)
        {
            var entry = view.Log[(int)i - 1];
            if (_committed.TryAdd(i, (entry, node.Core.Term)))
                _greatestCommitted = Math.Max(_greatestCommitted, i);
            else
                Require(IsSame(_committed[i].Entry, entry), "one-command", view, $"commits another entry {i} than was committed first");
        }
    }

    // Available: an election timeout after its election, a leader stops waiting for a minority that has not confirmed the earlier terms.
    private void NoteOverdueTakeover(NodeView view)
    {
        var node = view.Node;
        if (isMajority || node.Core.Role != RaftRole.Leader || node.Core.Term != view.Term || view.Candidacy is not { ElectedAtIndex: { } elected } leadership)
            return;
        if (node.Core.Committed.Index.Value >= elected || node.Now < leadership.ElectedAt + node.Settings.ElectionTimeout)
            return;
        var silent = leadership.Committee.Where(member => member.Value < elected).Select(static member => member.Key).ToList();
        if (leadership.Committee.Count - silent.Count >= (leadership.Committee.Count / 2) + 1)
            silent.ForEach(member => leadership.Committee.Remove(member));
    }

    private void CheckLeaderCommit(NodeView view, ulong committed)
    {
        if (view.Candidacy is not { } leadership)
            return;
        var isHeldByAll = !isMajority && leadership.Committee.Where(m => m.Key != view.Node.Member).All(m => m.Value >= committed);
        Require(view.Log[(int)committed - 1].Term == view.Node.Core.Term || isHeldByAll, "own-term", view,
            $"commits {committed} of term {view.Log[(int)committed - 1].Term} by counting");
        if (isMajority)
        {
            // One input may commit a voter set change and propose the next one.
            var isCommitted = false;
            for (var end = (ulong)view.Log.Count; !isCommitted && view.VoterSetAt(end) is { } voterSet; end = voterSet.Index - 1)
            {
                var acks = voterSet.VoterSet.Members.Count(m => m == view.Node.Member || leadership.Acknowledged.GetValueOrDefault(m) >= committed);
                isCommitted = acks >= (voterSet.VoterSet.Members.Length / 2) + 1;
                if (voterSet.Index <= view.Committed.Index.Value)
                    break;
            }

            Require(isCommitted, "QUORUM", view, $"commits {committed} without a quorum of the roster");
            var holders = 1 + leadership.Acknowledged.Count(ack => ack.Key != view.Node.Member && ack.Value > 0);
            Require(!view.Committed.Index.IsZero || holders >= view.Node.Settings.InitialVoterCount, "FOUNDING", view, $"commits the first roster with {holders} voters");
            return;
        }

        leadership.Committee[view.Node.Member] = (ulong)view.Log.Count;
        var counted = leadership.Committee.Values.Count(v => v >= committed);
        Require(counted >= (leadership.Committee.Count / 2) + 1, "committee", view, $"commits {committed} by {counted} of {leadership.Committee.Count}");
    }

    private void CheckFollowerCommit(NodeView view, ulong committed, in ClusterInput input)
    {
        if (view.Node.Core.Leader is not { } peer || ProcessOf(peer) is not { } leader || !_views.TryGetValue(leader, out var theirs)
            || leader.Core.Role != RaftRole.Leader || leader.Core.Term != view.Node.Core.Term)
            return;

        // Within one turn it may have committed under a leader that it has left since.
        if (view.Inputs > 1 && (view.Leader != peer || view.Term != view.Node.Core.Term))
            return;
        Require(input.Kind == InputKind.Message || view.Inputs > 1, "verified-index", view, "commits without hearing from anybody");
        Require(committed <= leader.Core.Committed.Index.Value, "verified-index", view, $"commits {committed}, its leader {leader.Core.Committed}");
        for (var i = 0; IsWithinFaultTolerance && i < (int)committed; i++)
        {
            Require(IsSame(view.Log[i], theirs.Log[i]), "online", view,
                $"commits under the leader {leader.Name}, whose log differs at {i + 1}");
        }
    }

    // Leader Completeness: a leader's log contains every entry committed in an earlier term.
    private void CheckCompleteness(NodeView view, Term term)
    {
        for (ulong i = 1; i <= _greatestCommitted; i++)
        {
            (var entry, var committedIn) = _committed[i];
            if (committedIn < term)
                Require(i <= (ulong)view.Log.Count && IsSame(view.Log[(int)i - 1], entry), "leader-has-commits", view,
                    $"leads term {term} without entry {i}, committed in term {committedIn}");
        }
    }
}
