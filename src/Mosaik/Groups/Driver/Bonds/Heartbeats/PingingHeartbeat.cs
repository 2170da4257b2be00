using Mosaik.Diagnostics;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Groups.Protocol.Raft.Messages;
using Mosaik.Networking;
using Mosaik.Waiting;

namespace Mosaik.Groups.Driver.Bonds.Heartbeats;

/// <summary>
/// Pings an idle bond (the connection to another member), and closes the bond when the peer stops responding. A dedicated timer ensures
/// that neither a blocked write nor a busy state machine delays the heartbeat.
/// </summary>
internal sealed class PingingHeartbeat : IBondHeartbeat
{
    private readonly GroupContext _context;
    private readonly BondConnection _bond;
    private readonly Lock _lock = new();
    private readonly HeartbeatCore _core;
    private readonly ITimer _timer;
    private readonly long _createdAt;
    private long _lastWriteAt;
    private bool _isStopped;

    public PingingHeartbeat(GroupContext context, BondConnection bond)
    {
        (_context, _bond) = (context, bond);
        _createdAt = _lastWriteAt = context.TimeProvider.GetTimestamp();
        _core = new HeartbeatCore(context.Options.Consensus, context.Random, context.Now);
        _timer = context.TimeProvider.StartTimer(
            static self => ((PingingHeartbeat)self!).Tick(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    public SharedHeartbeat? SharedHeartbeat => null;

    public bool HasMissedHeartbeat
    {
        get
        {
            lock (_lock)
                return _core.MissedCount > 0;
        }
    }

    public void Start() => Tick(); // the first tick is immediate

    public void OnMessageQueued()
    {
        // Only completed writes count as activity.
    }

    public void OnWriteCompleted() => Volatile.Write(ref _lastWriteAt, _context.TimeProvider.GetTimestamp());

    public ValueTask StopAsync()
    {
        lock (_lock)
            _isStopped = true;
        return _timer.DisposeAsync();
    }

    private void Tick()
    {
        var action = HeartbeatCore.Action.None;
        lock (_lock)
        {
            if (_isStopped)
                return;
            var now = _context.Now;
            var lastReceivedAt = _context.NodeContext.ToElapsedTime(Math.Max(_bond.LastReadTimestamp, _createdAt));
            var lastSentAt = _context.NodeContext.ToElapsedTime(Volatile.Read(ref _lastWriteAt));
            while (_core.NextTickAt <= now && action != HeartbeatCore.Action.Disconnect)
                action = _core.Tick(now, lastReceivedAt, lastSentAt, _bond.IsSendQueueEmpty, _bond.HasRaftTraffic);
            var delay = TimeSpan.FromMilliseconds(Math.Ceiling((_core.NextTickAt - now).TotalMilliseconds));
            _timer.Change(delay, Timeout.InfiniteTimeSpan);
        }

        if (action == HeartbeatCore.Action.Ping)
            _bond.Send(BondMessage.PingFrame, FrameKind.Message);
        if (action != HeartbeatCore.Action.Disconnect)
            return;
        _context.NodeContext.RecordEvent(new NodeEvent(NodeEventKind.Silent, _bond.PeerId));
        _bond.Close(CloseCode.Timeout);
    }
}
