using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft.Oracle;

// Checks the outcomes of commands and queries, and the responses sent to other members.
internal sealed partial class RaftOracle
{
    private const int MaxRequestsToLeader = 2;

    // Forwarded commands that are not yet acknowledged, by receiver, sender and request id.
    private readonly Dictionary<(ClusterNode Node, PeerId Asker, ulong Request), string[]> _forwardedCommands = [];

    // When each node last received entries or a response. Such progress extends the timeouts of its calls.
    private readonly Dictionary<ClusterNode, TimeSpan> _lastProgressAt = [];

    private void NoteForward(NodeView view, ClusterNode from, ForwardMessage? message)
    {
        if (message is ForwardMessage.CommandAck or ForwardMessage.QueryResponse)
            _lastProgressAt[view.Node] = view.Node.Now;
        else if (message is ForwardMessage.Command call && view.Candidacy is { ElectedAtIndex: not null } leadership && call.Term == leadership.Term)
            leadership.HeardAt[view.MemberIdOf(from)] = view.Node.Now;
    }

    private void CheckCalls(NodeView view, in ClusterInput input, int inputs)
    {
        var node = view.Node;
        var core = node.Core;
        if (inputs == 1 && input.Kind is InputKind.Submit)
            CheckSubmitted(view, input);
        else if (inputs == 1 && input.Kind is InputKind.Query)
            CheckQuery(view, input);
        else if (inputs == 1 && input.Kind == InputKind.Message && (RaftMessageKind)input.Message![0] == RaftMessageKind.Forward)
            CheckForwarded(view, input);
        var leaderChanged = view.Term != core.Term || (view.Leader is not null && view.Leader != core.Leader);

        // Within one turn a leader may be lost and found again.
        var hasLost = leaderChanged || (inputs > 1 && node.Events.Skip(view.Events).OfType<RaftEvent.LeaderLost>().Any());
        foreach ((_, var done) in node.Commands)
            CheckCompletion(view, done, hasLost);
        foreach ((var token, var done) in node.Queries)
        {
            if (done.Outcome == QueryOutcome.Failed && History.Find(token) is { IsUnknown: true })
                continue;
            var isLost = done.Outcome == QueryOutcome.Diverged && core.State == RaftState.Diverged;
            Require(done.Outcome is QueryOutcome.Answered or QueryOutcome.Offline || isLost, "CALL", view, $"ends a query with {done.Outcome}");
        }

        foreach (var open in History.OpenOn(node))
        {
            if (open.Begin > view.TurnBegan || node.Commands.ContainsKey(open.Token) || node.Queries.ContainsKey(open.Token))
                continue;
            Require(!leaderChanged, "call-outcome", view, $"keeps the call {open.Description} under another leader than it was made under");
            Require(core.State != RaftState.Diverged, "DIVERGED", view, $"keeps the call {open.Description}");
            if (input.Kind == InputKind.Timer && open.Timeout(node.Settings) is { } max)
                Require(node.Now < Later(open.At, _lastProgressAt.GetValueOrDefault(node, open.At)) + max, "calls-end", view, $"lets the call {open.Description} wait for ever");
        }
    }

    // A node that cannot accept a command must fail it immediately, with the correct reason.
    private static void CheckSubmitted(NodeView view, in ClusterInput input)
    {
        OfflineReason? expected = null;
        if (!view.IsAuthorized)
            expected = OfflineReason.Unauthorized;
        else if (view.Role == RaftRole.Candidate)
            expected = OfflineReason.Candidate;
        else if (view.Node.Core.State == RaftState.Diverged)
            expected = OfflineReason.Diverged;
        else if (view.Leader is null || (view.Role != RaftRole.Leader && !view.IsBonded(view.Accepted)))
            expected = OfflineReason.NoLeader;
        var isDone = view.Node.Commands.TryGetValue(input.Token, out var done);
        if (expected is { } reason)
            Require(isDone && done.Failure == new CommandFailure(OfflineOutcome.NotSubmitted, reason), "CALL", view,
                $"ends {input.Description} with {(isDone ? done.Failure : "nothing")}, not {expected}");
        else
            Require(!isDone || (view.Role == RaftRole.Leader && done.Failure is null or { Outcome: OfflineOutcome.Unknown }), "CALL", view,
                $"ends {input.Description} at once with {done.Failure}");
    }

    private static bool HasUnappliedEarlierTerm(NodeView view) =>
        view.Node.Log.TryGet(view.Node.Core.Committed.Index.Next, out var next) && next.Term < view.Node.Core.Term;

    private void CheckQuery(NodeView view, in ClusterInput input)
    {
        var isLocal = !input.IsStrong || (view.Role == RaftRole.Leader && !isMajority);
        var isServed = view.Role == RaftRole.Leader
            || (view.Role == RaftRole.Follower && view.Leader is not null && view.IsBonded(view.Accepted));
        var isDone = view.Node.Queries.TryGetValue(input.Token, out var done);
        if (view.Node.Core.State == RaftState.Diverged)
        {
            Require(isDone && done.Outcome == QueryOutcome.Diverged, "DIVERGED", view, "answers from a state that the group does not have");
        }
        else if (isLocal && input.IsStrong && HasUnappliedEarlierTerm(view))
        {
            Require(!isDone, "CALL", view, "ends a strong query before it has applied the entries of earlier terms");
        }
        else if (isLocal)
        {
            var expected = input.IsUnknown ? QueryOutcome.Failed : QueryOutcome.Answered;
            Require(isDone && done.Outcome == expected, "CALL", view, "does not answer a query from its own state");
            if (!input.IsUnknown)
                CheckResult(view, done.Result, done.Position);
        }
        else if (!isServed)
        {
            Require(isDone && done.Outcome == QueryOutcome.Offline, "CALL", view, "knows no leader and does not say so");
        }
        else
        {
            Require(!isDone || done.Outcome == (input.IsUnknown ? QueryOutcome.Failed : QueryOutcome.Answered), "CALL", view,
                "refuses a query that its leader can answer");
        }
    }

    // A query result must equal the state at the position that it reports.
    private void CheckResult(NodeView view, ReadOnlyMemory<byte> result, LogIndex position)
    {
        Require(position.Value <= view.Node.Core.Committed.Index.Value, "CALL", view, $"answers with the state at {position}");
        var state = view.Log.Take((int)position.Value).Select(CommandOf).OfType<string>();
        Require(JournalMachine.Decode(result.Span) == string.Join(',', state), "CALL", view, $"answers with another state than that at {position}");
    }

    private void CheckForwarded(NodeView view, in ClusterInput input)
    {
        var core = view.Node.Core;
        var leads = core.Role == RaftRole.Leader && view.Role == RaftRole.Leader && core.Term == view.Term && !AwaitsFirstCommit(view);
        switch (ForwardMessage.Read(input.Message, true))
        {
            case ForwardMessage.Command { Term: { } meant } when meant != view.Term:
                Require(view.Log.Count == view.RetainedLength, "CALL", view, $"appends what was meant for the leader of term {meant}");
                break;
            case ForwardMessage.Command { RequestId: { } id } command:
                string[] commands = [.. command.Commands.Select(c => JournalMachine.Decode(c.Span))];
                _forwardedCommands[(view.Node, input.From!.Peer, id)] = commands;
                Require(!leads || view.Log.Count - view.RetainedLength >= commands.Length, "CALL", view, $"does not append {commands[0]}, forwarded to it");
                Require(!leads || HasForwarded(view, m => m is ForwardMessage.CommandAck ack && ack.RequestId == id), "CALL", view,
                    $"does not acknowledge {commands[0]}, forwarded to it");
                break;
            case ForwardMessage.QueryResponse response:
                foreach ((_, var done) in view.Node.Queries)
                    Require(done.Position == response.Position && done.Result.Span.SequenceEqual(response.Result.Span), "CALL", view,
                        "answers a query with something else than its leader said");
                break;
        }
    }

    private static bool HasForwarded(NodeView view, Predicate<ForwardMessage> matches) => view.Outbox.Any(
        o => (RaftMessageKind)o.Message[0] == RaftMessageKind.Forward && ForwardMessage.Read(o.Message, true) is { } message && matches(message));

    // Checks the leader's responses to forwarded calls. Called from CheckOutbox.
    private void CheckForwardAnswer(NodeView view, PeerId to, byte[] message)
    {
        switch (ForwardMessage.Read(message, true))
        {
            case ForwardMessage.CommandAck ack when _forwardedCommands.Remove((view.Node, to, ack.RequestId), out var commands):
                for (var i = 0; i < commands.Length; i++)
                {
                    var index = ack.AssignedRange.Start.Value + (ulong)i;
                    Require(index <= (ulong)view.Log.Count && CommandOf(view.Log[(int)index - 1]) == commands[i], "own-entry", view,
                        $"says that {commands[i]} is entry {index}");
                }

                break;
            case ForwardMessage.QueryResponse response:
                Require(!_askers.TryGetValue((view.Node, to, response.RequestId), out var asker) || view.IsBonded(asker), "ANSWER", view,
                    $"answers a query of {asker} to its successor");
                CheckResult(view, response.Result, response.Position);
                break;
        }
    }

    private void CheckCompletion(NodeView view, in CommandCompletion done, bool leaderChanged)
    {
        if (History.Find((ulong)done.Token) is not { } call)
            return;
        OfflineOutcome? expectedOutcome = done.Failure?.Reason switch
        {
            null => null,
            OfflineReason.Overwritten when view.Node.Settings.IsMajorityMode && done.AssignedRange?.End <= view.Node.Core.Committed.Index =>
                OfflineOutcome.Lost,
            OfflineReason.NoLeader or OfflineReason.Candidate or OfflineReason.Unauthorized or OfflineReason.Diverged =>
                OfflineOutcome.NotSubmitted,
            _ => OfflineOutcome.Unknown,
        };
        Require(done.Failure?.Outcome == expectedOutcome, "CALL", view, $"ends {call.Description} with {done.Failure}");
        if (call.Begin > view.TurnBegan)
            return;
        var node = view.Node;
        var isExplained = done.Failure?.Reason switch
        {
            OfflineReason.LeadershipLost => leaderChanged || view.Role != node.Core.Role || node.Core.State == RaftState.Diverged,
            OfflineReason.ForwardTimeout => node.Now >= call.At + node.Settings.ForwardTimeout,
            OfflineReason.Overwritten => view.IsTruncated || view.Committed != node.Core.Committed,
            null => true,
            _ => false,
        };
        Require(isExplained, "CALL", view, $"ends {call.Description} with {done.Failure}, for which there is no reason");
        if (done is { Failure.Outcome: OfflineOutcome.Lost, AssignedRange: { } range } && range.End.Value <= (ulong)view.Log.Count)
            Require(CommandOf(view.Log[(int)range.End.Value - 1]) != call.Last, "CALL", view, $"says that {call.Description} is lost, and has it");
        if (done is { IsSuccess: true, AssignedRange: { } place } && call.Mode == SubmitMode.WaitForAppend && node.Core.Role == RaftRole.Leader)
            Require(CommandOf(view.Log[(int)place.End.Value - 1]) == call.Last, "own-entry", view, $"says that {call.Description} is at {place}");
    }

    // Requests and answers of log replay stay within their bounds.
    private void CheckReplay(NodeView view)
    {
        Dictionary<PeerId, int> asked = [];
        foreach ((var to, var message) in view.Outbox)
        {
            if (to is not { } peer)
                continue;
            switch (ReplayOf(message))
            {
                case ReplayMessage.FetchRequest request:
                    asked[peer] = asked.GetValueOrDefault(peer) + 1;
                    Require(request.Range.Count <= (ulong)view.Node.Settings.ReplayBatchSize, "limits", view, $"asks for {request.Range} at once");
                    Require(view.Inputs > 1 || asked[peer] <= (peer == view.Node.Core.Leader ? MaxRequestsToLeader : 1), "limits", view, "asks one member too much at once");
                    break;
                case ReplayMessage.FetchResponse { Entries.Count: > 0 } answer:
                    CheckServed(view, answer, view.IsPlainTo(peer));
                    break;
                case ReplayMessage.AvailabilityResponse available:
                    CheckAvailability(view, available.Range, view.IsPlainTo(peer));
                    break;
            }
        }
    }

    private static ReplayMessage? ReplayOf(byte[] message) =>
        (RaftMessageKind)message[0] == RaftMessageKind.StateSync ? ReplayMessage.Read(message, true) : null;

    private void CheckServed(NodeView view, ReplayMessage.FetchResponse answer, bool isPlain)
    {
        var core = view.Node.Core;
        Require(answer.Entries.Count <= view.Node.Settings.ReplayBatchSize, "limits", view, $"serves {answer.Entries.Count} entries at once");
        long bytes = 0;
        foreach (var entry in answer.Entries)
            bytes += entry.Bytes.Length;
        Require(isPlain || answer.Entries.Count == 1 || bytes <= view.Node.Settings.MaxReplayResponseBytes, "limits", view, $"serves {bytes} bytes at once");
        Require(view.Inputs > 1 || core.Role == RaftRole.Leader || (core.IsOnline && answer.Range.End <= core.Committed.Index), "serving", view,
            $"serves {answer.Range}, which it may not");
        var index = answer.Range.Start.Value;
        if (view.IsTruncated)
            return;
        foreach (var entry in answer.Entries)
            Require(IsSame(entry, view.Log[(int)index++ - 1]), "serving", view, $"serves another entry {index - 1} than it has");
        Require(index == answer.Range.End.Value + 1, "serving", view, $"serves {answer.Entries.Count} entries as {answer.Range}");
        Require(isMajority || answer.Lineage == view.Node.Core.BootstrapLineage, "founding", view, "serves entries under another founding");
    }
}
