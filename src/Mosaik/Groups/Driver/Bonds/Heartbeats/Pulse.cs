using Mosaik.Groups.Driver.Clocks;
using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Networking.Driver.Sharing;

namespace Mosaik.Groups.Driver.Bonds.Heartbeats;

/// <summary>
/// One heartbeat for all bonds (per-group connections to a peer) that have the same underlying connection and heartbeat interval. The
/// protocol calls it a "pulse" (docs/protocol/groups.md#pulses). Thread-safe.
/// </summary>
internal sealed class Pulse(GroupsContext node, SharedConnection connection, ConsensusOptions timing)
{
    private readonly Lock _lock = new();
    private readonly HashSet<PulsedHeartbeat> _bonds = [];
    private PulsedHeartbeat[]? _list;
    private long _heardAt = node.Now.Ticks;
    private long _acknowledgedAt = node.Now.Ticks;

    public SharedConnection Connection => connection;

    public SharedClockSample Clock { get; } = new();

    public TimeSpan Interval => timing.HeartbeatInterval;

    public TimeSpan HeardAt => new(Volatile.Read(ref _heardAt));

    /// <summary>When a heartbeat last confirmed that the peer receives this node's messages.</summary>
    public TimeSpan AcknowledgedAt => new(Volatile.Read(ref _acknowledgedAt));

    public void Add(PulsedHeartbeat bond)
    {
        lock (_lock)
        {
            _bonds.Add(bond);
            _list = null;
        }
    }

    public void Remove(PulsedHeartbeat bond)
    {
        lock (_lock)
        {
            _bonds.Remove(bond);
            _list = null;
        }
    }

    /// <summary>Handles a shared heartbeat, which is encoded as a Pong on any of the bonds. Ordinary Pongs are ignored.</summary>
    public void OnPong(ReadOnlySpan<byte> message)
    {
        var now = node.Now.Ticks;
        if (message.SequenceEqual(BondMessage.Pulse))
            Volatile.Write(ref _acknowledgedAt, now);
        else if (!message.SequenceEqual(BondMessage.PulseWithoutAck))
            return;
        Volatile.Write(ref _heardAt, now);
    }

    /// <summary>Checks each bond for a timeout and sends a heartbeat. Called once per interval, never concurrently.</summary>
    public void Tick(TimeSpan now)
    {
        var heardAt = node.TimeOf(connection.LastReceivedAt);
        PulsedHeartbeat? longestIdle = null;
        foreach (var bond in ListBonds())
        {
            bond.Tick(now, heardAt);

            // Use the bond that has been idle the longest. On a slow link, a busy bond would delay the heartbeat behind unsent data.
            if (!(bond.IdleIntervals <= longestIdle?.IdleIntervals) && bond.Bond.CanSendPulse)
                longestIdle = bond;
        }

        var isReceiving = now - heardAt <= timing.HeartbeatInterval + timing.HeartbeatJitter;
        longestIdle?.Bond.SendPulse(isReceiving ? BondMessage.PulseFrame : BondMessage.PulseWithoutAckFrame);
    }

    /// <summary>
    /// Wakes every group on this connection when the peer's port is found closed, which indicates a crash. Groups that the peer was leading
    /// can then elect a new leader.
    /// </summary>
    public void OnPortClosed(object? sender, EventArgs e) => WakeGroups();

    public void WakeGroups()
    {
        foreach (var bond in ListBonds())
            bond.WakeGroup();
    }

    private PulsedHeartbeat[] ListBonds()
    {
        lock (_lock)
            return _list ??= [.. _bonds];
    }
}
