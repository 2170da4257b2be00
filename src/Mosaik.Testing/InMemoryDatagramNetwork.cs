using System.Net;
using Mosaik.Quic;

namespace Mosaik.Testing;

/// <summary>
/// An in-memory UDP network for testing complete nodes with real QUIC. It simulates latency, loss, duplication,
/// reordering, bandwidth limits and partitions. It treats payloads as opaque bytes, apart from simulated bit flips.
/// </summary>
/// <remarks>
/// Give each node its own host, and pass <see cref="InMemoryHost.OpenSocket"/> as <c>NetworkOptions.SocketFactory</c>.
/// With the time provider of a <see cref="SimulationScheduler"/>, all datagrams are delivered on the simulation thread,
/// and the same seed reproduces the same run.
/// </remarks>
public sealed class InMemoryDatagramNetwork : IDisposable
{
    private readonly Lock _lock = new();
    private readonly DelayedActionQueue _actions;
    private readonly Dictionary<IPEndPoint, InMemorySocket> _sockets = [];
    private int _hostCount;

    /// <summary>Creates a network without hosts.</summary>
    /// <param name="timeProvider">The simulation's clock.</param>
    /// <param name="random">
    /// The source of randomness, usually the <c>net</c> stream of a <see cref="SimulationRandom"/>.
    /// </param>
    public InMemoryDatagramNetwork(TimeProvider timeProvider, RandomSource random)
    {
        ArgumentNullException.ThrowIfNull(timeProvider);
        ArgumentNullException.ThrowIfNull(random);
        _actions = new DelayedActionQueue(timeProvider);
        Links = new SimulatedLinks(random);
    }

    /// <summary>The connectivity and link conditions between hosts.</summary>
    public SimulatedLinks Links { get; }

    /// <summary>The number of datagrams sent.</summary>
    public long Sent { get; private set; }

    /// <summary>The number of datagrams that reached a socket, including duplicates.</summary>
    public long Delivered { get; private set; }

    /// <summary>
    /// The number of datagrams dropped because of random loss, a partition, a full queue, their size or a missing
    /// receiver.
    /// </summary>
    public long Lost { get; private set; }

    /// <summary>
    /// An optional callback that receives the sender, the receiver and the bytes of every datagram when it is sent.
    /// </summary>
    public Action<IPEndPoint, IPEndPoint, ReadOnlyMemory<byte>>? Tap { get; set; }

    /// <summary>Adds a simulated host to the network.</summary>
    /// <param name="address">The host's address. Null assigns the next address of the form 10.0.x.y.</param>
    /// <returns>The new host.</returns>
    public InMemoryHost AddHost(IPAddress? address = null)
    {
        lock (_lock)
        {
            var hostNumber = ++_hostCount;
            return new InMemoryHost(this, address ?? new IPAddress([10, 0, (byte)(hostNumber >> 8), (byte)hostNumber]));
        }
    }

    /// <summary>Discards all datagrams that are in flight.</summary>
    public void Dispose() => _actions.Dispose();

    internal bool TryBind(IPEndPoint endPoint, InMemorySocket socket)
    {
        lock (_lock)
            return _sockets.TryAdd(endPoint, socket);
    }

    internal void Unbind(IPEndPoint endPoint, InMemorySocket socket)
    {
        lock (_lock)
        {
            if (_sockets.TryGetValue(endPoint, out var boundSocket) && ReferenceEquals(boundSocket, socket))
                _sockets.Remove(endPoint);
        }
    }

    internal DatagramSendResult Send(InMemorySocket socket, in OutgoingDatagrams datagrams)
    {
        var (from, to) = (socket.LocalEndPoint, datagrams.Remote);
        var conditions = Links.GetConditions(from.Address, to.Address);
        for (var offset = 0; offset < datagrams.Payload.Length; offset += datagrams.SegmentSize)
        {
            var length = Math.Min(datagrams.SegmentSize, datagrams.Payload.Length - offset);
            SendDatagram(from, to, datagrams.Payload.Slice(offset, length).ToArray(), datagrams.Ecn, conditions);
        }

        return DatagramSendResult.Sent;
    }

    private void SendDatagram(IPEndPoint from, IPEndPoint to, byte[] payload, Ecn ecn, LinkConditions conditions)
    {
        Sent++;
        Tap?.Invoke(from, to, payload);
        if (payload.Length > conditions.MaxDatagramSize
            || Links.IsBlocked(from.Address, to.Address)
            || Links.SampleEvent(conditions.Loss)
            || Links.Enqueue(from.Address, to.Address, conditions, _actions.Now, payload.Length) is not { } sentAt)
        {
            Lost++;
            return;
        }

        if (ecn is Ecn.Ect0 or Ecn.Ect1 && Links.SampleEvent(conditions.EcnMarking))
            ecn = Ecn.Ce;
        if (payload.Length > 0 && Links.SampleEvent(conditions.Corruption))
            payload[Links.NextBelow(payload.Length)] ^= (byte)(1 << Links.NextBelow(8));
        var latency = Links.SampleLatency(conditions);
        // A reordered datagram is delayed by one to three more latencies, so that later datagrams overtake it.
        var arrival = Links.SampleEvent(conditions.Reordering)
            ? sentAt + latency + (Links.SampleLatency(conditions) * (1 + (2 * (Links.NextBelow(1000) / 1000.0))))
            : Links.PreserveOrder(from.Address, to.Address, sentAt + latency);
        _actions.ScheduleAt(arrival, () => Deliver(from, to, payload, ecn));
        if (Links.SampleEvent(conditions.Duplication))
        {
            var copy = payload.AsSpan().ToArray();
            _actions.ScheduleAt(sentAt + Links.SampleLatency(conditions), () => Deliver(from, to, copy, ecn));
        }
    }

    private void Deliver(IPEndPoint from, IPEndPoint to, byte[] payload, Ecn ecn)
    {
        InMemorySocket? socket;
        lock (_lock)
            _sockets.TryGetValue(to, out socket);

        // A link that becomes blocked also loses the datagrams that are in flight.
        if (socket?.Receiver is not { } receiver || Links.IsBlocked(from.Address, to.Address))
        {
            Lost++;
            return;
        }

        Delivered++;
        receiver.OnReceived(new ReceivedDatagrams(payload)
        {
            Length = payload.Length,
            SegmentSize = payload.Length,
            Remote = from,
            LocalAddress = to.Address,
            Ecn = ecn,
        });
        receiver.OnDrained();
    }
}
