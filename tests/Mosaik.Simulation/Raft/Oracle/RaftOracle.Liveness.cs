using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft.Oracle;

// Liveness checks: the actions that a node is required to take.
internal sealed partial class RaftOracle
{
    // The lineages that contain each term-1 command. Clients of separately bootstrapped groups may submit identical commands.
    private readonly Dictionary<string, HashSet<UniqueId>> _lineages = [];
    private bool _hasSharedCommands;

    // With a size limit below this, a call may not fit in one message.
    private const int SmallMessage = 1024;

    private void CheckLiveness(NodeView view, in ClusterInput input, int inputs)
    {
        var core = view.Node.Core;
        NoteBroadcasts(view);
        if (core.Role == RaftRole.Leader && view.Candidacy is { ElectedAtIndex: not null } leadership)
        {
            CheckReplication(view);
            CheckOrder(view);
            CheckCommitProgress(view, leadership);
            if (isMajority)
                CheckReplacementDue(view);
            if (view.Node.Settings.FeedsNonVoters)
                CheckFeed(view, leadership, input);
        }

        var hasSameLeader = core.Role == RaftRole.Follower && core.State == RaftState.Running && core.Leader == view.Leader && core.Term == view.Term;
        var isServed = inputs == 1 && input.Kind == InputKind.Message && (RaftMessageKind)input.Message![0] == RaftMessageKind.StateSync;
        if (hasSameLeader && isServed && view.IsAuthorized && view.IsCatchingUp && !core.IsCatchingUp)
            Require(core.IsOnline, "CATCH-UP", view, "has caught up and is not online");
        var hasCaughtUp = core.Role == RaftRole.Follower && core.IsOnline && view.IsCatchingUp && !core.IsCatchingUp;
        if (hasCaughtUp && core.Leader is { } leader && view.Bonds.ContainsKey(leader) && !view.Replaced.Contains(leader))
            CheckCaughtUp(view, leader);
        if (inputs == 1 && input.Kind == InputKind.Message && (RaftMessageKind)input.Message![0] == RaftMessageKind.Forward && core.Role != RaftRole.Leader
            && view.Role != RaftRole.Leader)
            Require(view.RetainedLength == view.Log.Count, "leaders-log", view, "appends what was forwarded to it, and does not lead");
        Require(!core.IsCatchingUp || (core.Leader is { } source && view.Bonds.ContainsKey(source)), "CATCH-UP", view,
            "catches up without a leader");
        if (inputs == 1 && input.Kind == InputKind.BondUp && view.IsCatchingUp && core.IsCatchingUp)
            CheckNewSource(view, input.From!.Peer);
        if (isMajority && view.Role == RaftRole.Leader && core.Role == RaftRole.Follower && core.Term == view.Term && view.Bonds.Count > 0
            && core.Committed.Index > view.Committed.Index)
            Require(view.AnnouncedCommit == core.Committed.Index.Value, "REMOVED", view, "leaves the lead and does not say what it has committed");
        if (core.CatchUp is Mosaik.Groups.Protocol.Sync.LogReplayCatchUp replay && BytesBufferedBy(replay) is > 0 and var buffered)
            Require(buffered <= view.Node.Settings.MaxBufferedBytes, "limits", view, $"keeps {buffered} bytes while it catches up");
        if (core.IsCatchingUp && !view.IsCatchingUp)
            Require(view.Outbox.Any(o => ReplayOf(o.Message) is Mosaik.Groups.Protocol.Sync.ReplayMessage.AvailabilityRequest), "serving", view,
                "begins a catch-up and asks nobody what there is");
    }

    // A newly bonded peer may have the missing entries.
    private static void CheckNewSource(NodeView view, PeerId peer) =>
        Require(view.Outbox.Any(o => o.To == peer && ReplayOf(o.Message) is Mosaik.Groups.Protocol.Sync.ReplayMessage.AvailabilityRequest), "serving", view,
            "catches up and does not ask a new member what it has");

    // After a catch-up, the follower must report its match index and commit what the leader has committed up to that index.
    private static void CheckCaughtUp(NodeView view, PeerId leader)
    {
        AppendEntriesResponse? reported = null;
        foreach ((var to, var message) in view.Outbox)
        {
            if (to == leader && (RaftMessageKind)message[0] == RaftMessageKind.AppendEntriesResponse
                && AppendEntriesResponse.TryRead(message, true, out var response))
                reported = response;
        }

        Require(reported is not null, "CATCH-UP", view, "does not tell its leader that it has caught up");
        var core = view.Node.Core;
        var committed = Math.Min(view.Commits.GetValueOrDefault((leader, core.Term)), reported!.Value.LastIndex.Value);
        Require(core.Committed.Index.Value >= committed, "CATCH-UP", view, $"has caught up and does not commit {committed}");
    }

    // A standby voter is caught up if it has the entries that were committed at the previous heartbeat.
    private static void NoteHeartbeat(NodeView view)
    {
        var isDue = view.Bonds.Count == 0 || view.Node.Now >= view.BroadcastAt + view.Node.Settings.HeartbeatInterval;
        view.IsTick = view.Role == RaftRole.Leader && view.Bonds.Count > 0
            && view.Node.Now >= view.BroadcastAt + view.Node.Settings.HeartbeatInterval;
        if (view.Role != RaftRole.Leader || !isDue)
            return;
        view.AtHeartbeat = view.Bonds.Count == 0 ? (0, 0) : (view.Committed.Index.Value, view.AtHeartbeat.Last);
        view.Candidacy?.NextCommitSampleAt = view.Node.Now + view.Node.Settings.HeartbeatInterval;
    }

    private static void NoteBroadcasts(NodeView view)
    {
        var node = view.Node;
        var isLeading = node.Core.Role == RaftRole.Leader;
        if (view.Role != RaftRole.Leader && isLeading)
            view.AtHeartbeat = (ulong.MaxValue, ulong.MaxValue);
        foreach ((var to, var message) in view.Outbox)
        {
            // A candidate that wins while its only bond is being replaced sends its first heartbeat directly on the new bond.
            var reachesAll = IsBroadcast(view, to, message)
                || (to is { } peer && view.Role != RaftRole.Leader && view.Bonds.Count == 1 && view.Replaced.Contains(peer));
            if (!reachesAll || (RaftMessageKind)message[0] != RaftMessageKind.AppendEntries
                || !AppendEntries.TryRead(message, true, out var entries) || entries.Term != node.Core.Term)
                continue;
            view.BroadcastAt = node.Now;
            view.AnnouncedCommit = entries.LeaderCommit.Value;
        }

        if (view.Bonds.Count > 0)
            return;
        (view.BroadcastAt, view.AnnouncedCommit) = (node.Now, node.Core.Committed.Index.Value);
        if (view.Candidacy is { } leadership)
            leadership.WasAlone = true;
    }

    // A leader must immediately broadcast the entries that it appends, and announce its committed index.
    private static void CheckReplication(NodeView view)
    {
        if (view.Bonds.Count == 0)
            return;
        var core = view.Node.Core;
        var end = (ulong)view.RetainedLength;
        foreach ((var to, var message) in view.Outbox)
        {
            if (!IsBroadcast(view, to, message) || (RaftMessageKind)message[0] != RaftMessageKind.AppendEntries
                || !AppendEntries.TryRead(message, true, out var entries) || entries.Entries.Count == 0)
                continue;
            Require(entries.Previous.Index.Value == end, "REPLICATE", view, $"sends entries behind {entries.Previous}, not {end}");
            CheckBatch(view, entries);
            foreach (var entry in entries.Entries)
                Require(IsSame(entry, view.Log[(int)end++]), "REPLICATE", view, $"sends another entry {end} than it has");
        }

        Require(end == (ulong)view.Log.Count, "REPLICATE", view, $"has sent entries up to {end} only");
        Require(view.AnnouncedCommit == core.Committed.Index.Value, "ANNOUNCE", view, $"has announced {view.AnnouncedCommit} as committed");
    }

    // One message holds no more than a batch, unless it is a single call, which stays together.
    private static void CheckBatch(NodeView view, in AppendEntries entries)
    {
        var settings = view.Node.Settings;
        long bytes = 0;
        foreach (var entry in entries.Entries)
            bytes += entry.Bytes.Length - (settings.IsMajorityMode ? 1 : 0);
        var count = entries.Entries.Count;
        var isWithin = count <= settings.MaxBatchCommands && bytes <= settings.MaxBatchBytes;
        var isCall = view.CallSizes.Any(size => size == count || (size > count && settings.MaxEntryBytesPerMessage < SmallMessage));
        Require(count == 1 || isWithin || isCall, "BATCH", view, $"sends {count} entries of {bytes} bytes at once");
        Require(count == 1 || entries.Entries.Size <= settings.MaxEntryBytesPerMessage, "limits", view,
            $"sends {entries.Entries.Size} bytes of entries in one message");
    }

    // A leader must append every submitted command exactly once, in arrival order.
    private void CheckOrder(NodeView view)
    {
        var term = view.Node.Core.Term;
        string[] appended = [.. view.Log.Skip(view.RetainedLength).Where(e => e.Term == term).Select(CommandOf).OfType<string>()];
        Require(!isMajority || !IsBootstrapping(view) || appended.Length == 0, "FOUNDING", view, "appends a command before the first roster is committed");
        view.HoldsCommands = AwaitsFirstCommit(view) && appended.Length == 0;
        if (view.Role != RaftRole.Leader || view.Term != term)
        {
            view.SubmittedBeforeElection = view.Submitted.Count;

            // The node was elected in this turn, and rejected the commands that arrived before that.
            Require(appended.All(view.Submitted.Contains), "ORDER", view, $"appends [{string.Join(',', appended)}], which came in another term");
            return;
        }

        var rejectedCount = Math.Min(view.SubmittedBeforeElection, view.Submitted.Count - appended.Length);
        Require(view.HoldsCommands || appended.SequenceEqual(view.Submitted.Skip(rejectedCount)), "ORDER", view,
            $"appends [{string.Join(',', appended)}]; what reached it was [{string.Join(',', view.Submitted)}]");
    }

    // Whether the turn began before the first roster was committed. The leader then queues the commands.
    private bool AwaitsFirstCommit(NodeView view) => isMajority && view.Committed.Index.IsZero;

    private static void NoteSubmitted(NodeView view, in ClusterInput input)
    {
        var before = view.Submitted.Count;
        if (input.Kind == InputKind.Submit)
            view.Submitted.AddRange(input.Commands);
        else if (input.Kind == InputKind.Message && (RaftMessageKind)input.Message![0] == RaftMessageKind.Forward
            && ForwardMessage.Read(input.Message, true) is ForwardMessage.Command forwarded
            && (forwarded.Term is not { } meant || meant == view.Node.Core.Term))
            view.Submitted.AddRange(forwarded.Commands.Select(static c => JournalMachine.Decode(c.Span)));
        if (view.Submitted.Count > before)
            view.CallSizes.Add(view.Submitted.Count - before);
    }

    // The highest index that n connected voters have, inside or outside the roster.
    private static ulong GetBootstrapQuorumIndex(NodeView view, Candidacy leadership) => view.Bonds.Values.Where(static b => b.IsVoter)
        .Select(b => leadership.Acknowledged.GetValueOrDefault(b.Member)).Append((ulong)view.Log.Count)
        .OrderDescending().ElementAtOrDefault(view.Node.Settings.InitialVoterCount - 1);

    // A leader must commit every entry that it safely can.
    private void CheckCommitProgress(NodeView view, Candidacy leadership)
    {
        var node = view.Node;
        List<ulong> indices;
        if (isMajority)
        {
            if (view.VoterSetAt(ulong.MaxValue) is not { } config)
                return;
            indices = [.. config.VoterSet.Members.Select(m => m == node.Member ? (ulong)view.Log.Count : leadership.Acknowledged.GetValueOrDefault(m))];
        }
        else
        {
            leadership.Committee[node.Member] = (ulong)view.Log.Count;
            indices = [.. leadership.Committee.Values];
            Require(node.Core.VotingMemberCount == indices.Count, "committee", view,
                $"has a committee of {node.Core.VotingMemberCount}; by what it was told it is {indices.Count}");
        }

        indices.Sort();
        var quorum = indices[^((indices.Count / 2) + 1)];
        if (isMajority && IsBootstrapping(view))
            quorum = Math.Min(quorum, GetBootstrapQuorumIndex(view, leadership));
        if (quorum > 0 && view.Log[(int)quorum - 1].Term == node.Core.Term)
            Require(node.Core.Committed.Index.Value >= quorum, "COMMIT", view, $"does not commit {quorum}, which a quorum has");
        if (!isMajority)
            Require(node.Core.Committed.Index.Value >= indices[0], "COMMIT", view, $"does not commit {indices[0]}, which everybody has");
    }

    // Checks the node's lineage, which identifies the bootstrap that its term-1 entries belong to.
    private void CheckLineage(NodeView view)
    {
        if (isMajority)
            return;
        var core = view.Node.Core;
        var lineages = LineagesOf(view);
        var isBootstrapLeader = view.Log.Count == 0 && core.Role == RaftRole.Leader && core.Term == Term.One;
        if (view.RetainedLength == 0 && view.Log.Count > 0)
            view.IsLineageUnknown = core.IsCatchingUp || view.IsCatchingUp;
        view.IsLineageUnknown |= view.IsCatchingUp && core.BootstrapLineage is null;

        // A catch-up learns the lineage on completion, if the leader knows it. An aborted catch-up leaves it unknown. Plain members do not
        // send it.
        var isTrue = core.BootstrapLineage is { } claimed ? lineages?.Contains(claimed) == true : lineages is null;
        var isRight = isBootstrapLeader ? core.BootstrapLineage == Lineage.Compute(view.Node.Member)
            : isTrue || ((view.IsLineageUnknown || HasPlain) && core.BootstrapLineage is null);
        if (isTrue)
            view.IsLineageUnknown = false;
        Require(isRight, "founding", view, "is mistaken about whose founding its entries of term 1 are");
    }

    // Returns the lineages that are consistent with all term-1 entries of a log, or null if it has no such entries.
    private HashSet<UniqueId>? LineagesOf(NodeView view)
    {
        if (isMajority || view.Log.Count == 0 || view.Log[0].Term != Term.One)
            return null;
        HashSet<UniqueId> all = [.. _lineages.GetValueOrDefault(CommandOf(view.Log[0])!, [])];   // in Available, every entry is a command
        for (var i = 1; _hasSharedCommands && i < view.Log.Count && view.Log[i].Term == Term.One; i++)
            all.IntersectWith(_lineages.GetValueOrDefault(CommandOf(view.Log[i])!, []));
        return all;
    }

    private void NoteLineage(NodeView view, ulong index, LogEntry entry)
    {
        if (isMajority || entry.Term != Term.One || CommandOf(entry) is not { } command)
            return;
        if (view.Node.Core.Role == RaftRole.Leader && view.Node.Core.Term == Term.One)
        {
            if (!_lineages.TryGetValue(command, out var lineages))
                _lineages.Add(command, lineages = []);
            else
                _hasSharedCommands = true;
            lineages.Add(Lineage.Compute(view.Node.Member));
            if (HasPlain)
                lineages.Add(Lineage.Compute(new GroupMember(view.Node.Peer, Incarnation.None)));
        }

        Require(_lineages.TryGetValue(command, out var own) && (index == 1 || LineagesOf(view)?.Overlaps(own) == true), "log-matching",
            view, $"mixes foundings: {command} at {index}");
    }
}
