using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

// Handles transport events: progress of large messages, and connection limits (docs/protocol/groups.md#slow-links, #connection-limit).
internal sealed partial class RaftCore
{
    private bool _isIsolatedByConnectionLimit;

    /// <summary>
    /// Reports that a large message to or from a peer is still being transferred. Extends the timeouts, because heartbeats and responses
    /// are queued behind that message.
    /// </summary>
    public void OnLargeMessageProgress(PeerId peer, TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);
        if (State != RaftState.Terminated && _bonds.Find(peer) is { } bond)
            ExtendTimeouts(bond);
        EndInput();
    }

    /// <summary>
    /// Reports whether this node is suspended, or is isolated from running peers by their connection limit or their release. Such a node
    /// must not become the leader.
    /// </summary>
    public void SetIsolatedByConnectionLimit(bool isIsolated, TimeSpan now, RaftEffects effects)
    {
        BeginInput(now, effects);
        _isIsolatedByConnectionLimit = isIsolated;
        if (isIsolated && Role != RaftRole.Follower)
            BecomeFollower(_term);
        EndInput();
    }

    private void ExtendTimeouts(BondView bond)
    {
        _leadership?.OnLargeMessageProgress(bond, _step.Now + _settings.QueryTimeout); // null unless this node is the leader
        if (_acceptedLeader is not { } leader || leader.Member != bond.Member)
            return;

        // The transfer shows that the leader is alive, so treat it as a heartbeat, and cancel any pre-vote against that leader.
        _preVote = null;
        leader.LastContactAt = _step.Now;
        _electionTimer.Restart();
        ExtendRequestDeadlines(bond, afterSequenceNumber: 0); // all requests that were forwarded on this connection
    }

    private void ExtendRequestDeadlines(BondView bond, long afterSequenceNumber)
    {
        _pendingCalls.ExtendCallDeadlines(bond, afterSequenceNumber, _step.Now + _settings.ForwardTimeout);
        _pendingCalls.ExtendQueryDeadlines(bond, afterSequenceNumber, _step.Now + _settings.QueryTimeout);
    }
}
