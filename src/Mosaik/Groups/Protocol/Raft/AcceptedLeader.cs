using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>A follower's state for the leader that it follows in one term: whether the logs match, the catch-up, and the next response.</summary>
internal sealed class AcceptedLeader(GroupMember member, Term term)
{
    public GroupMember Member { get; } = member;

    public Term Term { get; } = term;

    /// <summary>When the leader was last heard; <see cref="TimeSpan.MinValue"/> once its bond has closed.</summary>
    public TimeSpan HeardAt { get; set; }

    /// <summary>Majority: the highest ReadIndex round that the leader has sent.</summary>
    public ulong HighestRound { get; set; }

    /// <summary>Whether the leader lacks entries that are committed here and not rolled back yet. Nodes that may lead refuse such a leader.</summary>
    public bool IsBehind { get; set; }

    /// <summary>Whether the local log is known to match the leader's.</summary>
    public bool IsVerified { get; set; }

    /// <summary>Whether the last stage of a catch-up stopped short of the leader's commit index.</summary>
    public bool IsLagging { get; set; }

    /// <summary>While quiescent, whether this follower last reported that it counts toward the quorum. Null if it expects heartbeats.</summary>
    public bool? QuiescentAsVoter { get; set; }

    /// <summary>The running catch-up; null if the log matches the leader's or has not been compared yet.</summary>
    public CatchUp? CatchUp { get; set; }

    /// <summary>The time up to which the last coalesced heartbeat counts as contact with the leader.</summary>
    public TimeSpan? CoveredUntil { get; set; }

    /// <summary>The response to send at the end of the step.</summary>
    public Response? Pending { get; private set; }

    /// <summary>The index of the latest response. While the log is verified, this is the match index.</summary>
    public ulong ReportedIndex { get; private set; }

    /// <summary>A response that was sent with a lower index, because the remaining entries were not durable yet.</summary>
    public Response? DeferredResponse { get; set; }

    /// <summary>Queues <see cref="DeferredResponse"/> again after more entries have become durable.</summary>
    public void SendDeferredResponse() => Pending ??= DeferredResponse;

    /// <summary>Queues a response. Responses are cumulative, so only the last one of a step is sent.</summary>
    public void QueueResponse(BondView bond, ulong index, Vote vote) => Pending = new Response(bond, ReportedIndex = index, vote);

    /// <summary>Clears the queued response once it has been sent.</summary>
    public void OnResponseSent() => Pending = null;

    /// <summary>Stops following the leader. Drops the catch-up, so that keeping this object costs little memory.</summary>
    public void End() => (CatchUp, IsVerified) = (null, false);

    [StructLayout(LayoutKind.Auto)]
    internal readonly record struct Response(BondView To, ulong Index, Vote Vote);
}
