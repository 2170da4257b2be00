using Mosaik.Groups.Driver.Clocks;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Networking.Driver.Sharing;

namespace Mosaik.Groups.Driver.Bonds.Heartbeats;

/// <summary>
/// One heartbeat for all groups that share a connection to a peer and have the same heartbeat interval (docs/protocol/groups.md#pulses).
/// </summary>
/// <remarks>
/// Each group has its own stream on the connection, called a bond, and a monitor that detects the bond's timeout. This class drives all
/// monitors, and sends the heartbeat on only one of the bonds. Thread-safe.
/// </remarks>
internal sealed class SharedHeartbeat(GroupsContext context, SharedConnection connection, ConsensusOptions timing)
{
    private readonly Lock _lock = new();
    private readonly HashSet<SharedHeartbeatMonitor> _monitors = [];
    private SharedHeartbeatMonitor[]? _monitorSnapshot;
    private long _lastReceivedAt = context.Now.Ticks;
    private long _acknowledgedAt = context.Now.Ticks;

    public SharedConnection Connection => connection;

    /// <summary>The latest sample of the peer's wall clock. It is kept here because the same groups share it.</summary>
    public SharedClockSample PeerClock { get; } = new();

    public TimeSpan Interval => timing.HeartbeatInterval;

    /// <summary>When the peer's last heartbeat arrived. Other traffic does not count.</summary>
    public TimeSpan LastReceivedAt => new(Volatile.Read(ref _lastReceivedAt));

    /// <summary>When a heartbeat last confirmed that the peer receives this node's messages.</summary>
    public TimeSpan AcknowledgedAt => new(Volatile.Read(ref _acknowledgedAt));

    public void Add(SharedHeartbeatMonitor monitor)
    {
        lock (_lock)
        {
            _monitors.Add(monitor);
            _monitorSnapshot = null;
        }
    }

    public void Remove(SharedHeartbeatMonitor monitor)
    {
        lock (_lock)
        {
            _monitors.Remove(monitor);
            _monitorSnapshot = null;
        }
    }

    /// <summary>
    /// Handles a shared heartbeat, which is encoded as a Pong on any of the bonds. The variant without an acknowledgement means that the
    /// peer has recently received nothing from this node. Ordinary Pongs are ignored.
    /// </summary>
    public void OnPong(ReadOnlySpan<byte> message)
    {
        var now = context.Now.Ticks;
        if (message.SequenceEqual(BondMessage.SharedHeartbeat))
            Volatile.Write(ref _acknowledgedAt, now);
        else if (!message.SequenceEqual(BondMessage.SharedHeartbeatWithoutAck))
            return;
        Volatile.Write(ref _lastReceivedAt, now);
    }

    /// <summary>Checks each bond for a timeout and sends a heartbeat. Called once per interval, never concurrently.</summary>
    public void Tick(TimeSpan now)
    {
        var lastTrafficAt = context.ToElapsedTime(connection.LastReceivedAt);
        SharedHeartbeatMonitor? longestIdle = null;
        foreach (var monitor in GetMonitors())
        {
            monitor.Tick(now, lastTrafficAt);

            // Use the bond that has been idle the longest. On a slow link, a busy bond would delay the heartbeat behind unsent data.
            if ((longestIdle is null || monitor.IdleIntervalCount > longestIdle.IdleIntervalCount) && monitor.Bond.CanSendSharedHeartbeat)
                longestIdle = monitor;
        }

        var isReceiving = now - lastTrafficAt <= timing.HeartbeatInterval + timing.HeartbeatJitter;
        longestIdle?.Bond.SendSharedHeartbeat(isReceiving ? BondMessage.SharedHeartbeatFrame : BondMessage.SharedHeartbeatWithoutAckFrame);
    }

    /// <summary>
    /// Wakes every group on this connection when the peer's port is found closed, which indicates a crash. Groups that the peer was leading
    /// can then elect a new leader.
    /// </summary>
    public void OnPortClosed(object? sender, EventArgs e) => WakeGroups();

    public void WakeGroups()
    {
        foreach (var monitor in GetMonitors())
            monitor.WakeGroup();
    }

    private SharedHeartbeatMonitor[] GetMonitors()
    {
        lock (_lock)
            return _monitorSnapshot ??= [.. _monitors];
    }
}
