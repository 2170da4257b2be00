using Mosaik.Networking.Protocol;
using Mosaik.Networking.Transport;
using Mosaik.Primitives;

namespace Mosaik.Networking.Driver.Peers;

/// <summary>
/// The node's failure detector. It feeds every open connection into the <see cref="PeerStateCore"/> of its peer. The detector has no timer,
/// and probes a peer only while a subsystem checks that peer, or after a report of a closed port. Thread-safe.
/// </summary>
/// <remarks>The transports call this class under their own locks, so probes and handlers run outside this lock.</remarks>
internal sealed class PeerMonitor(TimeProvider timeProvider)
{
    private readonly Lock _lock = new();
    private readonly long _startTimestamp = timeProvider.GetTimestamp();
    private readonly Dictionary<PeerId, PeerStateCore> _peers = []; // only the peers that have an open connection
    private readonly Dictionary<ITransportConnection, WatchedConnection> _connections = [];

    private TimeSpan Now => timeProvider.GetElapsedTime(_startTimestamp);

    public void OnOpened(ITransportConnection connection)
    {
        if (connection is not IProbedConnection probed)
            return;
        WatchedConnection watched;
        lock (_lock)
        {
            if (!_peers.TryGetValue(connection.RemoteId, out var peer))
                _peers.Add(connection.RemoteId, peer = new PeerStateCore(static record => ((WatchedConnection)record).Transport.Counters));
            peer.Add(watched = new WatchedConnection(this, peer, probed));
            _connections.Add(connection, watched);
        }

        probed.SetPortClosedHandler(watched.OnPortClosed);
    }

    public void OnClosed(ITransportConnection connection)
    {
        lock (_lock)
        {
            if (!_connections.Remove(connection, out var watched))
                return;
            watched.Peer.Remove(watched);
            if (watched.Peer.IsEmpty)
                _peers.Remove(connection.RemoteId);
        }
    }

    /// <summary>
    /// Returns the view of the peer at the other end of a connection. Returns null if the connection has closed, stays within this process,
    /// or belongs to a custom transport. For a custom transport, <see cref="ByteCountWatch"/> can detect silence.
    /// </summary>
    public IPeerWatch? Watch(ITransportConnection connection)
    {
        lock (_lock)
            return _connections.GetValueOrDefault(connection);
    }

    /// <summary>Returns the peer's current <see cref="PeerStateCore.AnswerCount"/>, or zero if the peer has no connection.</summary>
    public long CountAnswers(PeerId id)
    {
        lock (_lock)
        {
            var peer = _peers.GetValueOrDefault(id);
            peer?.Sample();
            return peer?.AnswerCount ?? 0;
        }
    }

    /// <summary>Returns the stream bytes that the peer has acknowledged or sent on its open connections.</summary>
    public long CountTransferredBytes(PeerId id)
    {
        lock (_lock)
            return _peers.GetValueOrDefault(id)?.Connections.Sum(static connection => ((WatchedConnection)connection).Transport.TransferredBytes) ?? 0;
    }

    private sealed class WatchedConnection(PeerMonitor monitor, PeerStateCore peer, IProbedConnection transport) : PeerStateCore.Connection, IPeerWatch
    {
        public event EventHandler? PortClosed;

        public PeerStateCore Peer => peer;

        public IProbedConnection Transport => transport;

        public bool IsPortReportedClosed
        {
            get
            {
                if (!IsPortClosed)
                    return false; // groups ask in every step, and the event follows a change that this read misses
                lock (monitor._lock)
                {
                    peer.Sample();
                    return IsPortClosed;
                }
            }
        }

        public PeerState Check(TimeSpan? probeDelay = null)
        {
            var rtt = transport.Rtt ?? TimeSpan.Zero;
            PeerState state;
            bool shouldProbe;
            lock (monitor._lock)
                state = peer.Check(this, probeDelay ?? PeerStateCore.ProbeInterval, rtt, monitor.Now, out shouldProbe);
            if (shouldProbe)
                transport.Probe();
            return state;
        }

        public void OnPortClosed()
        {
            List<PeerStateCore.Connection> affected;
            lock (monitor._lock)
                affected = peer.OnPortClosed(this, monitor.Now);
            if (affected.Count > 0)
                transport.Probe();
            foreach (var connection in affected.Cast<WatchedConnection>())
                connection.RaisePortClosed();
        }

        private void RaisePortClosed() => PortClosed?.Invoke(this, EventArgs.Empty);
    }
}
