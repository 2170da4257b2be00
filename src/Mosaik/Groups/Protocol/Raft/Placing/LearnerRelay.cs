using Mosaik.Groups.Protocol.Raft.Leading;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking.Frames;
using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft.Placing;

/// <summary>
/// Lets a follower stand in for its leader toward the learners whose links to that leader are cut
/// (docs/protocol/groups.md#forwarding-for-a-learner). It passes on the leader's messages, and passes the learners' calls to the leader.
/// </summary>
/// <remarks>
/// The leader takes no part, and treats those calls as this member's own. No quorum counts a learner, so the commits are unaffected.
/// </remarks>
internal sealed class LearnerRelay(RaftSettings settings, StepContext step)
{
    // The response to an older request is dropped, so its call times out.
    private const int MaxRequests = 65_536;

    // This outlasts an election, so a learner that cannot reach the next leader either need not ask again.
    private static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(10);

    private readonly List<BondView> _learners = []; // at most one entry per bond
    private readonly Dictionary<ulong, BondView> _callers = [];
    private readonly Queue<ulong> _requestIds = []; // in send order, including some that have been answered
    private TimeSpan _heartbeatAt;

    public bool IsActive => _learners.Count > 0;

    /// <summary>An idle leader pauses its heartbeats, so this member sends its own.</summary>
    public TimeSpan NextDeadline => IsActive ? _heartbeatAt : TimeSpan.MaxValue;

    /// <summary>Handles an AppendEntries response, with which a learner chooses this member or keeps it.</summary>
    public void OnResponse(BondView learner)
    {
        learner.RespondedAt = step.Now;
        if (!_learners.Contains(learner))
            _learners.Add(learner);
    }

    public void OnBondDown(BondView bond) => _learners.Remove(bond);

    /// <summary>Passes on an AppendEntries message that this member has appended.</summary>
    public void PassOn(ReadOnlySpan<byte> message, bool hasEntries)
    {
        var frame = Copy(message);
        foreach (var learner in _learners)
            step.SendShared(learner, frame, hasEntries ? FrameKind.Entries : FrameKind.Heartbeat);
        frame.Release();
    }

    /// <summary>Passes a learner's command or query to the leader. Request ids are random, so those of different members do not collide.</summary>
    public void PassRequest(BondView learner, BondView leader, ulong? requestId, ReadOnlySpan<byte> message)
    {
        while (_requestIds.TryPeek(out var oldest) && (_requestIds.Count >= MaxRequests || !_callers.ContainsKey(oldest)))
            _callers.Remove(_requestIds.Dequeue());
        if (requestId is { } id && _callers.TryAdd(id, learner))
            _requestIds.Enqueue(id);
        step.Send(leader, Copy(message));
    }

    /// <summary>Passes the leader's response to the learner that awaits it. Returns false if no learner does.</summary>
    public bool TryPassResponse(ulong requestId, ReadOnlySpan<byte> message)
    {
        if (!_callers.Remove(requestId, out var learner) && !_callers.Remove(ForwardMessage.QueryResponse.ToggleDeclined(requestId), out learner))
            return false;
        step.Send(learner, Copy(message));
        return true;
    }

    /// <summary>Forgets the silent learners, and sends the others a heartbeat if this member has a <paramref name="standIn"/> for a leader.</summary>
    public void Advance(Replicator? standIn)
    {
        _heartbeatAt = step.Now + TimeMath.Min(settings.HeartbeatInterval, settings.BaseElectionTimeout / 4);
        _learners.RemoveAll(learner => step.Now >= learner.RespondedAt + IdleTimeout + settings.ElectionTimeout);
        if (standIn is not null)
            _learners.ForEach(standIn.SendHeartbeatTo);
    }

    private static SharedFrame Copy(ReadOnlySpan<byte> message) => RaftFrames.Encode((RaftMessageKind)message[0], message[1..]);
}
