using Mosaik.Quic;
using Mosaik.Waiting;

namespace Mosaik.Groups.Protocol.Bonds;

/// <summary>
/// When a bond pings and when it gives up (docs/protocol/groups.md#heartbeat).
/// </summary>
/// <remarks>
/// <para>Ticks come every interval minus a random part of the jitter, drawn anew after every tick and every receipt;
/// the first is immediate, and a late one delays the next. A receipt does not put off the tick of who has sent nothing
/// for an interval: the other end would hear nothing for as long as it sends something large. On a tick without a
/// receipt within interval plus jitter one heartbeat counts as missed; at the limit the bond is lost. If nothing is
/// waiting to be sent, a tick sends a ping, unless the heartbeats of a leader and their answers do that work.</para>
/// <para>Call <see cref="Tick"/> at <see cref="NextTick"/>. Receipts are not reported one by one: the time of the last
/// one is enough.</para>
/// </remarks>
internal sealed class HeartbeatCore
{
    private readonly TimeSpan _interval;
    private readonly TimeSpan _jitter;
    private readonly uint _maxMissed;
    private readonly RandomSource _random;
    private TimeSpan _lastSeen;

    /// <summary>Starts at the moment a bond is formed.</summary>
    public HeartbeatCore(ConsensusOptions options, RandomSource random, TimeSpan now)
    {
        _interval = options.HeartbeatInterval;
        _jitter = options.HeartbeatJitter;
        _maxMissed = options.MaxMissedHeartbeats;
        _random = random;
        _lastSeen = NextTick = now;
    }

    /// <summary>What a tick asks for.</summary>
    internal enum Action
    {
        /// <summary>Nothing.</summary>
        None,

        /// <summary>A ping.</summary>
        Ping,

        /// <summary>The peer was silent for too long.</summary>
        GiveUp,
    }

    /// <summary>When to call next.</summary>
    public TimeSpan NextTick { get; private set; }

    /// <summary>Silent intervals since the last receipt.</summary>
    public uint Missed { get; private set; }

    /// <summary>The time has come, perhaps.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="lastReceipt">When the last bytes came.</param>
    /// <param name="lastSent">When something was written last.</param>
    /// <param name="isIdle">Whether nothing is waiting to be sent.</param>
    /// <param name="isLed">Whether the last receipt was a message of consensus on an extended bond: the next one is due in an interval.</param>
    public Action Tick(TimeSpan now, TimeSpan lastReceipt, TimeSpan lastSent, bool isIdle, bool isLed = false)
    {
        if (lastReceipt > _lastSeen)
        {
            _lastSeen = lastReceipt;
            Missed = 0;
            NextTick = lastReceipt + Draw();
            if (lastSent + _interval < NextTick)
                NextTick = lastSent + _interval;
        }

        if (now < NextTick)
            return Action.None;
        NextTick = now + Draw();
        Invariant.Holds(NextTick > now && NextTick <= now + _interval);
        if (IsMissedTooOften(now))
            return Action.GiveUp;
        if (isLed && now - _lastSeen < _interval && now - lastSent < _interval)
            return Action.None;
        return isIdle ? Action.Ping : Action.None;
    }

    /// <summary>In place of <see cref="Tick"/>, where the connection has a pulse: once an interval. Whether the peer was silent for too long.</summary>
    public bool IsLostAtPulse(TimeSpan now, TimeSpan lastReceipt)
    {
        if (lastReceipt > _lastSeen)
            (_lastSeen, Missed) = (lastReceipt, 0);
        return IsMissedTooOften(now);
    }

    private bool IsMissedTooOften(TimeSpan now) => now - _lastSeen > _interval + _jitter && ++Missed >= _maxMissed;

    private TimeSpan Draw()
    {
        var jitter = _jitter.Ticks / TimeSpan.TicksPerMillisecond;
        return jitter == 0 ? _interval : _interval - TimeSpan.FromMilliseconds(_random.NextBelow((ulong)jitter));
    }
}
