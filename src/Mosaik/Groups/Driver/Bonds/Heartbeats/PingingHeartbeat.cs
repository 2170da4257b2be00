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
    private readonly long _formedAt;
    private long _lastWriteAt;
    private bool _isStopped;

    public PingingHeartbeat(GroupContext context, BondConnection bond)
    {
        (_context, _bond) = (context, bond);
        _formedAt = _lastWriteAt = context.TimeProvider.GetTimestamp();
        _core = new HeartbeatCore(context.Options.Consensus, context.Random, context.Now);
        _timer = context.TimeProvider.StartTimer(
            static self => ((PingingHeartbeat)self!).Tick(), this, Timeout.InfiniteTimeSpan, Timeout.InfiniteTimeSpan);
    }

    /// <inheritdoc/>
    public Pulse? Pulse => null;

    /// <inheritdoc/>
    public bool HasMissedHeartbeat
    {
        get
        {
            lock (_lock)
                return _core.Missed > 0;
        }
    }

    /// <inheritdoc/>
    public void Start() => Tick(); // the first tick is immediate

    /// <inheritdoc/>
    public void OnQueued()
    {
        // Only completed writes count as activity.
    }

    /// <inheritdoc/>
    public void OnWritten() => Volatile.Write(ref _lastWriteAt, _context.TimeProvider.GetTimestamp());

    /// <inheritdoc/>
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
            var lastReceived = _context.Node.TimeOf(Math.Max(_bond.LastReadAt, _formedAt));
            var lastSent = _context.Node.TimeOf(Volatile.Read(ref _lastWriteAt));
            while (_core.NextTick <= now && action != HeartbeatCore.Action.Disconnect)
                action = _core.Tick(now, lastReceived, lastSent, _bond.IsIdle, _bond.HasRaftTraffic);
            var due = TimeSpan.FromMilliseconds(Math.Ceiling((_core.NextTick - now).TotalMilliseconds));
            _timer.Change(due, Timeout.InfiniteTimeSpan);
        }

        if (action == HeartbeatCore.Action.Ping)
            _bond.Send(BondMessage.PingFrame, FrameKind.Message);
        if (action != HeartbeatCore.Action.Disconnect)
            return;
        _context.Node.RecordEvent(new NodeEvent(NodeEventKind.Silent, _bond.PeerId));
        _bond.Close(CloseCode.Timeout);
    }
}
