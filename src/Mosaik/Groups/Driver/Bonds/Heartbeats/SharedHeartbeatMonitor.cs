using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Networking;
using Mosaik.Networking.Driver.Sharing;

namespace Mosaik.Groups.Driver.Bonds.Heartbeats;

/// <summary>
/// Detects that the peer of a bond has failed. A bond is one group's channel to another member.
/// </summary>
/// <remarks>
/// The bonds of many groups can share one connection, and one <see cref="Heartbeats.SharedHeartbeat"/> then sends the heartbeats for all of them.
/// It calls <see cref="Tick"/> on each bond's monitor, so this class has no timer.
/// </remarks>
internal sealed class SharedHeartbeatMonitor(GroupContext context, BondConnection bond, SharedConnection connection) : IBondHeartbeat
{
    private readonly HeartbeatCore _failureDetector = new(context.Options.Consensus, context.Random, context.Now);
    private readonly SharedHeartbeat _heartbeat = context.NodeContext.SharedHeartbeats.Acquire(connection, context.Options.Consensus);
    private bool _hasMissedHeartbeat;
    private bool _hasQueuedSinceTick;

    public BondConnection Bond => bond;

    public SharedHeartbeat? SharedHeartbeat => _heartbeat;

    public bool HasMissedHeartbeat => Volatile.Read(ref _hasMissedHeartbeat);

    /// <summary>The number of consecutive intervals in which the bond has queued no message. The longest-idle bond sends heartbeats.</summary>
    public long IdleIntervalCount { get; private set; }

    // In Safety.Available, the bonds define the quorum. A firewall that briefly rejects traffic looks like an exit, and would split the group.
    private bool ShouldCloseForExit => context.RequiresQuorum && connection.HasPeerExited;

    public void Start() => _heartbeat.Add(this);

    public void OnMessageQueued() => Volatile.Write(ref _hasQueuedSinceTick, true);

    public void OnWriteCompleted()
    {
        // Shared heartbeats are sent regardless of other traffic.
    }

    /// <summary>Closes the bond if the peer has timed out or exited. It is called once per interval, never concurrently.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="lastReceivedAt">When the connection last received any data.</param>
    public void Tick(TimeSpan now, TimeSpan lastReceivedAt)
    {
        IdleIntervalCount = Interlocked.Exchange(ref _hasQueuedSinceTick, false) ? 0 : IdleIntervalCount + 1;

        // A bond that has paused reading consumes part of the shared connection's flow control window. Use the bond's own last read time,
        // so that the bond times out before it stalls the other bonds.
        var hasTimedOut = _failureDetector.CheckTimeout(now, Bond.IsReadPaused ? context.NodeContext.ToElapsedTime(Bond.LastReadTimestamp) : lastReceivedAt);
        Volatile.Write(ref _hasMissedHeartbeat, _failureDetector.MissedCount > 0);

        // An idle group pauses its Raft timers and relies on this heartbeat. Wake the group if the peer has not confirmed receiving this
        // node's messages for an election timeout. That timeout is extended while many groups overload the node.
        var timing = context.Options.Consensus;
        if (hasTimedOut || ShouldCloseForExit)
            Bond.Close(CloseCode.Timeout);
        else if (_heartbeat.AcknowledgedAt + timing.ElectionTimeout + context.TimeoutExtension <= now)
            WakeGroup();
    }

    public void WakeGroup() => context.Loop.Wake();

    public ValueTask StopAsync()
    {
        _heartbeat.Remove(this);
        context.NodeContext.SharedHeartbeats.Release(_heartbeat);
        return ValueTask.CompletedTask;
    }
}
