using System.Runtime.InteropServices;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Groups.Protocol.Raft.Placing;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

/// <summary>
/// A follower's state for its leader in one term: whether their logs match, any running catch-up (a fetch of missing entries), and the
/// next AppendEntries response.
/// </summary>
internal sealed class AcceptedLeader(GroupMember member, Term term, PeerId leaderId)
{
    private (Response Response, TimeSpan At) _lastSentResponse;

    /// <summary>The member that sends the leader's messages: the leader itself, or a witness that stands in for it.</summary>
    public GroupMember Member { get; } = member;

    public PeerId LeaderId => leaderId;

    /// <summary>The link that the witness bypasses, or null if <see cref="Member"/> is the leader.</summary>
    public CutLink? CutLink { get; } = leaderId == member.PeerId ? null : new(leaderId, member.PeerId);

    /// <summary>Whether the leader's own messages arrive again, while calls through the witness are pending.</summary>
    public bool IsLinkRepaired { get; set; }

    public Term Term { get; } = term;

    /// <summary>When the last message from the leader arrived, or <see cref="TimeSpan.MinValue"/> once the connection has closed.</summary>
    public TimeSpan LastContactAt { get; set; }

    /// <summary>In Majority mode, the highest ReadIndex round that the leader has sent. Responses echo it to confirm reads.</summary>
    public ulong HighestRound { get; set; }

    /// <summary>
    /// Whether the leader lacks entries that this node has committed and not rolled back. That is possible only in a group without a fixed
    /// quorum, where both sides of a partition can commit. A node that is eligible for leadership rejects such a leader.
    /// </summary>
    public bool LeaderLacksCommittedEntries { get; set; }

    /// <summary>Whether the local log is known to match the leader's log.</summary>
    public bool IsLogVerified { get; set; }

    /// <summary>Whether the last catch-up finished below the leader's commit index, so that another one must follow.</summary>
    public bool IsFollowerLagging { get; set; }

    /// <summary>
    /// Set only while the group is quiescent (idle, with Raft heartbeats paused).
    /// </summary>
    /// <remarks>The value is whether this follower counted toward the quorum when the pause began. If that changes, the pause ends.</remarks>
    public bool? QuiescentAsVoter { get; set; }

    /// <summary>The running catch-up; null if the log matches the leader's log or has not been compared yet.</summary>
    public CatchUp? CatchUp { get; set; }

    /// <summary>The time until which the connection's own heartbeat, which all groups share, counts as contact with the leader.</summary>
    public TimeSpan? ContactExtendedUntil { get; set; }

    /// <summary>The response to send at the end of the current event loop iteration.</summary>
    public Response? PendingResponse { get; private set; }

    /// <summary>The index of the latest response. While the log is verified, this is the match index.</summary>
    public ulong ReportedIndex { get; private set; }

    /// <summary>The complete response to send once its entries are durable. So far, only the durable prefix has been acknowledged.</summary>
    public Response? DeferredResponse { get; set; }

    /// <summary>Whether <see cref="DeferredResponse"/> also waits for the state machine's backlog.</summary>
    public bool IsHoldingBack { get; set; }

    /// <summary>The index of the last response that was sent, or null if that response acknowledged nothing.</summary>
    public ulong? LastAcknowledgedIndex => _lastSentResponse.Response is { Destination: not null, Vote: Vote.Granted } last ? last.Index : null;

    /// <summary>Whether the leader has asked for a response since the last one. It can also mark a message as needing none.</summary>
    public bool LeaderAwaitsResponse { get; set; }

    /// <summary>Queues <see cref="DeferredResponse"/> again after more entries have become durable.</summary>
    public void RequeueDeferredResponse() => PendingResponse ??= DeferredResponse;

    /// <summary>Queues a cumulative AppendEntries response, replacing any unsent one.</summary>
    /// <param name="bond">The connection to the leader.</param>
    /// <param name="index">The log index to report.</param>
    /// <param name="vote">Raft's success flag: <see cref="Vote.Granted"/> acknowledges the entries up to the index.</param>
    public void QueueResponse(BondView bond, ulong index, Vote vote) => PendingResponse = new Response(bond, ReportedIndex = index, vote);

    public void OnResponseSent() => PendingResponse = null;

    /// <summary>
    /// Classifies a response as required (and records it as sent), or as a repetition that need not be sent. A repetition is required
    /// again after <paramref name="maxSilence"/>, so that a slow fsync does not look like a failure.
    /// </summary>
    public FrameKind ClassifyResponse(Response response, TimeSpan now, TimeSpan maxSilence)
    {
        var isRepeatedAck = !LeaderAwaitsResponse && response.Vote == Vote.Granted && response == _lastSentResponse.Response;
        if (isRepeatedAck && now < _lastSentResponse.At + maxSilence)
            return FrameKind.RedundantResponse;
        LeaderAwaitsResponse = false;
        _lastSentResponse = (response, now);
        return FrameKind.Message;
    }

    /// <summary>Stops following the leader. Releases the catch-up state to free its memory, because this object may be retained.</summary>
    public void StopFollowing() => (CatchUp, IsLogVerified) = (null, false);

    [StructLayout(LayoutKind.Auto)]
    internal readonly record struct Response(BondView Destination, ulong Index, Vote Vote);
}
