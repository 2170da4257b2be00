using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft;

// Leaders that resend entries. This implementation never does, but the protocol allows it.
internal sealed partial class RaftWorld
{
    private const int MaxResentEntries = 6;

    // A leader resends part of its log with its current committed index. The follower must skip the entries that it has, keep later
    // entries, and acknowledge and commit only up to the end of the message.
    private void InjectUnusualMessage()
    {
        if (_random.NextBelow(3) == 0)
        {
            SendInvalidMessage();
            return;
        }

        if (_random.NextBelow(8) == 0)
        {
            InjectOversizedFetch();
            return;
        }

        if (_random.NextBelow(4) == 0)
        {
            SplitBatch();
            return;
        }

        var leader = Any(_cluster.Leaders);
        if (leader is null || Any(_cluster.Nodes.Where(n => IsFollowing(n, leader))) is not { } follower)
            return;
        var last = leader.Core.LogPosition.Index.Value;
        var previous = last - (ulong)_random.NextBelow((int)Math.Min(last, MaxResentEntries) + 1);
        var count = _random.NextBelow((int)Math.Min(last - previous, MaxResentEntries) + 1);
        var at = new LogIndex(previous);
        var entries = leader.Log.GetRange(new LogRange(at.Next, new LogIndex(previous + (ulong)count)));
        InjectAppendEntries(leader, follower, new LogCursor(leader.Log.TermAt(at)!.Value, at), entries);   // in its log
    }

    // Injects an unneeded fetch request for more entries than one response may hold.
    private void InjectOversizedFetch()
    {
        const int All = 5000;
        var node = Any(_cluster.Nodes)!;
        if (Any(_cluster.Nodes.Where(n => _cluster.AreBonded(n, node))) is not { } other)
            return;
        var frame = ReplayMessage.EncodeFetchRequest(LogRange.FromBounds(1, All));
        _cluster.Inject(other.Name, node.Name, frame.Payload[1..].ToArray());
        Oracle[other].Fetches.Sent(node.Peer, other.Now);
        frame.Release();
    }

    // Splits the commands of one call, so that followers acknowledge the first part before they receive the rest. The call must complete
    // only with its last command.
    private void SplitBatch()
    {
        if (Any(_cluster.Leaders) is not { } leader)
            return;
        ClusterNode[] followers = [.. _cluster.Nodes.Where(n => IsFollowing(n, leader) && n.Core.IsOnline
            && n.Core.LogPosition == leader.Core.LogPosition && _cluster.InFlight(leader.Name, n.Name) == 0)];
        ClusterNode[] longer = [.. _cluster.Nodes.Where(n => IsFollowing(n, leader) && n.Core.IsOnline
            && n.Core.LogPosition.Index > leader.Core.LogPosition.Index && _cluster.InFlight(leader.Name, n.Name) == 0)];
        var before = leader.Core.LogPosition;
        var count = 2 + _random.NextBelow(3);
        _cluster.Execute(leader.Name, NextCommands(count));
        var half = 1 + _random.NextBelow(count - 1);
        if (!leader.IsLeader || leader.Core.LogPosition.Index.Value != before.Index.Value + (ulong)count)
            return;
        var entries = leader.Log.GetRange(
            new LogRange(before.Index.Next, new LogIndex(before.Index.Value + (ulong)half)));
        if (longer.Length > 0)
        {
            CommitWithout(leader, longer, before);
            return;
        }

        foreach (var follower in followers)
        {
            _cluster.Drop(leader.Name, follower.Name);
            InjectAppendEntries(leader, follower, before, entries);
            _cluster.Deliver(leader.Name, follower.Name, 1);
            _cluster.Deliver(follower.Name, leader.Name);
        }
    }

    // Followers with a longer, conflicting log receive the new committed index before the entries that it covers.
    private void CommitWithout(ClusterNode leader, ClusterNode[] longer, LogCursor before)
    {
        foreach (var other in _cluster.Nodes.Where(n => _cluster.AreBonded(n, leader)).Except(longer).ToArray())
        {
            _cluster.Deliver(leader.Name, other.Name);
            _cluster.Deliver(other.Name, leader.Name);
        }

        foreach (var follower in longer.Where(f => IsFollowing(f, leader)))
        {
            _cluster.Drop(leader.Name, follower.Name);
            InjectAppendEntries(leader, follower, before, []);
            _cluster.Deliver(leader.Name, follower.Name, 1);
        }
    }

    private void InjectAppendEntries(ClusterNode leader, ClusterNode follower, LogCursor previous, IReadOnlyList<LogEntry> entries)
    {
        var tail = new MessageTail(_plan.IsMajority ? null : leader.Core.BootstrapLineage, _plan.IsMajority ? 1 : null);
        var frame = RaftFrames.EncodeAppendEntries(leader.Core.Term, leader.Peer, previous, [.. entries],
            entries.Sum(e => (long)e.Bytes.Length), leader.Core.Committed.Index, tail);
        _cluster.Inject(leader.Name, follower.Name, frame.Payload[1..].ToArray());
        frame.Release();
        Faults.Count(FaultKind.Repeat);
    }

    private bool IsFollowing(ClusterNode node, ClusterNode leader) => node != leader && _cluster.AreBonded(node, leader)
        && node.Core.Leader == leader.Peer && node.Core.Term == leader.Core.Term && node.Core.Role == RaftRole.Follower
        && (_plan.IsMajority || SharesEntries(node.Core, leader));

    // A follower that has not confirmed the leader's lineage would infer too much from a partial resend.
    private bool SharesEntries(ISyncHost node, ClusterNode leader) =>
        (_plan.Plain == 0 && leader.Log.TermAt(LogIndex.One) > Term.One)
        || (node.Bonds.Find(leader.Peer) is { } bond && node.AgreesOnBootstrap(bond, leader.Core.BootstrapLineage));
}
