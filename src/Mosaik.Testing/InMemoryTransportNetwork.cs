using System.Net;
using Mosaik.Networking.Transport;
using Mosaik.Quic;

namespace Mosaik.Testing;

/// <summary>
/// An in-memory transport that connects nodes without packets or cryptography, and simulates latency, loss, partitions
/// and crashes. It is about 100 times cheaper than QUIC, and is intended for testing the layers above the transport.
/// </summary>
/// <remarks>
/// <para>
/// Streams remain reliable. Lost data arrives later, after simulated retransmissions, and data sent during a partition
/// is delivered when the partition heals. If a partition lasts longer than <see cref="IdleTimeout"/>, each side that
/// receives nothing closes its connection, as in QUIC. A crashed node is detected in the same way. A close sent during
/// a partition is lost. A node that keeps sending afterwards is notified by the peer, or by the restarted peer at the
/// same address.
/// </para>
/// <para>
/// Flow control matches the real transport: each stream buffers up to 1,250,000 unread bytes and 256 KiB of unsent
/// data. Identities are compared but not authenticated. Pass <see cref="CreateTransport"/> as
/// <c>NetworkOptions.TransportFactory</c>.
/// </para>
/// </remarks>
public sealed class InMemoryTransportNetwork : IDisposable
{
    /// <summary>The time after which a connection that receives nothing is closed.</summary>
    public static readonly TimeSpan IdleTimeout = TimeSpan.FromSeconds(30);

    /// <summary>The time after which an incomplete handshake fails.</summary>
    public static readonly TimeSpan HandshakeTimeout = TimeSpan.FromSeconds(10);

    internal const int AcceptQueueCapacity = 1024;

    private static readonly TimeSpan MinRetransmissionDelay = TimeSpan.FromMilliseconds(200);

    // The backoff is capped, because a real connection receives data at least once per idle timeout, and that traffic lets it detect a
    // loss.
    private static readonly TimeSpan MaxRetransmissionDelay = TimeSpan.FromSeconds(5);
    private static readonly TimeSpan MaxProbeDelay = TimeSpan.FromSeconds(1);

    private readonly Dictionary<IPEndPoint, InMemoryTransport> _transports = [];
    private readonly LinkedList<InMemoryConnection> _connections = [];
    private readonly List<InFlightMessage> _heldMessages = [];
    private readonly RandomSource _random;
    private int _hostCount;
    private long _lastConnectionId;

    /// <summary>Creates a network without nodes.</summary>
    /// <param name="timeProvider">The simulation's clock.</param>
    /// <param name="random">
    /// The source of randomness, usually the <c>net</c> stream of a <see cref="SimulationRandom"/>.
    /// </param>
    public InMemoryTransportNetwork(TimeProvider timeProvider, RandomSource random)
    {
        ArgumentNullException.ThrowIfNull(timeProvider);
        ArgumentNullException.ThrowIfNull(random);
        _random = random;
        Actions = new DelayedActionQueue(timeProvider);
        Links = new SimulatedLinks(random) { Changed = OnLinksChanged };
    }

    /// <summary>
    /// The connectivity and link conditions between hosts. Duplication, reordering and datagram sizes do not apply to
    /// this transport.
    /// </summary>
    public SimulatedLinks Links { get; }

    /// <summary>
    /// The maximum size of a chunk of stream data. The default is 64 KiB. A value of 1 delivers each byte separately.
    /// </summary>
    public int MaxChunkBytes { get; set; } = 64 * 1024;

    internal ChunkBufferPool BufferPool { get; } = new();

    /// <summary>
    /// The flow control window: the number of unread bytes that a stream may buffer at the receiver. The default is
    /// 1,250,000.
    /// </summary>
    public int StreamWindow { get; set; } = 1_250_000;

    /// <summary>The number of open connection ends. A connection that is open on both sides counts twice.</summary>
    public int OpenConnections
    {
        get
        {
            lock (Lock)
                return _connections.Count(static c => c.CloseInfo is null);
        }
    }

    /// <summary>The total number of stream data chunks that all nodes have sent.</summary>
    public long SentMessages { get; private set; }

    /// <summary>The total number of stream data bytes that all nodes have sent.</summary>
    public long SentBytes { get; private set; }

    /// <summary>Guards all state of the network.</summary>
    internal Lock Lock { get; } = new();

    internal DelayedActionQueue Actions { get; }

    /// <summary>Creates the transport for one node.</summary>
    /// <param name="options">
    /// The node's transport options. The bind address becomes the host's address. Without one, the next address of the
    /// form 10.1.x.y is assigned.
    /// </param>
    /// <returns>The transport.</returns>
    public ITransport CreateTransport(TransportOptions options)
    {
        ArgumentNullException.ThrowIfNull(options);
        lock (Lock)
        {
            var hostNumber = ++_hostCount;
            var requestedEndPoint = options.BindAddresses.Count > 0 ? options.BindAddresses[0] : new IPEndPoint(IPAddress.Any, 0);
            var address = requestedEndPoint.Address.Equals(IPAddress.Any) || requestedEndPoint.Address.Equals(IPAddress.IPv6Any)
                ? new IPAddress([10, 1, (byte)(hostNumber >> 8), (byte)hostNumber])
                : requestedEndPoint.Address;
            var endPoint = new IPEndPoint(address, requestedEndPoint.Port == 0 ? 10_000 + hostNumber : requestedEndPoint.Port);
            var transport = new InMemoryTransport(this, options, endPoint);
            if (!_transports.TryAdd(endPoint, transport))
                throw new System.Net.Sockets.SocketException((int)System.Net.Sockets.SocketError.AddressAlreadyInUse);
            return transport;
        }
    }

    /// <summary>
    /// Simulates a power failure of a node. Its peers receive nothing more, and the node sees all its connections
    /// close.
    /// </summary>
    /// <param name="address">The address of the node's host.</param>
    public void Crash(IPAddress address)
    {
        InMemoryTransport[] transports;
        lock (Lock)
            transports = [.. _transports.Values.Where(t => t.EndPoint.Address.Equals(address))];
        foreach (var transport in transports)
            transport.Abort();
    }

    /// <summary>Discards all data that is in flight.</summary>
    public void Dispose() => Actions.Dispose();

    internal InMemoryTransport? FindTransport(IPEndPoint endPoint) => _transports.GetValueOrDefault(endPoint);

    /// <summary>Runs an action under the network's lock after a delay.</summary>
    internal void ScheduleLocked(TimeSpan delay, Action action) => Actions.ScheduleAfter(delay, () =>
    {
        lock (Lock)
            action();
    });

    internal void Remove(InMemoryTransport transport)
    {
        if (_transports.TryGetValue(transport.EndPoint, out var registeredTransport) && ReferenceEquals(registeredTransport, transport))
            _transports.Remove(transport.EndPoint);
    }

    internal (InMemoryConnection Dialler, InMemoryConnection Acceptor) CreateConnectionPair(
        InMemoryTransport dialler, InMemoryTransport acceptor, string alpn)
    {
        var secret = new byte[32];
        _random.Fill(secret);
        var client = new InMemoryConnection(this, dialler, acceptor, ++_lastConnectionId, alpn, isDialler: true, secret);
        var server = new InMemoryConnection(this, acceptor, dialler, ++_lastConnectionId, alpn, isDialler: false, secret);
        client.RemoteSide = server;
        server.RemoteSide = client;
        client.NetworkListNode = _connections.AddLast(client);
        server.NetworkListNode = _connections.AddLast(server);
        client.TransportListNode = dialler.Connections.AddLast(client);
        server.TransportListNode = acceptor.Connections.AddLast(server);
        return (client, server);
    }

    internal void Unregister(InMemoryConnection connection)
    {
        if (connection.NetworkListNode is { List: not null } networkListNode)
            _connections.Remove(networkListNode);
        if (connection.TransportListNode is { List: not null } transportListNode)
            connection.Transport.Connections.Remove(transportListNode);
        if (_heldMessages.Count > 0)
            _heldMessages.RemoveAll(p => ReferenceEquals(p.Sender, connection));
    }

    /// <summary>Sends a control message, and runs <paramref name="onDelivered"/> when it reaches the peer.</summary>
    internal void Send(InMemoryConnection sender, Action onDelivered) => Send(new CallbackMessage(sender, onDelivered));

    /// <summary>
    /// Schedules a delivery after the link's latency plus one retransmission delay per loss. On a blocked link, the delivery is held until
    /// the link heals.
    /// </summary>
    internal void Send(InFlightMessage message)
    {
        if (message.ByteCount > 0)
        {
            SentMessages++;
            SentBytes += message.ByteCount;
        }

        var (from, to) = (message.Sender.Transport.EndPoint.Address, message.Sender.RemoteTransport.EndPoint.Address);
        if (Links.GetReliableArrivalTime(from, to, Actions.Now, message.ByteCount, MinRetransmissionDelay, MaxRetransmissionDelay) is { } arrival)
            Actions.ScheduleAt(arrival, message);
        else
            _heldMessages.Add(message);
    }

    internal void OnArrivalDue(InFlightMessage message)
    {
        lock (Lock)
        {
            if (Links.IsBlocked(message.Sender.Transport.EndPoint.Address, message.Sender.RemoteTransport.EndPoint.Address))
                _heldMessages.Add(message); // the link was blocked while the message was in flight
            else
                message.Arrive();
        }
    }

    /// <summary>Samples the latency of a message that is not retransmitted. Returns false if the link is blocked.</summary>
    internal bool TrySampleLatency(IPAddress from, IPAddress to, out TimeSpan latency)
    {
        latency = Links.SampleLatency(Links.GetConditions(from, to));
        return !Links.IsBlocked(from, to);
    }

    internal bool SampleLoss(IPAddress from, IPAddress to) => Links.SampleEvent(Links.GetConditions(from, to).Loss);

    private void OnLinksChanged()
    {
        lock (Lock)
        {
            var heldMessages = _heldMessages.ToArray();
            _heldMessages.Clear();
            foreach (var message in heldMessages)
            {
                var (from, to) = (message.Sender.Transport.EndPoint.Address, message.Sender.RemoteTransport.EndPoint.Address);
                if (Links.IsBlocked(from, to))
                {
                    _heldMessages.Add(message);
                    continue;
                }

                // The sender notices the healed link with its next probe.
                var probeDelay = MaxProbeDelay * (Links.NextBelow(1000) / 1000.0);
                ScheduleLocked(probeDelay, () =>
                {
                    if (message.Sender.CloseInfo is null)
                        Send(message);
                });
            }

            foreach (var connection in _connections.ToArray())
                connection.UpdateIdleTimer();
        }
    }

    private sealed class CallbackMessage(InMemoryConnection sender, Action onDelivered) : InFlightMessage(sender, 0)
    {
        public override void Arrive() => onDelivered();
    }
}
