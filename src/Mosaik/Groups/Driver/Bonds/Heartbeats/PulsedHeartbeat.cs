using Mosaik.Groups.Protocol.Bonds;
using Mosaik.Networking;
using Mosaik.Networking.Driver.Sharing;

namespace Mosaik.Groups.Driver.Bonds.Heartbeats;

/// <summary>The heartbeat of a bond that lives by the <see cref="Heartbeats.Pulse"/> of its connection: it has no timer, and never pings.</summary>
internal sealed class PulsedHeartbeat : IBondHeartbeat
{
    private readonly GroupContext _context;
    private readonly HeartbeatCore _core;
    private readonly Pulse _pulse;
    private bool _hasMissedOne;
    private bool _wasUsed;

    /// <summary>The heartbeat of a bond that was formed now.</summary>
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
    public bool HasMissedOne => Volatile.Read(ref _hasMissedOne);

    /// <summary>For how many beats the bond has had nothing of its own to send.</summary>
    public long QuietBeats { get; private set; }

    /// <inheritdoc/>
    public void Start() => _pulse.Add(this);

    /// <inheritdoc/>
    public void OnQueued() => Volatile.Write(ref _wasUsed, true);

    /// <inheritdoc/>
    public void OnWritten()
    {
        // Pulses are sent whatever else is.
    }

    /// <summary>Once an interval, by one caller at a time.</summary>
    /// <param name="now">The time.</param>
    /// <param name="heardAt">When anything came on the connection.</param>
    public void Beat(TimeSpan now, TimeSpan heardAt)
    {
        QuietBeats = Interlocked.Exchange(ref _wasUsed, false) ? 0 : QuietBeats + 1;

        // A bond that is not read holds a part of the connection's window, and has to go before the others suffer.
        var isLost = _core.IsLostAtPulse(now, Bond.IsHeldUp ? _context.Node.TimeOf(Bond.LastReadAt) : heardAt);
        Volatile.Write(ref _hasMissedOne, _core.Missed > 0);
        var timing = _context.Options.Consensus;
        if (isLost)
            Bond.Close(CloseCode.Timeout);
        else if (_pulse.AnsweredAt + timing.ElectionTimeout <= now)
            WakeGroup(); // quiescence may end before the next beat
    }

    public void WakeGroup() => _context.Loop.Wake();

    /// <inheritdoc/>
    public ValueTask EndAsync()
    {
        _pulse.Remove(this);
        _context.Node.Pulses.Release(_pulse);
        return ValueTask.CompletedTask;
    }
}
