using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft.Oracle;

// Checks that calls complete as soon as possible, not just eventually.
internal sealed partial class RaftOracle
{
    // The tokens of forwarded calls, by sender and request id.
    private readonly Dictionary<(ClusterNode Node, ulong Request), ulong> _requests = [];

    // The Execute calls whose entries have been assigned log indexes.
    private readonly HashSet<ulong> _assigned = [];

    private void CheckCompletions(NodeView view, in ClusterInput input, int inputs)
    {
        var core = view.Node.Core;
        var leads = view.Role == RaftRole.Leader && core.Role == RaftRole.Leader && view.Term == core.Term;
        if (inputs == 1)
            CheckCalled(view, input, leads);
        foreach (var open in History.OpenOn(view.Node))
        {
            if (open.Mode != SubmitMode.WaitForCommit || !_assigned.Contains(open.Token) || view.Node.Commands.ContainsKey(open.Token))
                continue;
            Require(IndexOf(view, open.Last!) is not { } place || place > core.Committed.Index.Value, "call-outcome", view,
                $"has committed {open.Last} and does not tell its caller");
            Require(!view.Removed.Contains(open.Last!), "call-outcome", view, $"has thrown {open.Last} away and does not tell its caller");
        }

        if (isMajority && view.Candidacy is { ElectedAtIndex: not null } leadership && core.Role == RaftRole.Leader)
            CheckReadsDue(view, leadership, input, inputs, leads);
    }

    private void CheckCalled(NodeView view, in ClusterInput input, bool leads)
    {
        var node = view.Node;
        if (input.Kind is InputKind.Submit or InputKind.Query)
        {
            foreach ((_, var message) in view.Outbox.Where(o => (RaftMessageKind)o.Message[0] == RaftMessageKind.Forward))
            {
                if (ForwardMessage.Read(message, true) is ForwardMessage.Command { RequestId: { } command })
                    _requests[(node, command)] = input.Token;
                else if (ForwardMessage.Read(message, true) is ForwardMessage.Query query)
                    _requests[(node, query.RequestId)] = input.Token;
            }

            if (!leads || input.Kind == InputKind.Query || node.Commands.ContainsKey(input.Token))
                return;
            if (input.Mode == SubmitMode.WaitForCommit)
                _assigned.Add(input.Token);
            else
                Require(AwaitsFirstCommit(view), "CALL", view, $"has appended {input.Description} and does not say so");
        }
        else if (input.Kind == InputKind.Message && (RaftMessageKind)input.Message![0] == RaftMessageKind.Forward
            && view.Follows(input.From!, view.Term))
        {
            CheckAnswered(view, ForwardMessage.Read(input.Message, true));
        }
        else if (leads && !isMajority && ForwardedIn(input) is ForwardMessage.Query asked)
        {
            var isAnswered = HasForwarded(view, m => m is ForwardMessage.QueryResponse answer && answer.RequestId == asked.RequestId);
            if (HasUnappliedEarlierTerm(view))
                Require(!isAnswered, "CALL", view, "answers a forwarded query before it has applied the entries of earlier terms");
            else
                Require(isAnswered == asked.Bytes.IsEmpty, "CALL", view, "does not answer a query that was forwarded to it, or one that its machine does not know");
        }
    }

    private static ForwardMessage? ForwardedIn(in ClusterInput input) =>
        input.Kind == InputKind.Message && (RaftMessageKind)input.Message![0] == RaftMessageKind.Forward
            ? ForwardMessage.Read(input.Message, true) : null;

    // The leader's response to a forwarded call must reach the caller.
    private void CheckAnswered(NodeView view, ForwardMessage? message)
    {
        var node = view.Node;
        switch (message)
        {
            case ForwardMessage.CommandAck ack when OpenRequest(node, ack.RequestId) is { } call:
                if (call.Mode == SubmitMode.WaitForCommit)
                    _assigned.Add(call.Token);
                else
                    Require(node.Commands.TryGetValue(call.Token, out var done) && done.AssignedRange == ack.AssignedRange, "CALL", view,
                        $"hears that {call.Description} is appended and does not say so");
                break;
            case ForwardMessage.QueryResponse response when OpenRequest(node, response.RequestId) is { } call:
                Require(node.Queries.ContainsKey(call.Token), "CALL", view, "hears the answer to a query and does not say so");
                break;
        }
    }

    /// <summary>Returns the request id and command count of an unacknowledged forwarded Feed call, or null if there is none.</summary>
    public (ulong Id, int Count)? AnyRequest(ClusterNode node)
    {
        foreach (((var caller, var id), var token) in _requests)
        {
            if (caller != node)
                continue;
            foreach (var open in History.OpenOn(node))
            {
                if (open.Token == token && open.Mode == SubmitMode.WaitForAppend)
                    return (id, open.Commands.Length);
            }
        }

        return null;
    }

    // Also finds calls that completed in the current turn.
    private OpenCall? OpenRequest(ClusterNode node, ulong request)
    {
        if (!_requests.Remove((node, request), out var token))
            return null;
        foreach (var open in History.OpenOn(node))
        {
            if (open.Token == token)
                return open;
        }

        return null;
    }

    private ulong? IndexOf(NodeView view, string command)
    {
        for (var i = view.Log.Count - 1; i >= 0; i--)
        {
            if (CommandOf(view.Log[i]) == command)
                return (ulong)i + 1;
        }

        return null;
    }

    // A strong read is answered once a quorum has answered a round that began after it.
    private void CheckReadsDue(NodeView view, Candidacy leadership, in ClusterInput input, int inputs, bool leads)
    {
        var node = view.Node;
        if (node.Core.Committed.Term == node.Core.Term)
            leadership.SettledAt ??= Step;
        if (inputs == 1 && leads && ForwardedIn(input) is ForwardMessage.Query { Bytes.IsEmpty: true } asked)
            leadership.Reads[(input.From!.Peer, asked.RequestId)] = (Step, node.Now);
        foreach ((var to, var message) in view.Outbox)
        {
            if (to is { } asker && (RaftMessageKind)message[0] == RaftMessageKind.Forward
                && ForwardMessage.Read(message, true) is ForwardMessage.QueryResponse answer)
                leadership.Reads.Remove((asker, answer.RequestId));
        }

        if (leadership.SettledAt is not { } settled)
            return;
        var isAsked = inputs == 1 && leads && settled < Step
            && (input is { Kind: InputKind.Query, IsStrong: true } || ForwardedIn(input) is ForwardMessage.Query);
        var voters = view.VoterSetAt(ulong.MaxValue)?.VoterSet;
        var sender = isAsked && ForwardedIn(input)?.Term == leadership.Term ? view.MemberIdOf(input.From!) : view.Node.Member;
        var needsNoRound = voters is not null && voters.Members.Count(m => m == node.Member || m == sender) >= QuorumOf(voters);
        Require(!isAsked || needsNoRound || view.Bonds.Count == 0 || HasSent(view, RaftMessageKind.AppendEntries), "READ", view,
            "does not begin a round for a read at once");
        if (isAsked && needsNoRound && ForwardedIn(input) is ForwardMessage.Query query)
            Require(!leadership.Reads.ContainsKey((input.From!.Peer, query.RequestId)), "READ", view, "does not answer a read whose sender completes the quorum");
        foreach (var open in History.OpenOn(node))
        {
            if (open is { Mode: null, IsStrong: true } && !node.Queries.ContainsKey(open.Token))
                Require(!IsConfirmed(view, leadership, Math.Max(open.Begin, settled)), "READ", view, "does not answer a read that is confirmed");
        }

        foreach ((var read, (var step, var at)) in leadership.Reads)
        {
            var broadcastDue = at + TimeSpan.FromMilliseconds(10);
            Require(step <= settled || view.BroadcastAt >= at || node.Now >= at + node.Settings.QueryTimeout || node.Core.NextDeadline <= broadcastDue, "READ", view,
                $"does not wake to ask all members about the read {read.Request}");
            if (node.Now < at + node.Settings.QueryTimeout)
                Require(!IsConfirmed(view, leadership, Math.Max(step, settled)), "READ", view, $"does not answer the read {read.Request} that is confirmed");
        }
    }

    // Only a round of a later step confirms a read. A round of the same step may have started before the read.
    private static bool IsConfirmed(NodeView view, Candidacy leadership, long after)
    {
        if (view.VoterSetAt(ulong.MaxValue) is not { } config)
            return false;
        var confirmed = config.VoterSet.Members.Count(m => m == view.Node.Member
            || (leadership.Answered.TryGetValue(m, out var round) && leadership.RoundSentAt.TryGetValue(round, out var sent) && sent > after));
        return confirmed >= QuorumOf(config.VoterSet);
    }
}
