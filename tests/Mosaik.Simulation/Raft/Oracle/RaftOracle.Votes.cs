using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft.Oracle;

// Candidacies, votes and elections.
internal sealed partial class RaftOracle
{
    private const ulong Stripes = 1UL << 20;
    private readonly Dictionary<Term, GroupMember> _leaders = [];

    private ExpectedVote? _expected;

    // Updates the oracle's model for an incoming message, and computes the expected vote.
    private void OnMessage(NodeView view, ClusterNode from, byte[] message)
    {
        _expected = null;
        switch ((RaftMessageKind)message[0])
        {
            case RaftMessageKind.RequestVote when RequestVote.TryRead(message, true, out var request):
                NoteBootstrapped(view, from, request.Last.Index);
                _expected = isMajority ? ExpectMajority(view, from, request) : ExpectAvailable(view, from, request);
                break;
            case RaftMessageKind.AppendEntries
                when AppendEntries.TryRead(message, view.IsExtended(from), out var entries):
                view.HeardFrom.Add((from.Peer, entries.Term));
                view.Senders[(from.Peer, entries.Term)] = view.MemberIdOf(from);
                NoteBootstrapped(view, from, entries.EndIndex);
                NoteAppendEntries(view, from, entries);
                if (entries.Entries.Count == 0)
                    view.Sides[from.Peer] = entries.Tail.Side;
                view.Precedence = view.Inputs > 1 ? 0 : Precedence(view, view.Sides.GetValueOrDefault(from.Peer), entries.Tail.Lineage);
                if (entries.Entries.Count > 0)
                    _lastProgressAt[view.Node] = view.Node.Now;
                break;
            case RaftMessageKind.Forward:
                NoteForward(view, from, ForwardMessage.Read(message, view.IsExtended(from)));
                break;
            case RaftMessageKind.RequestVoteResponse when RequestVoteResponse.TryRead(message, true, out var vote):
                Require(vote.Vote != Vote.Granted || view.Campaigns.Contains(vote.Term), "ANSWER", view,
                    $"gets a vote of {from.Name} in term {vote.Term}, for which this process has not asked");
                if (view.Candidacy is { } candidacy && vote.Term == candidacy.Term)
                    RecordVote(view, candidacy, from, vote.Vote);
                break;
            case RaftMessageKind.StateSync:
                NoteReplay(view, from.Peer, message);
                break;
            case RaftMessageKind.AppendEntriesResponse
                when AppendEntriesResponse.TryRead(message, true, out var response):
                if (view.Candidacy is { ElectedAtIndex: not null } leadership && response.Term == leadership.Term)
                    RecordAcknowledgement(view, leadership, from, response);
                break;
        }
    }

    private static void NoteBootstrapped(NodeView view, ClusterNode from, LogIndex last)
    {
        if (from.Settings.IsVoter && !last.IsZero)
            view.Bootstrapped.Add(from.Peer);
    }

    private static void RecordVote(NodeView view, Candidacy candidacy, ClusterNode from, Vote vote)
    {
        if (!candidacy.Requested.Contains(view.MemberIdOf(from)) && candidacy.ElectedAtIndex is null)
            return;
        if (vote == Vote.Granted)
            candidacy.Granted.Add(view.MemberIdOf(from));
        else if (vote == Vote.Abstained)
            candidacy.Abstained.Add(view.MemberIdOf(from));
        if (candidacy.ElectedAtIndex is not { } elected || view.Node.Settings.IsMajorityMode)
            return;
        if (vote == Vote.Granted)
            candidacy.Committee[view.MemberIdOf(from)] = Math.Max(candidacy.Committee.GetValueOrDefault(view.MemberIdOf(from)), elected);
        else if (vote == Vote.Abstained)
            candidacy.Committee.Remove(view.MemberIdOf(from));
    }

    private ExpectedVote ExpectAvailable(NodeView view, ClusterNode from, in RequestVote request)
    {
        var core = view.Node.Core;
        if (request.Term < view.Term)
            return new ExpectedVote(view.Term, Vote.Denied, IsRecorded: false);
        var vote = request.Term > view.Term ? null : view.Vote;
        var precedence = Precedence(view, request.Side, request.Lineage);
        var losesMerge = core.State == RaftState.Diverged || precedence > 0;
        var isBehind = (vote is null || vote == view.MemberIdOf(from)) && (request.Last < view.Last || precedence < 0) && !losesMerge;
        Vote answer;
        var recorded = true;
        if (vote is not null && vote != view.MemberIdOf(from))
            (answer, recorded) = (Vote.Denied, false);
        else if (isBehind)
            (answer, recorded) = (Vote.Denied, false);
        else if (view.Node.Age < view.Node.Settings.BootstrapDelay || view.Last != request.Last
            || view.Node.Machine.Preference.IsObserver || losesMerge)
            answer = Vote.Abstained;
        else
            answer = Vote.Granted;
        return new ExpectedVote(request.Term, answer, recorded)
        {
            IsBehind = isBehind,
            MayAbstain = isBehind && view.Node.Machine.Preference.IsObserver,
        };
    }

    private ExpectedVote? ExpectMajority(NodeView view, ClusterNode from, in RequestVote request)
    {
        var config = view.VoterSetAt(ulong.MaxValue);
        var isOutsider = config is { } known && !known.VoterSet.Contains(view.MemberIdOf(from));
        if (isOutsider && request.Last < view.Last)
            return ExpectIgnoredNonVoter(view, request.Term);
        var isIgnored = false;
        if (request.Term > view.Term)
            isIgnored = view.Role == RaftRole.Leader ? view.Node.Now < QuorumDeadline(view) : HasLiveLeader(view);
        if (isIgnored)
            return new ExpectedVote(default, default, IsRecorded: false) { IsSilent = true };
        if (request.Term < view.Term)
            return new ExpectedVote(view.Term, Vote.Denied, IsRecorded: false);
        if (!view.Node.Settings.IsVoter)
            return new ExpectedVote(request.Term, Vote.Abstained, IsRecorded: false);
        var isNew = request.Term > view.Term;
        var vote = isNew ? null : view.Vote;
        var role = isNew ? RaftRole.Follower : view.Role;
        var isGranted = (vote is null || vote == view.MemberIdOf(from)) && request.Last >= view.Last && role == RaftRole.Follower;
        return new ExpectedVote(request.Term, isGranted ? Vote.Granted : Vote.Denied, isGranted)
        {
            IsBehind = (vote is null || vote == view.MemberIdOf(from)) && request.Last < view.Last,
        };
    }

    // The request of a lagging non-voter gets no response. If there is no leader, this node must campaign in a higher term, because the
    // non-voter uses up other members' votes in every term in which it asks first.
    private ExpectedVote ExpectIgnoredNonVoter(NodeView view, Term asked)
    {
        var isBefore = view.Role == RaftRole.Follower ? asked >= view.Term : asked > view.Term;
        var mustExceedTerm = isBefore && view.Inputs == 1 && view.Role != RaftRole.Leader && !HasLiveLeader(view) && MayCampaign(view);
        if (mustExceedTerm || view.Inputs > 1)
            view.NonVoterTerms.Add(asked);
        if (mustExceedTerm && asked > view.TermToExceed)
            view.TermToExceed = asked;
        return new ExpectedVote(default, default, IsRecorded: false) { IsSilent = true, IsBehind = mustExceedTerm };
    }

    private bool HasLiveLeader(NodeView view) => view.Leader is { } leader && view.Role == RaftRole.Follower
        && view.Bonds.ContainsKey(leader)
        && view.LeaderHeardAt != TimeSpan.MinValue
        && view.Node.Now < view.LeaderHeardAt + view.Node.Settings.ElectionTimeout;

    private void CheckVote(NodeView view, ClusterNode from, ExpectedVote expected)
    {
        RequestVoteResponse? answer = null;
        foreach ((var to, var message) in view.Outbox)
        {
            if (to == from.Peer && (RaftMessageKind)message[0] == RaftMessageKind.RequestVoteResponse
                && RequestVoteResponse.TryRead(message, true, out var response))
                answer = response;
        }

        if (expected.IsSilent)
        {
            Require(answer is null && view.Node.Core.Term == view.Term, "STICKY", view,
                $"lets itself be disturbed by the candidate {from.Name}");
            return;
        }

        Require(answer is not null, "stale-told", view, $"does not answer the candidate {from.Name}");
        if (expected.MayAbstain && answer!.Value.Vote == Vote.Abstained)
            _expected = expected = expected with { Vote = Vote.Abstained, IsRecorded = true };
        Require(answer!.Value.Term == expected.Term && answer.Value.Vote == expected.Vote, "VOTE", view,
            $"answers {answer.Value.Vote} in term {answer.Value.Term} to {from.Name}, the rules say {expected.Vote} in {expected.Term}");
        Require(!expected.IsRecorded || view.Node.Core.Term > expected.Term || view.Node.Core.VotedFor == view.MemberIdOf(from), "vote-recorded", view,
            $"does not record its answer to {from.Name}");
    }

    private void CheckCandidacy(NodeView view, in ClusterInput input, int inputs)
    {
        var node = view.Node;
        var core = node.Core;
        var campaigns = core.Term > view.Term && core.VotedFor == node.Member;
        if (!campaigns)
        {
            var isDue = input.Kind == InputKind.Timer && node.Now >= view.ElectionDeadline && view.Role != RaftRole.Leader;
            if (isDue && HasToCampaign(view))
                throw Violation("CAMPAIGN", view, "does not campaign although its timer has fired");
            var isOver = isDue && (view.HasCampaigned || node.Age >= LatestFirstElection(node));
            Require(!isOver || (core.Leader is null && core.Role == RaftRole.Follower), "CAMPAIGN", view,
                "keeps a leader that it has not heard for an election time-out");
            return;
        }

        GroupMember[] bonded = [.. view.Bonds.Values.Select(b => b.Member)];
        view.Candidacy = new Candidacy(core.Term, node.Member, bonded);
        var first = (node.Settings.BootstrapDelay + node.Settings.ElectionTimeout) * node.Machine.Preference.Factor;
        Require(view.HasCampaigned || node.Age >= first, "first-candidacy", view, $"campaigns first at the age of {node.Age}, not {first}");
        view.HasCampaigned = true;
        Require(!node.Machine.Preference.IsObserver, "who-counts", view, "campaigns as an observer");
        Require(view.IsAuthorized, "who-counts", view, "campaigns without tickets");
        Require(core.State == RaftState.Running, "DIVERGED", view, "campaigns with a state that the group does not have");
        Require(core.Role == RaftRole.Leader || bonded.Length == 0 || HasSent(view, RaftMessageKind.RequestVote), "CAMPAIGN", view,
            "asks nobody for a vote");
        var known = view.Term;
        if (input.Kind == InputKind.Message && (RaftMessageKind)input.Message![0] == RaftMessageKind.AppendEntries
            && AppendEntries.TryRead(input.Message, view.IsExtended(input.From!), out var entries) && entries.Term > known)
            known = entries.Term;
        if (isMajority)
        {
            Require(node.Settings.IsVoter, "who-counts", view, "campaigns as a learner");
            var isNext = core.Term == known.Next || view.NonVoterTerms.Any(a => a > known && core.Term == a.Next);
            Require((isNext && core.Term > view.TermToExceed) || (inputs > 1 && core.Term > known), "TERM", view,
                $"takes term {core.Term} after {known}, an outsider {view.TermToExceed}");
            Require(view.Log.Count > 0 || MayBootstrap(view), "FOUNDING", view,
                $"wants to found the group among {ConnectedVoters(view)} voters, {view.Bootstrapped.Count} of which have a log");
        }
        else if (known.IsZero)
        {
            Require(core.Term == Term.One || inputs > 1, "founding", view, $"takes term {core.Term} as the founding one");
        }
        else
        {
            view.Stripe ??= core.Term.Value % Stripes;
            Require(core.Term.Value % Stripes == view.Stripe && (core.Term.Value - known.Value <= Stripes || inputs > 1), "founding", view,
                $"takes term {core.Term} after {known}, its stripe is {view.Stripe}");
        }
    }

    private bool HasToCampaign(NodeView view)
    {
        var node = view.Node;
        if (!MayCampaign(view))
            return false;
        var factor = node.Machine.Preference.Factor * 3;
        var latest = (node.Settings.BootstrapDelay + node.Settings.ElectionTimeout + node.Settings.ElectionTimeoutJitter) * factor;
        if (!view.HasCampaigned && node.Age < latest)
            return false;
        if (!isMajority)
            return true;
        return node.Settings.IsVoter && (view.Log.Count > 0 || MayBootstrap(view));
    }

    private static bool MayBootstrap(NodeView view) =>
        ConnectedVoters(view) >= view.Node.Settings.InitialVoterCount && ConnectedVoters(view) <= MaxBootstrapVoters(view) && view.Bootstrapped.Count == 0;

    private static int MaxBootstrapVoters(NodeView view) => (2 * view.Node.Settings.InitialVoterCount) - 1;

    // Until a member knows that the first roster is committed, its elections and commits need n voters.
    private static bool IsBootstrapping(NodeView view) => view.VoterSetAt(view.Node.Core.Committed.Index.Value) is null;

    private static int ConnectedVoters(NodeView view) => 1 + view.Bonds.Values.Count(b => b.IsVoter);

    private void CheckElection(NodeView view)
    {
        var node = view.Node;
        if (view.Candidacy is not { ElectedAtIndex: null } candidacy)
            return;
        if (node.Core.Role == RaftRole.Candidate && node.Core.Term == candidacy.Term)
            Require(!IsElected(view, candidacy), "ELECT", view, "has the votes it needs and does not lead");
        if (node.Core.Role != RaftRole.Leader)
            return;
        var term = node.Core.Term;
        candidacy.ElectedAt = node.Now;
        var elected = (ulong)(isMajority ? view.Log.Count : view.RetainedLength);
        if (isMajority)
        {
            Require(view.Log.Count > 0 && view.Log[^1].Term == term, "NO-OP", view, "begins its term without an entry of its own");
            while (elected > 0 && view.Log[(int)elected - 1].Term == term)
                elected--;
            Require((EntryKind)view.Log[(int)elected].Bytes.Span[0] is EntryKind.NoOp or EntryKind.Bootstrap, "NO-OP", view,
                "begins its term with a command");
            if (view.VoterSetAt(elected) is { } config)
            {
                var votes = config.VoterSet.Members.Count(candidacy.Granted.Contains);
                Require(votes >= (config.VoterSet.Members.Length / 2) + 1, "QUORUM", view,
                    $"is elected by {votes} of the {config.VoterSet.Members.Length} members");
            }

            var isFounding = elected == 0 || IsBootstrapping(view);
            Require(!isFounding || candidacy.Granted.Count >= node.Settings.InitialVoterCount, "FOUNDING", view,
                $"founds the group with {candidacy.Granted.Count} votes");
        }
        else
        {
            var counted = candidacy.Requested.Count(m => !candidacy.Abstained.Contains(m));
            var votes = candidacy.Requested.Count(candidacy.Granted.Contains);
            Require(votes >= (counted / 2) + 1, "QUORUM", view, $"is elected by {votes} of {counted}");
            foreach (var member in candidacy.Requested)
            {
                if (view.IsPresent(member) && !view.Replaced.Contains(member.PeerId) && !candidacy.Abstained.Contains(member))
                    candidacy.Committee[member] = candidacy.Granted.Contains(member) ? elected : 0;
            }

            Require(view.Bonds.Count == 0 || HasSent(view, RaftMessageKind.AppendEntries), "HEARTBEAT", view,
                "does not tell anybody at its election");
        }

        candidacy.ElectedAtIndex = elected;
        var isShared = !isMajority && (term == Term.One || (HasPlain && SharedTerms.Contains(term)));
        if (!IsWithinFaultTolerance)
            return;
        if (!isShared && !_leaders.TryAdd(term, node.Member) && _leaders[term] != node.Member)
            throw Violation("one-leader", view, $"leads term {term}, as {_leaders[term]} did");
        CheckCompleteness(view, term);
    }

    // Evaluated after every response. A candidate without peers needs only its own vote.
    private bool IsElected(NodeView view, Candidacy candidacy)
    {
        if (!isMajority)
            return candidacy.Requested.Count(candidacy.Granted.Contains)
                >= (candidacy.Requested.Count(m => !candidacy.Abstained.Contains(m)) / 2) + 1;
        if (IsBootstrapping(view) && candidacy.Granted.Count < view.Node.Settings.InitialVoterCount)
            return false;
        return view.VoterSetAt(ulong.MaxValue) is not { } config || config.VoterSet.Members.Count(candidacy.Granted.Contains) >= QuorumOf(config.VoterSet);
    }

    private static bool HasSent(NodeView view, RaftMessageKind kind) => view.Outbox.Any(o => (RaftMessageKind)o.Message[0] == kind);

    /// <summary>The response that the protocol requires for a vote request.</summary>
    private sealed record ExpectedVote(Term Term, Vote Vote, bool IsRecorded)
    {
        public bool IsSilent { get; init; }

        /// <summary>Whether the vote is denied because the candidate's log is behind the local log.</summary>
        public bool IsBehind { get; init; }

        /// <summary>Whether an abstention is also valid, because an observer does not deny indefinitely.</summary>
        public bool MayAbstain { get; init; }
    }
}
