using Mosaik.Primitives;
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
internal sealed class HeartbeatCore(ConsensusOptions options, RandomSource random, TimeSpan createdAt)
{
    private readonly TimeSpan _interval = options.HeartbeatInterval;
    private readonly TimeSpan _jitter = options.HeartbeatJitter;
    private readonly uint _maxMissed = options.MaxMissedHeartbeats;
    private TimeSpan _lastReceivedAt = createdAt;

    internal enum Action
    {
        None,

        Ping,

        /// <summary>The peer has missed too many heartbeats, so the bond must be closed.</summary>
        Disconnect,
    }

    public TimeSpan NextTickAt { get; private set; } = createdAt;

    /// <summary>The number of missed heartbeats since data was last received.</summary>
    public uint MissedCount { get; private set; }

    /// <summary>
    /// Runs a tick if one is due. <paramref name="hasRaftTraffic"/> means that the last received message was a Raft message from a peer
    /// with the .NET extensions, so another message is expected within one interval.
    /// </summary>
    public Action Tick(TimeSpan now, TimeSpan lastReceivedAt, TimeSpan lastSentAt, bool isSendQueueEmpty, bool hasRaftTraffic = false)
    {
        if (lastReceivedAt > _lastReceivedAt)
        {
            _lastReceivedAt = lastReceivedAt;
            MissedCount = 0;
            NextTickAt = TimeMath.Min(lastReceivedAt + GetJitteredInterval(), lastSentAt + _interval);
        }

        if (now < NextTickAt)
            return Action.None;
        NextTickAt = now + GetJitteredInterval();
        Invariant.Holds(NextTickAt > now && NextTickAt <= now + _interval);
        if (CountMissAndCheckLimit(now))
            return Action.Disconnect;
        if (hasRaftTraffic && now - _lastReceivedAt < _interval && now - lastSentAt < _interval)
            return Action.None;
        return isSendQueueEmpty ? Action.Ping : Action.None;
    }

    /// <summary>
    /// Returns whether the peer has timed out. When several groups share one heartbeat, this method is called once per interval instead of
    /// <see cref="Tick"/>.
    /// </summary>
    public bool CheckTimeout(TimeSpan now, TimeSpan lastReceivedAt)
    {
        if (lastReceivedAt > _lastReceivedAt)
            (_lastReceivedAt, MissedCount) = (lastReceivedAt, 0);
        return CountMissAndCheckLimit(now);
    }

    private bool CountMissAndCheckLimit(TimeSpan now) => now - _lastReceivedAt > _interval + _jitter && ++MissedCount >= _maxMissed;

    private TimeSpan GetJitteredInterval()
    {
        var jitter = _jitter.Ticks / TimeSpan.TicksPerMillisecond;
        return jitter == 0 ? _interval : _interval - TimeSpan.FromMilliseconds(random.NextBelow((ulong)jitter));
    }
}
