using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft.Oracle;

// Checks outgoing messages and the responses to incoming ones.
internal sealed partial class RaftOracle
{
    // When forwarded reads arrived, and the term that they carried.
    private readonly Dictionary<(ClusterNode Node, PeerId Asker, ulong Request), (long Step, Term? Term)> _forwarded = [];

    // The incarnation that sent each forwarded read.
    private readonly Dictionary<(ClusterNode Node, PeerId Asker, ulong Request), GroupMember> _askers = [];

    private void RecordAcknowledgement(NodeView view, Candidacy leadership, ClusterNode from, in AppendEntriesResponse response)
    {
        var index = Math.Min(response.LastIndex.Value, (ulong)view.Log.Count);
        leadership.HeardAt[view.MemberIdOf(from)] = view.Node.Now;
        if (response.Tail.Round is { } round)
            leadership.Answered[view.MemberIdOf(from)] = Math.Max(leadership.Answered.GetValueOrDefault(view.MemberIdOf(from)), round);
        if (isMajority && response.Vote == Vote.Granted)
            leadership.Acknowledged[view.MemberIdOf(from)] = Math.Max(leadership.Acknowledged.GetValueOrDefault(view.MemberIdOf(from)), index);
        else if (!isMajority && response.Vote == Vote.Granted)
            leadership.Committee[view.MemberIdOf(from)] = Math.Max(leadership.Committee.GetValueOrDefault(view.MemberIdOf(from)), index);
        else if (!isMajority && response.Vote == Vote.Abstained)
            leadership.Committee.Remove(view.MemberIdOf(from));
    }

    private void CheckAnswer(NodeView view, in ClusterInput input)
    {
        if (input.Kind != InputKind.Message)
            return;
        var message = input.Message!;
        switch ((RaftMessageKind)message[0])
        {
            case RaftMessageKind.RequestVote when _expected is { } expected:
                CheckVote(view, input.From!, expected);
                break;
            case RaftMessageKind.RequestVoteResponse when RequestVoteResponse.TryRead(message, true, out var vote):
                CheckTermAdopted(view, vote.Term);
                break;
            case RaftMessageKind.AppendEntriesResponse
                when AppendEntriesResponse.TryRead(message, true, out var response):
                CheckTermAdopted(view, response.Term);
                break;
            case RaftMessageKind.AppendEntries
                when AppendEntries.TryRead(message, view.IsExtended(input.From!), out var entries):
                CheckTermAdopted(view, entries.Term);
                CheckFollowing(view, input.From!, entries);
                break;
            case RaftMessageKind.StateSync:
                CheckServing(view, input.From!, message);
                break;
        }
    }

    // A node must adopt any higher term that it sees.
    private static void CheckTermAdopted(NodeView view, Term term) =>
        Require(view.Node.Core.Term >= term, "TERM", view, $"hears of term {term} and stays in its own");

    private void CheckFollowing(NodeView view, ClusterNode from, in AppendEntries entries)
    {
        var core = view.Node.Core;
        AppendEntriesResponse? answer = null;
        foreach ((var to, var message) in view.Outbox)
        {
            if (to == from.Peer && (RaftMessageKind)message[0] == RaftMessageKind.AppendEntriesResponse
                && AppendEntriesResponse.TryRead(message, true, out var response))
                answer = response;
        }

        if (entries.Term < view.Term)
        {
            Require(answer is { Vote: Vote.Denied } stale && stale.Term == view.Term && stale.LastIndex == view.Last.Index, "stale-told", view,
                $"does not tell {from.Name} that its term {entries.Term} is over");
            return;
        }

        var isRival = view.IsRival(from, entries.Term);
        var follows = !isRival && core.Role == RaftRole.Follower && core.Leader == from.Peer && core.Term == entries.Term;
        var wasAccepted = view.Follows(from, entries.Term);
        if (!isMajority && isRival && MayCampaign(view) && view.HasCampaigned)
            Require(core.Term > entries.Term || core.Role == RaftRole.Candidate, "RIVAL", view, $"sees two leaders in term {entries.Term}");
        Require(view.Role != RaftRole.Leader || view.Term != entries.Term || core.Role != RaftRole.Leader || core.Term > entries.Term, "RIVAL", view,
            $"leads term {entries.Term} beside {from.Name}");
        var refuses = !isMajority && !wasAccepted && MustRefuse(view, entries);
        Require(!refuses || !follows, "refusal", view, $"follows {from.Name}, which lacks what is committed here and is not ahead");
        Require(follows || refuses || isRival, "FOLLOW", view, $"does not follow {from.Name}, which leads term {entries.Term}");
        if (!follows)
            return;
        var highest = wasAccepted ? view.HighestRound : 0;
        view.HighestRound = highest is { } before ? Math.Max(before, entries.Tail.Round ?? 0) : null;
        CheckConsistent(view, from, entries);
        if (!view.IsAuthorized)
            return;
        if (core.IsOnline)
        {
            var verified = entries.EndIndex.Value;
            var isForged = entries.LeaderCommit > entries.EndIndex;
            Require(isMajority || isForged || LeaderOf(view, from.Peer) is not { } theirs || core.Committed.Index.Value <= (ulong)theirs.Log.Count,
                "FOLLOW", view, $"shows what its leader {from.Name} lacks");
            Require(core.Committed.Index.Value >= Math.Min(entries.LeaderCommit.Value, verified), "COMMIT", view,
                $"does not commit {entries.LeaderCommit} with {from.Name}");
            Require(answer is null || answer.Value.LastIndex.Value >= verified, "verified-index", view, $"acknowledges {answer?.LastIndex}, not {verified}");
            Require(answer is not null, "answers", view, $"does not answer {from.Name}");
            var expected = isMajority ? view.Node.Settings.IsVoter ? Vote.Granted : Vote.Abstained
                : view.Node.Machine.Preference.IsObserver ? Vote.Abstained : Vote.Granted;
            Require(answer!.Value.Vote == expected, "who-counts", view, $"answers {answer.Value.Vote} to {from.Name}");
        }
        else if (isMajority)
        {
            Require(answer is { Vote: Vote.Denied }, "DENIED", view, $"does not tell {from.Name} that its log differs");
            Require(answer!.Value.LastIndex == core.Committed.Index, "DENIED", view, $"denies with {answer.Value.LastIndex}");
        }

        if (isMajority && answer is { } sentResponse && entries.Tail.Round is { } round)
            Require(sentResponse.Tail.Round >= round && sentResponse.Tail.Round >= (view.HighestRound ?? 0), "ROUND", view,
                $"answers round {sentResponse.Tail.Round}, not {view.HighestRound ?? round}");
    }

    // Acknowledgements are cumulative: a follower that is online after a turn must have acknowledged all entries of that turn.
    private static void CheckTurn(NodeView view, int inputs)
    {
        var core = view.Node.Core;
        if (inputs > 1)
            view.HighestRound = null;
        if (inputs == 1 || core.Role != RaftRole.Follower || !core.IsOnline || core.Leader is not { } leader
            || !view.Ends.TryGetValue((leader, core.Term), out var end))
            return;

        // Another incarnation with the leader's peer id is a rival leader.
        var isSame = view.Role == RaftRole.Follower && view.Leader == leader && view.Term == core.Term;
        if (isSame && view.Senders[(leader, core.Term)] != view.Accepted)
            return;
        AppendEntriesResponse? sentResponse = null;
        foreach ((var to, var message) in view.Outbox)
        {
            if (to == leader && (RaftMessageKind)message[0] == RaftMessageKind.AppendEntriesResponse
                && AppendEntriesResponse.TryRead(message, true, out var response))
                sentResponse = response;
        }

        Require(sentResponse is { } last && last.Term == core.Term && last.LastIndex.Value >= end, "answers", view,
            $"answers {sentResponse?.LastIndex} to what ends at {end}");
    }

    private static void NoteAppendEntries(NodeView view, ClusterNode from, in AppendEntries entries)
    {
        view.Ends[(from.Peer, entries.Term)] = entries.EndIndex.Value;
        view.Commits[(from.Peer, entries.Term)] =
            Math.Max(entries.LeaderCommit.Value, view.Commits.GetValueOrDefault((from.Peer, entries.Term)));
        if (entries.Tail.Round is { } round)
            view.Rounds[(from.Peer, entries.Term)] = Math.Max(round, view.Rounds.GetValueOrDefault((from.Peer, entries.Term)));
    }

    // A follower whose log matches the leader's at the previous index must be online immediately.
    private void CheckConsistent(NodeView view, ClusterNode from, in AppendEntries entries)
    {
        var previous = (int)entries.Previous.Index.Value;
        var isUnknown = HasPlain || entries.Tail.Lineage is null || view.IsLineageUnknown || view.LineageId != entries.Tail.Lineage;
        if (!isMajority && (HasPlain || (entries.Previous.Term == Term.One && isUnknown)))
            return;
        var isRunning = view.Node.Core.State == RaftState.Running && view.IsAuthorized;
        if (!isRunning || !IsWithinFaultTolerance || LeaderOf(view, from.Peer) is not { } theirs || theirs.Log.Count < previous)
            return;
        var had = previous == 0 || (previous <= view.RetainedLength && IsSame(view.Log[previous - 1], theirs.Log[previous - 1]));
        Require(!had || view.Node.Core.IsOnline, "FOLLOW", view, $"has what {from.Name} has at {previous} and does not follow it");
    }

    private bool MustRefuse(NodeView view, in AppendEntries entries)
    {
        if (view.Precedence != 0)
            return view.Precedence < 0 && MayCampaign(view);
        if (!MayCampaign(view) || entries.EndIndex >= view.Committed.Index)
            return false;
        var end = entries.Previous;
        foreach (var entry in entries.Entries)
            end = new LogCursor(entry.Term, end.Index.Next);
        return end < view.Last;
    }

    private void CheckOutbox(NodeView view)
    {
        foreach ((var to, var message) in view.Outbox)
        {
            // A restarted peer has sent nothing yet, so it must not receive responses that were meant for its previous process.
            if (to is { } successor && view.Replaced.Contains(successor))
                Require((RaftMessageKind)message[0] is RaftMessageKind.AppendEntries or RaftMessageKind.StateSync, "ANSWER", view,
                    $"sends the successor of {successor} an answer to what that one has said");
            switch ((RaftMessageKind)message[0])
            {
                case RaftMessageKind.AppendEntriesResponse
                    when AppendEntriesResponse.TryRead(message, true, out var response):
                    CheckVerified(view, to, response);
                    break;
                case RaftMessageKind.AppendEntries when AppendEntries.TryRead(message, true, out var entries):
                    CheckEntries(view, entries);
                    if (entries.Entries.Count == 0)
                        CheckSide(view, entries.Tail.Side, entries.LeaderCommit);
                    break;
                case RaftMessageKind.RequestVote when RequestVote.TryRead(message, true, out var request):
                    view.Campaigns.Add(request.Term);
                    CheckRequest(view, to, request);
                    CheckSide(view, request.Side, view.Committed.Index);
                    break;
                case RaftMessageKind.Forward when to is { } caller:
                    CheckForwardAnswer(view, caller, message);
                    break;
            }
        }

        CheckReplay(view);
    }

    // A candidate must broadcast its vote request with its last log position.
    private static void CheckRequest(NodeView view, PeerId? to, in RequestVote request)
    {
        Require(to is null && request.Candidate == view.Node.Peer, "CAMPAIGN", view, "does not ask everybody for itself");
        if (view.Inputs > 1 || view.IsTruncated)
            return;
        var last = view.RetainedLength == 0 ? LogCursor.Zero : new LogCursor(view.Log[view.RetainedLength - 1].Term, new LogIndex((ulong)view.RetainedLength));
        Require(request.Last == last, "CAMPAIGN", view, $"campaigns with the log {request.Last}, it has {last}");
    }

    // Acknowledged entries must be in the log and match the leader's.
    private void CheckVerified(NodeView view, PeerId? to, in AppendEntriesResponse response)
    {
        if (to is not { } leading)
            throw Violation("ANSWER", view, "answers its leader to everybody");
        Require(response.Tail.Round is not { } round || round <= view.Rounds.GetValueOrDefault((leading, response.Term)), "ROUND", view,
            $"answers round {response.Tail.Round}, which it has not heard");
        Require(response.Vote == Vote.Denied || view.Commits.ContainsKey((leading, response.Term)), "ANSWER", view,
            $"accepts what a leader of term {response.Term} sent, and has not heard one");
        if (response.Vote == Vote.Denied || response.Term != view.Node.Core.Term)
            return;
        var index = response.LastIndex.Value;
        Require(index <= (ulong)view.Log.Count, "verified-index", view, $"acknowledges {index}, its log ends at {view.Log.Count}");
        if (!IsWithinFaultTolerance || ProcessOf(leading) is not { } leader || leader.Core.Role != RaftRole.Leader
            || leader.Core.Term != response.Term || !_views.TryGetValue(leader, out var theirs))
            return;
        Require(index <= (ulong)theirs.Log.Count, "verified-index", view, $"acknowledges {index}, the leader's log ends at {theirs.Log.Count}");
        for (var i = 0; i < (int)index; i++)
            Require(IsSame(view.Log[i], theirs.Log[i]), "verified-index", view, $"acknowledges {index} to {leader.Name}, whose entry {i + 1} differs");
    }

    private void CheckEntries(NodeView view, in AppendEntries entries)
    {
        if (isMajority && view.Candidacy is { } leadership && entries.Term == leadership.Term)
        {
            Require(entries.Tail.Round is not null, "ROUND", view, "sends entries without a round");
            leadership.RoundSentAt.TryAdd(entries.Tail.Round!.Value, Step);
        }

        if (!isMajority && entries.Term == view.Node.Core.Term)
            Require(entries.Tail.Lineage == (entries.EndIndex.IsZero ? null : view.Node.Core.BootstrapLineage), "founding", view,
                "sends entries under another founding than theirs");

        // Later entries of the same step may be committed already; nothing beyond what is committed is ever announced.
        Require(entries.LeaderCommit <= view.Node.Core.Committed.Index, "COMMIT", view, $"announces {entries.LeaderCommit} as committed");
    }

    // A leader offers its whole log, a follower its committed entries, and an offline node nothing. Plain members may be offered a prefix.
    private static void CheckAvailability(NodeView view, LogRange range, bool isPlain)
    {
        var core = view.Node.Core;
        if (view.Inputs > 1)
            return;
        var expected = core.Role == RaftRole.Leader ? (ulong)view.Log.Count : core.IsOnline ? core.Committed.Index.Value : 0;

        // A leader may append a voter set change after its response, in the same turn.
        var isBefore = core.Role == RaftRole.Leader && range.End.Value == (ulong)view.RetainedLength;
        Require(range.End.Value == expected || isBefore || (isPlain && range.End.Value < expected), "serving", view, $"offers up to {range.End}, not {expected}");
    }

    private TimeSpan QuorumDeadline(NodeView view)
    {
        if (view.Candidacy is not { ElectedAtIndex: not null } leadership || view.VoterSetAt(ulong.MaxValue) is not { } config)
            return TimeSpan.MaxValue;
        List<TimeSpan> heard = [];
        foreach (var member in config.VoterSet.Members)
        {
            var at = member == view.Node.Member ? TimeSpan.MaxValue : leadership.HeardAt.GetValueOrDefault(member, leadership.ElectedAt);
            heard.Add(at < leadership.ElectedAt ? leadership.ElectedAt : at);
        }

        heard.Sort();
        var quorum = heard[^((heard.Count / 2) + 1)];
        if (AwaitsFirstCommit(view))
        {
            var bootstrapQuorum = view.Bonds.Values.Where(static b => b.IsVoter).Select(b => leadership.HeardAt.GetValueOrDefault(b.Member))
                .Append(TimeSpan.MaxValue).OrderDescending().ElementAtOrDefault(view.Node.Settings.InitialVoterCount - 1);
            quorum = Later(bootstrapQuorum < quorum ? bootstrapQuorum : quorum, leadership.ElectedAt);
        }

        return quorum == TimeSpan.MaxValue ? quorum : quorum + view.Node.Settings.ElectionTimeout;
    }

    // CheckQuorum: a Majority leader must step down when no quorum responds. This does not apply to Available.
    private void CheckLeader(NodeView view, in ClusterInput input, int inputs)
    {
        var gaveUp = isMajority && inputs == 1 && input.Kind == InputKind.Timer && view.Role == RaftRole.Leader
            && view.Node.Core.Role != RaftRole.Leader && view.VoterSetAt(ulong.MaxValue)?.VoterSet.Contains(view.Node.Member) == true;
        Require(!gaveUp || view.Node.Now >= QuorumDeadline(view), "CHECK-QUORUM", view, "gives up although a quorum answers");

        if (isMajority && input.Kind == InputKind.Timer && view.Node.Core.Role == RaftRole.Leader
            && view.Role == RaftRole.Leader && view.Term == view.Node.Core.Term)
            Require(view.Node.Now <= QuorumDeadline(view), "CHECK-QUORUM", view, "leads although no quorum answers");
        if (input.Kind == InputKind.BondUp && view.Node.Core.Role == RaftRole.Leader)
            Require(HasSent(view, RaftMessageKind.AppendEntries), "HEARTBEAT", view, "does not greet a new bond");
    }

    // A strong read is answered only after a quorum has answered a round that began after the read arrived. The member that
    // forwarded the read in the leader's term counts toward that quorum, for its own read only.
    private void CheckReads(NodeView view, in ClusterInput input)
    {
        if (!isMajority)
            return;
        if (input.Kind == InputKind.Message && ForwardedQuery(input.Message!) is { } arrived)
        {
            _forwarded[(view.Node, input.From!.Peer, arrived.RequestId)] = (Step, arrived.Term);
            _askers[(view.Node, input.From.Peer, arrived.RequestId)] = view.MemberIdOf(input.From);
        }

        if (view.Candidacy is not { ElectedAtIndex: not null } leadership || view.Node.Core.Role != RaftRole.Leader)
            return;
        foreach (var token in History.AnsweredNow(view.Node))
            CheckConfirmed(view, leadership, History.StartStepOf(token), null);
        foreach ((var to, var message) in view.Outbox)
        {
            if (to is { } asker && (RaftMessageKind)message[0] == RaftMessageKind.Forward
                && ForwardMessage.Read(message, true) is ForwardMessage.QueryResponse answer
                && _forwarded.TryGetValue((view.Node, asker, answer.RequestId), out var asked))
                CheckConfirmed(view, leadership, asked.Step, asked.Term == leadership.Term ? _askers[(view.Node, asker, answer.RequestId)] : null);
        }
    }

    private static ForwardMessage.Query? ForwardedQuery(byte[] message) => (RaftMessageKind)message[0] == RaftMessageKind.Forward
        && ForwardMessage.Read(message, true) is ForwardMessage.Query query ? query : null;

    private static void CheckConfirmed(NodeView view, Candidacy leadership, long askedAt, GroupMember? confirmingSender)
    {
        if (view.VoterSetAt(ulong.MaxValue) is not { } config)
            return;
        Require(view.Node.Core.Committed.Term == view.Node.Core.Term, "READ", view, "answers before an entry of its term is committed");
        var confirmed = config.VoterSet.Members.Count(m => m == view.Node.Member || m == confirmingSender
            || (leadership.Answered.TryGetValue(m, out var round) && leadership.RoundSentAt.TryGetValue(round, out var sent) && sent >= askedAt));
        Require(confirmed >= (config.VoterSet.Members.Length / 2) + 1, "READ", view,
            $"answers a read that {confirmed} of {config.VoterSet.Members.Length} have confirmed");
    }
}
