using Mosaik.Primitives;

namespace Mosaik.Groups.Protocol.Raft;

// What the bonds say besides their messages (docs/protocol/groups.md#slow-links, #no-room).
internal sealed partial class RaftCore
{
    private bool _isShutOut;

    /// <summary>A long message moves on a bond, in either direction: heartbeats and answers wait behind it.</summary>
    public void Moving(PeerId peer, TimeSpan now, RaftEffects effects)
    {
        Enter(now, effects);
        if (State != RaftState.Terminated && _bonds.Find(peer) is { } bond)
            OnMoving(bond);
        Leave();
    }

    /// <summary>Whether this node is alone only because members have no room for it: it does not lead then.</summary>
    public void SetShutOut(bool isShutOut, TimeSpan now, RaftEffects effects)
    {
        Enter(now, effects);
        _isShutOut = isShutOut;
        if (isShutOut && Role != RaftRole.Follower)
            BecomeFollower(_term);
        Leave();
    }

    private void OnMoving(BondView bond)
    {
        _leading?.OnMoving(bond, _step.Now + _settings.QueryTimeout);
        if (_following is not { } leader || leader.Member != bond.Member)
            return;
        leader.HeardAt = _step.Now;
        _timer.Restart();
        PutOffCalls(bond, 0);
    }

    private void PutOffCalls(BondView bond, long place)
    {
        _pending.PutOffCommands(bond, place, _step.Now + _settings.ForwardTimeout);
        _pending.PutOffQueries(bond, place, _step.Now + _settings.QueryTimeout);
    }
}
