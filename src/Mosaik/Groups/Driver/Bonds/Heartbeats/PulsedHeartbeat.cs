using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Networking;
using Mosaik.Networking.Driver.Sharing;

namespace Mosaik.Groups.Driver.Bonds.Heartbeats;

/// <summary>
/// Failure detection for a bond (a group's connection to another member) that uses the heartbeat shared by all groups on the same
/// underlying connection (<see cref="Heartbeats.Pulse"/>). This class has no timer and sends no pings.
/// </summary>
internal sealed class PulsedHeartbeat : IBondHeartbeat
{
    private readonly GroupContext _context;
    private readonly HeartbeatCore _core;
    private readonly Pulse _pulse;
    private bool _hasMissedHeartbeat;
    private bool _wasUsed;

    public PulsedHeartbeat(GroupContext context, BondConnection bond, SharedConnection connection)
    {
        (_context, Bond) = (context, bond);
        _core = new HeartbeatCore(context.Options.Consensus, context.Random, context.Now);
        _pulse = context.Node.Pulses.Acquire(connection, context.Options.Consensus);
    }

    public BondConnection Bond { get; }

    /// <inheritdoc/>
    public Pulse? Pulse => _pulse;

    /// <inheritdoc/>
    public bool HasMissedHeartbeat => Volatile.Read(ref _hasMissedHeartbeat);

    /// <summary>The number of consecutive intervals in which the bond has queued no message.</summary>
    public long IdleIntervals { get; private set; }

    /// <inheritdoc/>
    public void Start() => _pulse.Add(this);

    /// <inheritdoc/>
    public void OnQueued() => Volatile.Write(ref _wasUsed, true);

    /// <inheritdoc/>
    public void OnWritten()
    {
        // Shared heartbeats are sent regardless of other traffic.
    }

    /// <summary>Closes the bond if the peer has timed out. It is called once per interval, never concurrently.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="heardAt">When the connection last received any data.</param>
    public void Tick(TimeSpan now, TimeSpan heardAt)
    {
        IdleIntervals = Interlocked.Exchange(ref _wasUsed, false) ? 0 : IdleIntervals + 1;

        // A bond that has paused reading consumes part of the shared connection's flow control window. Use the bond's own last read time,
        // so that the bond times out before it stalls the other bonds.
        var isLost = _core.CheckTimeout(now, Bond.IsReadPaused ? _context.Node.TimeOf(Bond.LastReadAt) : heardAt);
        Volatile.Write(ref _hasMissedHeartbeat, _core.Missed > 0);
        var timing = _context.Options.Consensus;
        if (isLost)
            Bond.Close(CloseCode.Timeout);
        else if (_pulse.AcknowledgedAt + timing.ElectionTimeout <= now)
            WakeGroup(); // an idle (quiescent) group may have to resume its Raft timers before the next tick
    }

    public void WakeGroup() => _context.Loop.Wake();

    /// <inheritdoc/>
    public ValueTask StopAsync()
    {
        _pulse.Remove(this);
        _context.Node.Pulses.Release(_pulse);
        return ValueTask.CompletedTask;
    }
}
