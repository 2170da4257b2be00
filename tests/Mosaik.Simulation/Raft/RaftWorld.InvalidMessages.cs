using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Networking;
using Mosaik.Networking.Frames;
using Mosaik.Primitives;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft;

// Invalid messages. The receiver must close the bond and leave its state unchanged.
internal sealed partial class RaftWorld
{
    private const ulong TooLarge = 1UL << 62;

    // The current leader sends a well-formed voter set that cannot follow the current one, or an acknowledgement with the wrong number of
    // commands.
    private void SendInvalidFromLeader()
    {
        if (Any(_cluster.Leaders) is not { } leader || Any(_cluster.Nodes.Where(n => IsFollowing(n, leader) && n.Core.IsOnline)) is not { } node)
            return;
        byte[]? message = null;
        if (Oracle.AnyRequest(node) is { } request)
        {
            IgnoreAnswer(node, leader, Bytes(RaftFrames.EncodeForwardCommandAck(request.Id, LogRange.FromBounds(1, (ulong)request.Count))));
            message = Bytes(RaftFrames.EncodeForwardCommandAck(request.Id, LogRange.FromBounds(1, (ulong)request.Count + 1)));
        }
        else if (_plan.IsMajority && !node.Core.LogPosition.Index.IsZero && node.Core.LogPosition.Index > node.Core.Committed.Index.Previous)
            message = Bytes(Entries(leader.Core.Term, leader.Peer, node.Core.LogPosition, UnrelatedConfigEntry(node)));
        if (message is null)
            return;
        (var last, var pending) = (node.Core.LogPosition, node.Core.PendingCount);
        var effects = node.Effects;
        node.Core.Receive(leader.Peer, message, node.Now, effects);
        var isClosed = effects.BondsToClose.Count == 1 && effects.Frames.Count + effects.CommandCompletions.Count == 0;
        effects.Clear();
        if (!isClosed || node.Core.LogPosition != last || node.Core.PendingCount != pending)
            throw new InvariantViolationException("REFUSE", $"{node.Name} takes what its leader may not say; {node}");
        _cluster.Unbond(leader.Name, node.Name);
        Faults.Count(FaultKind.Malformed);
    }

    // An acknowledgement from a member other than the leader is ignored, and is not a protocol violation.
    private void IgnoreAnswer(ClusterNode node, ClusterNode leader, byte[] answer)
    {
        if (_cluster.Nodes.FirstOrDefault(n => n != node && n != leader && _cluster.AreBonded(n, node)) is not { } other)
            return;
        var before = StateOf(node);
        var effects = node.Effects;
        node.Core.Receive(other.Peer, answer, node.Now, effects);
        if (StateOf(node) != before || effects.Frames.Count + effects.CommandCompletions.Count + effects.BondsToClose.Count > 0)
            throw new InvariantViolationException("REFUSE", $"{node.Name} believes {other.Name}, which is not its leader; {node}");
    }

    // Returns a configuration entry that would be valid only after a different voter set.
    private byte[] UnrelatedConfigEntry(ClusterNode node)
    {
        var all = UnknownMembers(node);
        var smaller = new VoterSet(all.Take(_plan.Voters));
        var greater = new VoterSet(all.Take(_plan.Voters + 1));
        return _extra.NextBelow(3) switch
        {
            0 => new ConfigEntry(ConfigChangeKind.Add, all[0], greater).Encode().ToArray(),
            1 => new ConfigEntry(ConfigChangeKind.Remove, all[^1], smaller).Encode().ToArray(),
            _ => UnrelatedBootstrapEntry(node),
        };
    }

    private byte[] UnrelatedBootstrapEntry(ClusterNode node) =>
        new ConfigEntry(ConfigChangeKind.Bootstrap, default, new VoterSet(UnknownMembers(node).Take(_plan.Voters))).Encode().ToArray();

    private GroupMember[] UnknownMembers(ClusterNode node) => [.. Enumerable.Range(1, _plan.Voters + 2)
        .Select(i => new GroupMember(PeerId.FromRawUnchecked([.. Enumerable.Repeat((byte)i, PeerId.Length)]), node.Settings.Incarnation))];

    private void SendInvalidMessage()
    {
        if (_random.NextBelow(8) == 0)
        {
            SendInvalidFromLeader();
            return;
        }

        var node = Any(_cluster.Nodes)!;
        if (Any(_cluster.Nodes.Where(n => n != node && _cluster.AreBonded(n, node))) is not { } from)
            return;
        // First process everything that has become due through time alone.
        _cluster.Step(node, "looks up", static _ => { });
        if (!_cluster.AreBonded(from, node))
            return;
        (var what, var message) = InvalidMessage(node, from);
        var before = StateOf(node);
        var effects = node.Effects;
        node.Core.Receive(from.Peer, message, node.Now, effects);
        node.Core.Flush(node.Now, effects);
        var isClosed = effects.BondsToClose is [var closed] && node.Bonds[closed.Bond] == from.Peer && closed.Code == CloseCode.ProtocolViolation && effects.TerminationReason is null;
        var isSilent = effects.Frames.Count + effects.CommandCompletions.Count + effects.QueryCompletions.Count + effects.Divergences.Count == 0;
        if (!isClosed || !isSilent || StateOf(node) != before)
            throw new InvariantViolationException("REFUSE", $"{node.Name} takes {what} from {from.Name}; it was {before}, it is {StateOf(node)}");

        // Discard the close, because the rest of the run treats the sender as a correct member.
        effects.Clear();
        Faults.Count(FaultKind.Malformed);
    }

    // For three kinds of message, these bytes would be a valid body.
    private static byte[] UnknownMessage(RaftMessageKind kind) =>
        [kind is RaftMessageKind.ActivateLevel or RaftMessageKind.Leaving or RaftMessageKind.LatencyProbe ? byte.MaxValue : (byte)kind, 1, 2, 3];

    private static string StateOf(ClusterNode node) =>
        $"{node} follows {node.Core.Leader}, voted for {node.Core.VotedFor}, roster of {node.Core.CurrentVoters.Count}, "
        + $"committee of {node.Core.VotingMemberCount}, {node.Core.PendingCount} calls, timer {node.Core.ElectionDeadline}";

    private (string What, byte[] Message) InvalidMessage(ClusterNode node, ClusterNode from)
    {
        Term later = new(node.Core.Term.Value + 1 + (ulong)_random.NextBelow(3));
        var last = node.Core.LogPosition;
        var ahead = new LogCursor(later, last.Index.Next);
        if (_random.NextBelow(3) == 0)
            return MessageWithInvalidField(node, from);
        var kinds = _plan.IsMajority ? 12 : 8;
        return _random.NextBelow(kinds) switch
        {
            0 => ("a candidacy in another's name", Bytes(RaftFrames.EncodeRequestVote(later, node.Peer, ahead))),
            1 => ("entries in another's name", Bytes(Entries(node.Core.Term, node.Peer, last))),
            2 when later.Value % 2 == 0 => ("entries at no index", Bytes(Entries(later, from.Peer, new LogCursor(later, new LogIndex(TooLarge))))),
            2 => ("an entry at no index", Bytes(Entries(later, from.Peer, new LogCursor(later, new LogIndex(TooLarge - 1)), [(byte)EntryKind.NoOp]))),
            3 => ("entries of no term", Bytes(Entries(new Term(TooLarge), from.Peer, last))),
            4 => ("a candidacy of no term", Bytes(RaftFrames.EncodeRequestVote(new Term(TooLarge), from.Peer, ahead))),
            5 => ("an answer of no term", Bytes(RaftFrames.EncodeAppendEntriesResponse(new Term(TooLarge), last.Index, Vote.Granted, default))),
            6 => ("half a candidacy", Bytes(RaftFrames.EncodeRequestVote(later, from.Peer, ahead))[..20]),
            7 => ("nothing known", UnknownMessage((RaftMessageKind)(9 + _random.NextBelow(100)))),
            8 => ("an entry without a kind", Bytes(Entries(later, from.Peer, last, []))),
            9 => ("an entry of an unknown kind", Bytes(Entries(later, from.Peer, last, [9, 1]))),
            10 => ("a no-op that says something", Bytes(Entries(later, from.Peer, last, [(byte)EntryKind.NoOp, 1]))),
            _ => ("a roster that cannot be", Bytes(Entries(later, from.Peer, last, MalformedConfigEntry(node)))),
        };
    }

    private (string What, byte[] Message) MessageWithInvalidField(ClusterNode node, ClusterNode from)
    {
        var term = node.Core.Term.Next;
        var last = node.Core.LogPosition;
        var entry = new LogEntry(term.Next, new byte[] { (byte)EntryKind.NoOp });
        var none = new LogEntry(Term.Zero, entry.Bytes);
        var hasTail = !node.IsPlain && !from.IsPlain;
        return _random.NextBelow(node.IsLeader ? 8 : 7) switch
        {
            0 => ("an entry later than its leader", Bytes(RaftFrames.EncodeAppendEntries(term, from.Peer, last, [entry], 1, LogIndex.Zero, default))),
            1 => ("an entry of no term", Bytes(RaftFrames.EncodeAppendEntries(term, from.Peer, last, [none], 1, LogIndex.Zero, default))),
            2 => ("entries behind what is later than they are", Bytes(Entries(term, from.Peer, new LogCursor(term.Next, last.Index.Next)))),
            3 => ("a vote that is none", [.. Bytes(RaftFrames.EncodeRequestVoteResponse(term, Vote.Granted))[..^1], 3]),
            4 when hasTail => ("a round twice", [.. Bytes(RaftFrames.EncodeRequestVoteResponse(term, Vote.Denied)), 0x11, 1, 1, 0x11, 1, 1]),
            4 or 5 when !node.Core.IsCatchingUp => ("half a request for entries", [(byte)RaftMessageKind.StateSync, 2, 1]),
            6 when !node.Core.IsCatchingUp => ("a request for no entries", [(byte)RaftMessageKind.StateSync, 2, 2, 1]),
            4 or 5 or 6 when _plan.IsMajority && from.Peer != node.Core.Leader => ("an entry of an unknown kind to catch up with", InvalidFetchResponse(term)),
            < 7 => ("an answer that says nothing", [(byte)RaftMessageKind.AppendEntriesResponse]),
            _ => ("a malformed command", Bytes(RaftFrames.EncodeForwardCommand([JournalMachine.Encode("malformed")], 1))),
        };
    }

    private static byte[] InvalidFetchResponse(Term term) => Bytes(ReplayMessage.EncodeFetchResponse(
        LogRange.FromBounds(1, 1), [new LogEntry(term, new byte[] { 9, 1 })], lineage: null));

    // Each variant breaks one format rule: the member count, the order, or whether the set contains the entry's subject.
    private byte[] MalformedConfigEntry(ClusterNode node)
    {
        var n = _plan.Voters;
        var all = UnknownMembers(node);
        var entry = _random.NextBelow(6) switch
        {
            0 => new ConfigEntry(ConfigChangeKind.Bootstrap, default, new VoterSet(all.Take(n - 1))),
            1 => new ConfigEntry(ConfigChangeKind.Bootstrap, default, new VoterSet(all.Take(n + 1))),
            2 => new ConfigEntry(ConfigChangeKind.Add, all[0], new VoterSet(all)),
            3 => new ConfigEntry(ConfigChangeKind.Add, all[^1], new VoterSet(all.Take(n + 1))),
            4 => new ConfigEntry(ConfigChangeKind.Remove, all[0], new VoterSet(all.Take(n))),
            _ => new ConfigEntry(ConfigChangeKind.Remove, all[^1], new VoterSet(all.Take(n + 1))),
        };
        var bytes = entry.Encode().ToArray();
        return _random.NextBelow(4) switch
        {
            0 => [.. new ConfigEntry(ConfigChangeKind.Bootstrap, default, new VoterSet(all.Take(n))).Encode().Span, 0],
            1 when n > 1 => Reversed(new ConfigEntry(ConfigChangeKind.Bootstrap, default, new VoterSet(all.Take(n))).Encode().ToArray(), n),
            _ => bytes,
        };
    }

    private static byte[] Reversed(byte[] bootstrapEntry, int members)
    {
        var at = bootstrapEntry.Length - (members * GroupMember.Length);
        var first = bootstrapEntry.AsSpan(at, GroupMember.Length);
        var second = bootstrapEntry.AsSpan(at + GroupMember.Length, GroupMember.Length);
        var kept = first.ToArray();
        second.CopyTo(first);
        kept.CopyTo(second);
        return bootstrapEntry;
    }

    private static SharedFrame Entries(Term term, PeerId leader, LogCursor previous, byte[]? entry = null)
    {
        LogEntry[] entries = entry is null ? [] : [new LogEntry(term, entry)];
        return RaftFrames.EncodeAppendEntries(term, leader, previous, entries, entry?.Length ?? 0, LogIndex.Zero, default);
    }

    private static byte[] Bytes(SharedFrame frame)
    {
        var bytes = frame.Payload[1..].ToArray();
        frame.Release();
        return bytes;
    }
}
