using Mosaik.Primitives;
using Mosaik.Waiting;

namespace Mosaik.Networking.Protocol;

/// <summary>
/// Derives the <see cref="PeerState"/> of one peer from all connections to that peer (docs/protocol/links.md#failure-detection).
/// </summary>
/// <remarks>
/// <para>A peer keeps its id across a restart, so its connections may lead to different processes. Two connections share their evidence only
/// if the peer has used the older connection after the newer connection was opened. The new process therefore does not hide the exit of
/// the old process, and the old process's closed port does not count against the new process.</para>
/// <para>An acknowledgement shows that both directions work, and counts for all connections to the process. Received data counts only for its
/// own connection, because heartbeats keep arriving from a peer that this node can no longer reach.</para>
/// </remarks>
/// <param name="readCounters">Returns a connection's current counters.</param>
internal sealed partial class PeerStateCore(Func<PeerStateCore.Connection, (long Acknowledgements, long ReceivedBytes)> readCounters)
{
    public static readonly TimeSpan ProbeInterval = TimeSpan.FromMilliseconds(500);

    /// <summary>A peer is silent if it ignores probes for this long plus four round-trip times.</summary>
    private static readonly TimeSpan SilenceTimeout = TimeSpan.FromSeconds(1.5);

    /// <summary>A running peer has this long plus four round-trip times to refute a false report of a closed port.</summary>
    private static readonly TimeSpan ExitTimeout = TimeSpan.FromMilliseconds(300);

    /// <summary>The most silence that one check can add. A longer interval may mean that this node was paused, not the peer.</summary>
    private static readonly TimeSpan MaxSilencePerCheck = TimeSpan.FromSeconds(1);

    private readonly List<Connection> _connections = [];
    private long _lastNumber;

    public bool IsEmpty => _connections.Count == 0;

    public IReadOnlyList<Connection> Connections => _connections;

    /// <summary>A number that grows whenever the peer completes a handshake, or a sample finds a new acknowledgement.</summary>
    public long AnswerCount { get; private set; }

    public void Add(Connection connection)
    {
        Sample(); // earlier traffic must not appear to have followed the new connection
        connection.Number = connection.NewestAtLastContact = ++_lastNumber;
        _connections.Add(connection);
        AnswerCount++;
    }

    public void Remove(Connection connection)
    {
        Sample();
        _connections.Remove(connection);
    }

    /// <summary>
    /// Records an ICMP "port unreachable" message. Returns the connections that were not known to be affected. Unless there are none, the
    /// caller must probe <paramref name="reported"/>.
    /// </summary>
    public List<Connection> OnPortClosed(Connection reported, TimeSpan now)
    {
        Sample();
        var affected = _connections.FindAll(connection => !connection.IsPortClosed
            && Math.Max(connection.Number, reported.Number) <= Math.Min(connection.NewestAtLastContact, reported.NewestAtLastContact));
        foreach (var connection in affected)
            (connection.IsPortClosed, connection.PortClosedAt, connection.UnrefutedTime) = (true, now, TimeSpan.Zero);
        return affected;
    }

    /// <summary>Returns the state of the process at the other end of a connection. Silence is measured only between calls.</summary>
    /// <param name="connection">The connection.</param>
    /// <param name="probeDelay">How long the peer may be quiet before the first probe.</param>
    /// <param name="rtt">The round-trip time.</param>
    /// <param name="now">The time.</param>
    /// <param name="shouldProbe">Whether the caller must send a probe on the connection.</param>
    public PeerState Check(Connection connection, TimeSpan probeDelay, TimeSpan rtt, TimeSpan now, out bool shouldProbe)
    {
        Sample();
        if (connection.HasAnswered)
            (connection.Silence, connection.ProbedAt) = (TimeSpan.Zero, null);
        else
            connection.Silence += TimeMath.Min(now - connection.CheckedAt, MaxSilencePerCheck);

        // One check adds at most half of the timeout, because a pause of this node may have kept it from reading the refutation.
        var exitTimeout = ExitTimeout + (4 * rtt);
        if (connection.IsPortClosed)
            connection.UnrefutedTime += TimeMath.Min(now - TimeMath.Max(connection.CheckedAt, connection.PortClosedAt), exitTimeout / 2);
        (connection.HasAnswered, connection.CheckedAt) = (false, now);

        shouldProbe = connection.ProbedAt is { } probedAt ? now - probedAt >= ProbeInterval : connection.Silence >= probeDelay;
        if (shouldProbe)
            connection.ProbedAt = now;
        Invariant.Holds(connection.Number <= connection.NewestAtLastContact);
        if (connection.IsPortClosed && connection.UnrefutedTime >= exitTimeout)
            return PeerState.Exited;
        return connection.Silence >= probeDelay + SilenceTimeout + (4 * rtt) ? PeerState.Silent : PeerState.Answering;
    }

    /// <summary>Reads the counters of all connections, and withdraws the suspicions that new traffic refutes.</summary>
    public void Sample()
    {
        var oldestAcknowledged = long.MaxValue;
        foreach (var connection in _connections)
        {
            var counters = readCounters(connection);
            if (counters == connection.Counters)
                continue;
            if (counters.Acknowledgements != connection.Counters.Acknowledgements)
                (oldestAcknowledged, AnswerCount) = (Math.Min(oldestAcknowledged, connection.Number), AnswerCount + 1);
            (connection.Counters, connection.NewestAtLastContact) = (counters, _lastNumber);
            (connection.HasAnswered, connection.IsPortClosed) = (true, false);
        }

        foreach (var connection in _connections)
        {
            if (oldestAcknowledged <= connection.NewestAtLastContact)
                (connection.HasAnswered, connection.IsPortClosed) = (true, false);
        }
    }

    /// <summary>The core's record of one connection. Only the core changes it.</summary>
    internal class Connection
    {
        /// <summary>The position in the order in which the peer's connections were opened.</summary>
        public long Number { get; set; }

        /// <summary>The number of the peer's newest connection at the time when the peer last used this connection.</summary>
        public long NewestAtLastContact { get; set; }

        public (long Acknowledgements, long ReceivedBytes) Counters { get; set; }

        /// <summary>Whether the peer has answered since the last check. The handshake is its first answer.</summary>
        public bool HasAnswered { get; set; } = true;

        public bool IsPortClosed { get; set; }

        public TimeSpan PortClosedAt { get; set; }

        /// <summary>How long the peer has had to refute the report of its closed port.</summary>
        public TimeSpan UnrefutedTime { get; set; }

        public TimeSpan CheckedAt { get; set; }

        /// <summary>When the last probe was sent, or null if the peer has answered since.</summary>
        public TimeSpan? ProbedAt { get; set; }

        public TimeSpan Silence { get; set; }
    }
}
