using Mosaik.Quic;
using Mosaik.Waiting;

namespace Mosaik.Groups.Protocol.Bonds;

/// <summary>
/// Decides when to send a ping on a bond (a connection between two members), and when the peer has timed out
/// (docs/protocol/groups.md#heartbeat).
/// </summary>
/// <remarks>
/// <para>The first tick is immediate. After each tick, and after receiving data, the next tick is due in one interval minus random jitter.
/// However, incoming data never delays the tick to more than one interval after this node last sent data. Otherwise a peer that is sending
/// a large message would receive no heartbeats.</para> <para>A tick counts a missed heartbeat if nothing was received within the interval
/// plus jitter. After the maximum number of missed heartbeats, the bond times out. A tick sends a ping if the send queue is empty, unless
/// Raft heartbeats and their responses already prove liveness.</para>
/// </remarks>
internal sealed class HeartbeatCore
{
    private readonly TimeSpan _interval;
    private readonly TimeSpan _jitter;
    private readonly uint _maxMissed;
    private readonly RandomSource _random;
    private TimeSpan _lastSeen;

    public HeartbeatCore(ConsensusOptions options, RandomSource random, TimeSpan now)
    {
        _interval = options.HeartbeatInterval;
        _jitter = options.HeartbeatJitter;
        _maxMissed = options.MaxMissedHeartbeats;
        _random = random;
        _lastSeen = NextTick = now;
    }

    /// <summary>The action that a tick requests.</summary>
    internal enum Action
    {
        None,

        Ping,

        /// <summary>The peer has missed too many heartbeats, so the bond must be closed.</summary>
        Disconnect,
    }

    /// <summary>When <see cref="Tick"/> must be called next.</summary>
    public TimeSpan NextTick { get; private set; }

    /// <summary>The number of missed heartbeats since data was last received.</summary>
    public uint Missed { get; private set; }

    /// <summary>Runs a tick if one is due.</summary>
    /// <param name="now">The current time.</param>
    /// <param name="lastReceived">When data was last received.</param>
    /// <param name="lastSent">When data was last written.</param>
    /// <param name="isIdle">Whether the send queue is empty.</param>
    /// <param name="hasRaftTraffic">
    /// Whether the last received message was a Raft message from a peer with the .NET extensions. If so, another message is expected within
    /// one interval.
    /// </param>
    public Action Tick(TimeSpan now, TimeSpan lastReceived, TimeSpan lastSent, bool isIdle, bool hasRaftTraffic = false)
    {
        if (lastReceived > _lastSeen)
        {
            _lastSeen = lastReceived;
            Missed = 0;
            NextTick = lastReceived + NextInterval();
            if (lastSent + _interval < NextTick)
                NextTick = lastSent + _interval;
        }

        if (now < NextTick)
            return Action.None;
        NextTick = now + NextInterval();
        Invariant.Holds(NextTick > now && NextTick <= now + _interval);
        if (IsMissedTooOften(now))
            return Action.Disconnect;
        if (hasRaftTraffic && now - _lastSeen < _interval && now - lastSent < _interval)
            return Action.None;
        return isIdle ? Action.Ping : Action.None;
    }

    /// <summary>
    /// Returns whether the peer has timed out. When several groups share one heartbeat, this method is called once per interval instead of
    /// <see cref="Tick"/>.
    /// </summary>
    public bool CheckTimeout(TimeSpan now, TimeSpan lastReceived)
    {
        if (lastReceived > _lastSeen)
            (_lastSeen, Missed) = (lastReceived, 0);
        return IsMissedTooOften(now);
    }

    private bool IsMissedTooOften(TimeSpan now) => now - _lastSeen > _interval + _jitter && ++Missed >= _maxMissed;

    private TimeSpan NextInterval()
    {
        var jitter = _jitter.Ticks / TimeSpan.TicksPerMillisecond;
        return jitter == 0 ? _interval : _interval - TimeSpan.FromMilliseconds(_random.NextBelow((ulong)jitter));
    }
}
