using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft.Oracle;

/// <summary>Checks the Raft invariants and protocol rules of a cluster, using its messages and published state.</summary>
/// <remarks>
/// The oracle builds its own model (votes, acknowledgements, rounds) from the delivered messages, and shares no logic with the core. It
/// reports a violation at the step that causes it, long before any data is affected.
/// </remarks>
internal sealed partial class RaftOracle(RaftCluster cluster, bool isMajority) : IClusterObserver
{
    private readonly Dictionary<ClusterNode, NodeView> _views = [];
    private readonly HashSet<ClusterNode> _gone = [];

    /// <summary>The number of inputs so far, which is the simulation's logical clock.</summary>
    public long Step { get; private set; }

    /// <summary>
    /// Whether some members are plain (Rust-compatible). They send no extension block, so the lineage of entries is not always known.
    /// </summary>
    public bool HasPlain { get; init; }

    /// <summary>
    /// Whether a majority of every voter set retains its state. Otherwise the only guarantee is that no process rolls back its own
    /// committed entries.
    /// </summary>
    public bool IsWithinFaultTolerance { get; init; } = true;

    public ClientHistory History { get; } = new();

    public NodeView this[ClusterNode node] => _views[node];

    /// <summary>Stops checking a process that has crashed or terminated.</summary>
    public void Forget(ClusterNode node)
    {
        _views.Remove(node);
        _gone.Add(node);
        History.Crashed(node);
    }

    public void Before(ClusterNode node, in ClusterInput input)
    {
        Step++;
        if (_gone.Contains(node))
            return;
        if (!_views.TryGetValue(node, out var view))
            _views.Add(node, view = new NodeView(node));
        if (view.Inputs++ == 0)
        {
            view.Outbox.Clear();
            if (!view.HoldsCommands)
            {
                view.Submitted.Clear();
                view.CallSizes.Clear();
                view.SubmittedBeforeElection = 0;
            }

            view.HoldsCommands = false;
            view.Replaced.Clear();
            view.ElectionDeadline = node.Core.ElectionDeadline;
            view.TurnBegan = Step - 1;
        }

        NoteSubmitted(view, input);
        view.IsTick = false;
        switch (input.Kind)
        {
            case InputKind.Message:
                OnMessage(view, input.From!, input.Message!);
                break;
            case InputKind.Submit or InputKind.Query:
                History.Begin(node, input, Step);
                break;
            case InputKind.Timer:
                NoteHeartbeat(view);
                NoteOverdueTakeover(view);
                break;
            case InputKind.BondUp:
                view.Bond(input.From!);
                break;
            case InputKind.BondDown:
                view.Unbond(input.From!.Peer, input.HasDeparted);
                break;
            case InputKind.Tickets:
                view.IsAuthorized = input.IsAuthorized;
                break;
        }
    }

    public void Sent(ClusterNode node, PeerId? to, byte[] message)
    {
        if (_views.TryGetValue(node, out var view))
            view.Outbox.Add((to, message));
    }

    public void After(ClusterNode node, in ClusterInput input, int inputs)
    {
        if (!_views.TryGetValue(node, out var view))
            return;
        if (node.Core.State == RaftState.Terminated)
        {
            CheckTermination(view);
            Forget(node);
            return;
        }

        CheckTermAndVote(view, input);
        if (inputs == 1)
            CheckLeadershipStable(view, input);
        CheckCandidacy(view, input, inputs);
        CheckLog(view);
        CheckElection(view);
        CheckCommit(view, input);
        CheckState(view);
        CheckVoterSets(view);
        CheckLineage(view);
        CheckOutbox(view);
        if (inputs == 1)
            CheckAnswer(view, input);
        CheckTurn(view, inputs);
        CheckLeader(view, input, inputs);
        CheckLiveness(view, input, inputs);
        CheckFetches(view, input, inputs);
        CheckTimers(view, input, inputs);
        CheckReads(view, input);
        CheckCalls(view, input, inputs);
        CheckCompletions(view, input, inputs);
        CheckEvents(view, input, inputs);
        History.Complete(node, Step);
        Require(node.Closes.Count == 0, "no-failure", view, "closed a bond with an honest member");
        Require(node.Termination is null, "no-failure", view, $"ended: {node.Termination}");
        UpdateView(view, input);
    }

    // A process may terminate only if its committed entries conflict with its leader's log. Those entries must stay unchanged.
    private void CheckTermination(NodeView view)
    {
        Require(!IsWithinFaultTolerance, "no-failure", view, $"ended: {view.Node.Termination}");
        CheckLog(view);
        var committed = (int)view.Node.Core.Committed.Index.Value;
        Require(LeaderOf(view, view.Node.Core.Leader) is { } theirs && Enumerable.Range(0, committed)
            .Any(i => i >= theirs.Log.Count || !IsSame(view.Log[i], theirs.Log[i])), "no-failure", view, "ended, and its leader has what it has");
    }

    private static InvariantViolationException Violation(string invariant, NodeView view, string what) =>
        new(invariant, $"{view.Node.Name} {what}; {view.Node}");

    private static void Require(bool condition, string invariant, NodeView view, string what)
    {
        if (!condition)
            throw Violation(invariant, view, what);
    }

    private ClusterNode? ProcessOf(PeerId peer) => cluster.Nodes.FirstOrDefault(n => n.Peer == peer);

    // A term never decreases, a vote never changes within a term, and a candidate publishes no leader.
    private static void CheckTermAndVote(NodeView view, in ClusterInput input)
    {
        var core = view.Node.Core;
        Require(core.Term >= view.Term, "term-and-vote", view, $"went back from term {view.Term}");
        Require(core.Term > view.Term || view.Vote is null || core.VotedFor == view.Vote, "term-and-vote", view,
            $"changed its vote in term {core.Term} from {view.Vote} to {core.VotedFor}");
        Require(core.Role != RaftRole.Candidate || (core.Leader is null && !core.IsOnline), "published-leader", view, "publishes a leader as candidate");
        Require(!core.IsOnline || core.Leader is not null, "online", view, "is online without a leader");
        Require(view.IsAuthorized || (!core.IsOnline && core.Role == RaftRole.Follower), "online", view, "takes part without tickets");
        Require(core.Role != RaftRole.Leader || core.Leader == view.Node.Peer, "published-leader", view, "leads and does not say so");
        if (input.Kind == InputKind.Start)
            Require(!core.IsOnline, "online", view, "is online at the start");
    }

    // Leadership changes only through AppendEntries, a higher term, a won election, tickets, timers, or the leader's removal from the voter
    // set.
    private void CheckLeadershipStable(NodeView view, in ClusterInput input)
    {
        var core = view.Node.Core;
        if (input.Kind is InputKind.Start or InputKind.Timer or InputKind.Tickets or InputKind.Other
            || (input.Kind == InputKind.Message && TermOf(input.Message!) is { } term && term > view.Term)
            || (input.Kind == InputKind.Message && (RaftMessageKind)input.Message![0] == RaftMessageKind.AppendEntries))
            return;
        var isElected = view.Role == RaftRole.Candidate && core.Role == RaftRole.Leader && input.Kind == InputKind.Message;
        var isRemoved = view.Role == RaftRole.Leader && core.Role == RaftRole.Follower
            && view.VoterSetAt(ulong.MaxValue) is { } config && !config.VoterSet.Contains(view.Node.Member);
        Require(isElected || isRemoved || (core.Role == view.Role && core.Leader == view.Leader && core.Term == view.Term), "MOVED", view,
            $"was {view.Role} in term {view.Term}, and nothing has happened that ends that");
    }

    private static Term? TermOf(byte[] message) => (RaftMessageKind)message[0] switch
    {
        RaftMessageKind.RequestVote when RequestVote.TryRead(message, true, out var request) => request.Term,
        RaftMessageKind.RequestVoteResponse when RequestVoteResponse.TryRead(message, true, out var vote) => vote.Term,
        RaftMessageKind.AppendEntriesResponse
            when AppendEntriesResponse.TryRead(message, true, out var response) => response.Term,
        _ => null,
    };

    // The state must be the result of applying the node's log up to the committed index, also after a rebuild.
    private void CheckState(NodeView view)
    {
        var machine = view.Node.Machine;
        var committed = view.Node.Core.Committed.Index.Value;
        if (machine.Resets != view.Resets || committed < view.StateIndex)
        {
            view.StateChecked = 0;
            view.StateIndex = 0;
        }

        while (view.StateIndex < committed && view.StateIndex < (ulong)view.Log.Count)
        {
            if (CommandOf(view.Log[(int)view.StateIndex++]) is not { } command)
                continue;
            Require(view.StateChecked < machine.State.Count && machine.State[view.StateChecked] == command, "state-is-log", view,
                $"has not applied {command} as command {view.StateChecked}");
            (var index, var term) = machine.Positions[view.StateChecked];
            Require(index == view.StateIndex && term == view.Log[(int)view.StateIndex - 1].Term, "state-is-log", view,
                $"told the machine that {command} is entry {index} of term {term}; it is {view.StateIndex}");
            view.StateChecked++;
        }

        Require(machine.State.Count == view.StateChecked, "state-is-log", view,
            $"has applied {machine.State.Count} commands, its committed log has {view.StateChecked}");
    }

    private string? CommandOf(LogEntry entry)
    {
        if (!isMajority)
            return JournalMachine.Decode(entry.Bytes.Span);
        return (EntryKind)entry.Bytes.Span[0] == EntryKind.Command ? JournalMachine.Decode(entry.Bytes.Span[1..]) : null;
    }

    private void UpdateView(NodeView view, in ClusterInput input)
    {
        var core = view.Node.Core;
        var isNewLeader = core.Leader is not null && core.Leader != view.Leader;
        var isFromLeader = input.Kind == InputKind.Message && input.From!.Peer == core.Leader
            && (RaftMessageKind)input.Message![0] == RaftMessageKind.AppendEntries;
        var isBonded = core.Leader is not { } peer || view.Bonds.ContainsKey(peer);
        isFromLeader |= core.Leader is { } heard && view.HeardFrom.Contains((heard, core.Term));
        view.HeardFrom.Clear();
        view.Ends.Clear();
        if (isFromLeader && core.Role == RaftRole.Follower)
            view.LeaderHeardAt = view.Node.Now;
        else if (isNewLeader || core.Leader is null || !isBonded)
            view.LeaderHeardAt = TimeSpan.MinValue;
        var isFollowing = core.Role == RaftRole.Follower && core.Leader is not null;

        // In one turn, a node may lose its leader and accept another incarnation with the same peer id.
        var isAccepted = isNewLeader || view.Node.Events.Skip(view.Events).OfType<RaftEvent.LeaderElected>().Any();
        if (isFollowing && (isAccepted || view.Role != RaftRole.Follower || view.Term != core.Term))
            view.Accepted = view.Senders.GetValueOrDefault((core.Leader!.Value, core.Term));   // there is a leader
        view.Term = core.Term;
        view.Vote = core.VotedFor;
        view.Role = core.Role;
        view.ForgetRemoved(core.Committed.Index.Value);
        view.Committed = core.Committed;
        view.Leader = core.Leader;
        view.Resets = view.Node.Machine.Resets;
        view.Divergences = view.Node.Divergences.Count;
        view.Online = core.IsOnline;
        view.HasDiverged = core.State == RaftState.Diverged;
        view.LineageId = core.BootstrapLineage;
        view.IsCatchingUp = core.IsCatchingUp;
        view.Events = view.Node.Events.Count;
        view.Inputs = 0;
        if (core.Role == RaftRole.Follower)
            view.Candidacy = null;
    }
}
