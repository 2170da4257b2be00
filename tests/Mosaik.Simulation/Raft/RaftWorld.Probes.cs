using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft;

// Cases that correct members never cause, tested on a separate process outside the cluster.
internal sealed partial class RaftWorld
{
    private const int MaxReadsPerMember = 4096;

    private void Probe()
    {
        if (!_plan.IsMajority)
            return;
        if (_extra.NextBelow(2) == 0)
            RejectLateBootstrapEntry();
        else
            FloodWithReads();
        ForwardReadOfEarlierTerm();
    }

    // Random schedules rarely delay a query until its receiver leads a later term. Such a query must wait for a round.
    private static void ForwardReadOfEarlierTerm()
    {
        var cluster = new RaftCluster();
        foreach (var name in (string[])["A", "B", "C"])
            cluster.Start(name, static settings => settings with { InitialVoterCount = 3 });
        cluster.Mesh();
        var leader = cluster.Converge();
        var sender = cluster.Nodes.First(node => node != leader);
        cluster.Inject(sender.Name, leader.Name, Bytes(RaftFrames.EncodeForwardQuery(default, 1, new Term(leader.Core.Term.Value - 1))));
        cluster.Deliver(sender.Name, leader.Name);
        if (leader.Core.PendingCount != 1)
            throw new InvariantViolationException("READ", $"answers a query of an earlier term without a round; {leader}");
    }

    private ClusterNode StartAlone(ClusterNode peer, int voters)
    {
        var settings = peer.Settings with { LocalId = UnknownMembers(peer)[^1].PeerId, InitialVoterCount = voters, IsVoter = true };
        var node = new ClusterNode("alone", settings, _extra.Stream("alone"));
        node.Core.Start(node.Now, node.Effects);
        node.BondUp(peer.Member, isExtended: true, isVoter: false);
        node.Effects.Clear();
        return node;
    }

    // A bootstrap entry is valid only at index 1, even if the log has no other voter set.
    private void RejectLateBootstrapEntry()
    {
        var leader = _cluster.Nodes.First();
        var node = StartAlone(leader, _plan.Voters);
        var first = new LogEntry(Term.One, new byte[] { (byte)EntryKind.NoOp });
        LogEntry[] entries = [.. Enumerable.Repeat(first, 1 + _extra.NextBelow(3)), new LogEntry(Term.One, UnrelatedBootstrapEntry(leader))];
        node.Core.Receive(leader.Peer, Bytes(RaftFrames.EncodeAppendEntries(Term.One, leader.Peer, LogCursor.Zero, entries,
            entries.Sum(static e => (long)e.Bytes.Length), LogIndex.Zero, default)), node.Now, node.Effects);
        if (node.Effects.BondsToClose.Count != 1 || node.Core.CurrentVoters.Count > 0)
            throw new InvariantViolationException("REFUSE", $"a founding entry in the middle of a log is taken; {node}");
    }

    // The number of pending reads per member is bounded, however many the member sends.
    private void FloodWithReads()
    {
        var asker = _cluster.Nodes.First();
        var node = StartAlone(asker, voters: 1);
        node.Now = node.Core.ElectionDeadline;
        node.Core.Advance(node.Now, node.Effects);
        for (ulong i = 0; i < MaxReadsPerMember + 10; i++)
            node.Core.Receive(asker.Peer, Bytes(RaftFrames.EncodeForwardQuery(default, i)), node.Now, node.Effects);
        if (!node.IsLeader || node.Core.PendingCount != MaxReadsPerMember)
            throw new InvariantViolationException("limits", $"keeps {node.Core.PendingCount} reads of one member; {node}");
    }
}
