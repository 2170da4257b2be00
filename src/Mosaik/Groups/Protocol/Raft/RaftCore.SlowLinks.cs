using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

// Handles transport events: progress of large messages, and connection limits (docs/protocol/groups.md#slow-links, #connection-limit).
internal sealed partial class RaftCore
{
    private bool _isExcluded;

    /// <summary>
    /// Reports that a large message to or from a peer is still being transferred. Extends the timeouts, because heartbeats and responses
    /// are queued behind that message.
    /// </summary>
    public void OnTransferProgress(PeerId peer, TimeSpan now, RaftEffects effects)
    {
        Enter(now, effects);
        if (State != RaftState.Terminated && _bonds.Find(peer) is { } bond)
            ExtendTimeouts(bond);
        Exit();
    }

    /// <summary>
    /// Reports whether this node is isolated only because its peers are at their connection limit. Such a node must not become the leader.
    /// </summary>
    public void SetExcluded(bool isExcluded, TimeSpan now, RaftEffects effects)
    {
        Enter(now, effects);
        _isExcluded = isExcluded;
        if (isExcluded && Role != RaftRole.Follower)
            BecomeFollower(_term);
        Exit();
    }

    private void ExtendTimeouts(BondView bond)
    {
        _leading?.OnTransferProgress(bond, _step.Now + _settings.QueryTimeout);
        if (_following is not { } leader || leader.Member != bond.Member)
            return;
        _preVote = null;
        leader.HeardAt = _step.Now;
        _timer.Restart();
        ExtendDeadlines(bond, 0);
    }

    private void ExtendDeadlines(BondView bond, long sequence)
    {
        _pending.ExtendCommandDeadlines(bond, sequence, _step.Now + _settings.ForwardTimeout);
        _pending.ExtendQueryDeadlines(bond, sequence, _step.Now + _settings.QueryTimeout);
    }
}
