using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;

namespace Mosaik.Simulation.Raft.Oracle;

// Checks voter sets and the replacement of lost voters.
internal sealed partial class RaftOracle
{
    // The voter sets that a node publishes must match its log.
    private void CheckVoterSets(NodeView view)
    {
        var core = view.Node.Core;
        if (!isMajority)
        {
            Require(core.IsVoterSetComplete == core.IsOnline && core.IsCommittedVoter, "ROSTER", view, "counts voters where there are none");
            return;
        }

        Require(HasSameMembers(core.CurrentVoters, view.VoterSetAt(ulong.MaxValue)?.VoterSet), "ROSTER", view, "counts by another roster than its log has");
        var committed = view.VoterSetAt(core.Committed.Index.Value)?.VoterSet;
        Require(HasSameMembers(core.Voters, committed), "ROSTER", view, "publishes other voters than its committed log has");
        Require(core.IsCommittedVoter == (committed?.Contains(view.Node.Member) == true), "ROSTER", view, "is mistaken about its own role");
        var isComplete = core.IsOnline && committed?.Count == view.Node.Settings.InitialVoterCount && committed.Members.All(view.IsPresent);
        Require(core.IsVoterSetComplete == isComplete, "ROSTER", view, $"says that its roster is {(isComplete ? "not " : "")}complete");
    }

    private static bool HasSameMembers(IReadOnlyList<GroupMember> list, VoterSet? voterSet) =>
        voterSet is null ? list.Count == 0 : list.SequenceEqual(voterSet.Members);

    // Consecutive voter sets differ by one member. At most one change is pending, and a leader proposes it only after committing an entry
    // of its own term.
    private void CheckConfigChange(NodeView view, ulong index)
    {
        (var now, _) = view.VoterSetAt(index)!.Value;   // the entry was just appended
        var n = view.Node.Settings.InitialVoterCount;
        if (view.VoterSetAt(index - 1) is not { } before)
        {
            Require(index == 1 && now.Members.Length == n, "roster-steps", view, $"has a founding entry of {now.Members.Length} at {index}");
            return;
        }

        var added = now.Members.Count(m => !before.VoterSet.Contains(m));
        var removed = before.VoterSet.Members.Count(m => !now.Contains(m));
        Require(added + removed == 1 && now.Members.Length is var k && (k == n || k == n + 1), "roster-steps", view,
            $"has a roster of {now.Members.Length} behind one of {before.VoterSet.Members.Length} at {index}");
        var core = view.Node.Core;
        if (core.Role != RaftRole.Leader || view.Log[(int)index - 1].Term != core.Term)
            return;
        Require(before.Index <= core.Committed.Index.Value, "roster-steps", view, "has two changes of the roster under way");
        Require(core.Committed.Term == core.Term, "roster-proposer", view, "changes the roster before an entry of its term is committed");
        Require(CanCommit(view, now), "PRESENT", view, "proposes a roster of which too few are there and answer");
        if (now.Members.Length > before.VoterSet.Members.Length)
            CheckAddition(view, before.VoterSet, now.Members.First(m => !before.VoterSet.Contains(m)));
        else
            CheckRemoval(view, before, index, before.VoterSet.Members.First(m => !now.Contains(m)));
    }

    private static bool CanCommit(NodeView view, VoterSet voterSet) => view.Candidacy is { } leadership
        && voterSet.Members.Count(m => m == view.Node.Member || (view.IsBonded(m)
            && leadership.HeardAt.TryGetValue(m, out var at) && view.Node.Now - at <= view.Node.Settings.ElectionTimeout)) >= QuorumOf(voterSet);

    private static int QuorumOf(VoterSet voterSet) => (voterSet.Members.Length / 2) + 1;

    // An addition requires a lost voter. The added member must be a bonded, caught-up standby voter.
    private static void CheckAddition(NodeView view, VoterSet before, GroupMember added)
    {
        GroupMember[] lost = [.. before.Members.Where(m => RankOf(view, m) is not null)];
        Require(lost.Length > 0, "REPLACE", view, $"adds {added} although nobody is lost");
        Require(IsStandby(view, before, added), "REPLACE", view, $"adds {added}, which is no spare voter that has answered");
        var min = Math.Min(view.Node.Core.Committed.Index.Value, view.AtHeartbeat.Previous);
        Require(view.Candidacy!.Acknowledged.GetValueOrDefault(added) >= min, "REPLACE", view, $"adds {added}, which is behind {min}");
        Require(lost.Any(l => l.PeerId == added.PeerId) || !lost.Any(l => view.Bonds.TryGetValue(l.PeerId, out var bond) && IsReady(view, before, bond.Member)),
            "REPLACE", view, $"adds {added} although the successor of a lost member is there");
        GroupMember[] ready = [.. view.Bonds.Values.Select(b => b.Member).Where(m => IsReady(view, before, m))];
        Require(lost.Any(l => l.PeerId == added.PeerId) || !ready.Any(m => m.PeerId < added.PeerId), "REPLACE", view,
            $"adds {added} although a smaller one is there");
    }

    private static bool IsStandby(NodeView view, VoterSet voterSet, GroupMember member) => !voterSet.Contains(member)
        && view.Bonds.TryGetValue(member.PeerId, out var bond) && bond.Member == member && bond.IsVoter
        && view.Candidacy?.HeardAt.ContainsKey(member) == true;

    // What was committed two heartbeats ago is enough, so that a voter one round trip behind is not kept out under load.
    private static bool IsReady(NodeView view, VoterSet voterSet, GroupMember member)
    {
        var committed = view.Node.Core.Committed.Index.Value;
        var isExact = view.Candidacy is { WasAlone: false };
        var min = isExact ? Math.Min(committed, view.AtHeartbeat.Previous) : committed;
        return IsStandby(view, voterSet, member) && view.Candidacy!.Acknowledged.GetValueOrDefault(member) >= min;
    }

    // Lost voters are removed in rank order. If all voters are present, the most recently added voter is removed.
    private static void CheckRemoval(NodeView view, (VoterSet VoterSet, ulong Index) before, ulong at, GroupMember gone)
    {
        VoterRemoval[] reasonsByRank = [VoterRemoval.Superseded, VoterRemoval.Departed, VoterRemoval.Absent];
        view.Removals[(at, view.Node.Core.Term)] = RankOf(view, gone) is { } lost ? reasonsByRank[lost.Rank] : VoterRemoval.Surplus;
        var ranks = before.VoterSet.Members.Select(m => RankOf(view, m)).OfType<(int, TimeSpan)>().ToList();
        if (ranks.Count > 0)
        {
            var next = before.VoterSet.Members.First(m => RankOf(view, m) == ranks.Min());
            Require(gone == next, "REPLACE", view, $"removes {gone}; it is the turn of {next}");
            return;
        }

        Require(before.VoterSet.Members.All(view.IsPresent), "REPLACE", view, $"removes {gone} while a member may come back");
        var last = view.ConfigEntries.Find(r => r.Index == before.Index).Entry.Subject;
        Require(gone == last, "REPLACE", view, $"removes {gone}, not {last}, which was added last");
    }

    // The removal order: superseded voters, then departed, then absent (longest absence first). Null if the voter is not lost.
    private static (int Rank, TimeSpan Since)? RankOf(NodeView view, GroupMember member)
    {
        if (view.IsPresent(member))
            return null;
        if (member.PeerId == view.Node.Peer || view.Bonds.ContainsKey(member.PeerId))
            return (0, default);
        if (view.Losses.TryGetValue(member, out var loss) && loss.HasDeparted)
            return (1, default);
        var elected = view.Candidacy?.ElectedAt ?? TimeSpan.Zero;
        var since = loss.At > elected ? loss.At : elected;
        var delay = view.Node.Settings.VoterReplacementDelay;
        return delay >= TimeSpan.Zero && view.Node.Now - since >= delay ? (2, since) : null;
    }

    // A leader must propose a change as soon as it is due.
    private void CheckReplacementDue(NodeView view)
    {
        var core = view.Node.Core;
        var settled = view.Role == RaftRole.Leader && core.Role == RaftRole.Leader && view.Term == core.Term
            && view.Committed.Term == core.Term;
        if (!settled || view.VoterSetAt(ulong.MaxValue) is not { } config || config.Index > view.Committed.Index.Value)
            return;
        var voterSet = config.VoterSet;
        if (!voterSet.Contains(view.Node.Member))
            throw Violation("REMOVED", view, "leads on although it is removed");
        var isAnyLost = voterSet.Members.Any(m => RankOf(view, m) is not null);
        bool isDue;
        if (voterSet.Count <= view.Node.Settings.InitialVoterCount)
        {
            GroupMember[] standbys = [.. view.Bonds.Values.Select(b => b.Member).Where(m => IsStandby(view, voterSet, m))];
            isDue = isAnyLost && standbys.Any(m => IsReady(view, voterSet, m)) && standbys.All(m => CanCommit(view, voterSet.With(m)));
        }
        else
        {
            isDue = (isAnyLost || voterSet.Members.All(view.IsPresent)) && voterSet.Members.All(m => CanCommit(view, voterSet.Without(m)));
        }

        Require(!isDue, "REPLACE", view, "does not propose the change that is due");
    }
}
