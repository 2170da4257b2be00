using Mosaik.Groups;
using Mosaik.Groups.Protocol.Raft;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Primitives;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft.Oracle;

// Checks a leader that feeds its members without a vote (docs/protocol/groups.md#replication-to-non-voters). Every member must be sent each
// entry exactly once, each committed index, and regular heartbeats. A fed member may lack only the uncommitted entries of other callers.
internal sealed partial class RaftOracle
{
    // While members are fed, a broadcast is one frame that is addressed to each voter. A read's probes are separate frames.
    private static bool IsBroadcast(NodeView view, PeerId? to, byte[] message) => to is null
        || (view.Candidacy?.VotersWhileFeeding is [var first, _, ..] voters && to == first
            && Array.TrueForAll(voters, voter => view.Outbox.Contains((voter, message))));

    private static void CheckFeed(NodeView view, Candidacy leadership, in ClusterInput input)
    {
        var stableVoters = FindStableVoters(view);
        foreach (var (peer, (member, _)) in view.Bonds)
        {
            if (!leadership.Deliveries.TryGetValue(peer, out var delivery))
                leadership.Deliveries.Add(peer, delivery = new Delivery { End = (ulong)view.RetainedLength, At = view.BroadcastAt });
            var permittedEnd = RecordDeliveries(view, peer, delivery, isNewBond: input.Kind == InputKind.BondUp && input.From!.Peer == peer);
            var isFed = stableVoters?.Contains(member) == false;
            CheckDelivery(view, input, peer, delivery, isFed);
            Require(!isFed || !delivery.IsFed || delivery.End <= permittedEnd, "FEED", view, $"sends {peer} entries up to {delivery.End} before their commit");

            // A member that is no longer fed receives its next heartbeat with the voters.
            if (delivery.IsFed && !isFed)
                delivery.At = Later(delivery.At, view.BroadcastAt);
            delivery.IsFed = isFed;
        }

        leadership.VotersWhileFeeding = stableVoters is not null && leadership.Deliveries.Values.Any(static delivery => delivery.IsFed)
            ? [.. stableVoters.Members.Where(voter => voter != view.Node.Member).Select(static voter => voter.PeerId)]
            : [];

        // A feeding leader performs the checks of a heartbeat once per interval, even if its entries make heartbeats unnecessary.
        if (leadership.VotersWhileFeeding.Length > 0 && !leadership.WasAlone && view.Node.Now >= leadership.NextCommitSampleAt)
        {
            (view.IsTick, view.AtHeartbeat) = (true, (view.Node.Core.Committed.Index.Value, view.AtHeartbeat.Last));
            leadership.NextCommitSampleAt = view.Node.Now + view.Node.Settings.HeartbeatInterval;
        }
    }

    // Returns the voter set if no member outside it can be needed for a quorum, and otherwise null.
    private static VoterSet? FindStableVoters(NodeView view)
    {
        var (node, committed) = (view.Node, view.Node.Core.Committed);
        return view.VoterSetAt(ulong.MaxValue) is var (voters, index) && index < committed.Index.Value && committed.Term == node.Core.Term
            && voters.Count == node.Settings.InitialVoterCount && voters.Contains(node.Member) && voters.Members.All(view.IsPresent) ? voters : null;
    }

    // Returns the last entry that the member may have been sent if it is fed.
    private static ulong RecordDeliveries(NodeView view, PeerId peer, Delivery delivery, bool isNewBond)
    {
        var core = view.Node.Core;
        var permittedEnd = Math.Max(delivery.End, core.Committed.Index.Value);
        foreach (var (to, message) in view.Outbox)
        {
            if (to != peer && (to is not null || isNewBond))
                continue;
            if ((RaftMessageKind)message[0] == RaftMessageKind.Forward && ForwardMessage.Read(message, true) is ForwardMessage.CommandAck ack)
            {
                Require(delivery.End >= ack.AssignedRange.End.Value, "FEED", view, $"acknowledges {ack.AssignedRange} to {peer} before it sends those entries");
                permittedEnd = Math.Max(permittedEnd, delivery.End);
            }

            if ((RaftMessageKind)message[0] != RaftMessageKind.AppendEntries || !AppendEntries.TryRead(message, true, out var entries))
                continue;

            // The first heartbeat on a bond tells the member which entries it must fetch itself.
            if (isNewBond)
                (delivery.End, isNewBond) = (Math.Max(delivery.End, entries.Previous.Index.Value), false);
            var previous = new LogCursor(delivery.End == 0 ? Term.Zero : view.Log[(int)delivery.End - 1].Term, new LogIndex(delivery.End));
            Require(entries.Previous == previous, "REPLICATE", view, $"sends {peer} entries behind {entries.Previous}, not {previous}");
            CheckBatch(view, entries);
            foreach (var entry in entries.Entries)
                Require(IsSame(entry, view.Log[(int)delivery.End++]), "REPLICATE", view, $"sends {peer} another entry {delivery.End} than it has");
            Require(entries.LeaderCommit.Value >= delivery.Commit && entries.LeaderCommit <= entries.EndIndex, "ANNOUNCE", view,
                $"announces {entries.LeaderCommit} to {peer}, after {delivery.Commit} and with entries up to {entries.EndIndex}");
            (delivery.Commit, delivery.At) = (entries.LeaderCommit.Value, view.Node.Now);
        }

        return permittedEnd;
    }

    private static void CheckDelivery(NodeView view, in ClusterInput input, PeerId peer, Delivery delivery, bool isFed)
    {
        var (node, committed) = (view.Node, view.Node.Core.Committed.Index.Value);
        Require(delivery.End >= (isFed ? committed : (ulong)view.Log.Count), "REPLICATE", view, $"has sent {peer} entries up to {delivery.End} only");
        Require(delivery.Commit == committed, "ANNOUNCE", view, $"has announced {delivery.Commit} as committed to {peer}");
        if (!isFed)
            return;
        var due = delivery.At + node.Settings.HeartbeatInterval;
        Require(node.Core.NextDeadline <= due, "TIMER", view, $"does not wake for its heartbeat to {peer}");
        Require(input.Kind != InputKind.Timer || node.Now < due, "HEARTBEAT", view, $"lets its heartbeat to {peer} pass");
    }
}

/// <summary>The messages that a leader has sent on one bond in its term.</summary>
internal sealed class Delivery
{
    /// <summary>The index of the last entry.</summary>
    public ulong End { get; set; }

    /// <summary>The last committed index.</summary>
    public ulong Commit { get; set; }

    /// <summary>The time of the last AppendEntries.</summary>
    public TimeSpan At { get; set; }

    /// <summary>Whether the member was fed after the last turn.</summary>
    public bool IsFed { get; set; }
}
