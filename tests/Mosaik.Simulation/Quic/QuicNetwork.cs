using System.Net;
using Mosaik.Quic;
using Mosaik.Quic.Wire;
using Mosaik.Testing;

namespace Mosaik.Simulation.Quic;

/// <summary>
/// Simulates the links between nodes: delay, bandwidth, loss, duplication, reordering, size limits, bit flips, outages and address changes.
/// Datagrams are opaque, except that Initial packets may be duplicated from a second address, as iroh clients do.
/// </summary>
internal sealed class QuicNetwork(EventLoop loop, QuicPlan plan, RelayPlan? relay)
{
    private readonly SimulationRandom _random = loop.Random.Stream("net");
    private readonly Dictionary<IPEndPoint, QuicNode> _nodesByAddress = [];
    private readonly TimeSpan[,] _linkFreeAt = new TimeSpan[plan.Nodes.Count, plan.Nodes.Count];
    private readonly int[,] _sent = new int[plan.Nodes.Count, plan.Nodes.Count];
    private readonly HashSet<(IPEndPoint Inside, IPEndPoint Outside)> _natMappings = [];

    private bool IsFaulty => loop.Now < plan.FaultsEnd;

    /// <summary>Routes datagrams for an address to a node.</summary>
    public void Attach(IPEndPoint address, QuicNode node) => _nodesByAddress.Add(address, node);

    /// <summary>Makes an address unreachable.</summary>
    public void Detach(IPEndPoint address) => _nodesByAddress.Remove(address);

    public QuicNode? Find(IPEndPoint address) => _nodesByAddress.GetValueOrDefault(address);

    public void Send(QuicNode source, IPEndPoint from, IPEndPoint to, Ecn ecn, ReadOnlySpan<byte> bytes)
    {
        loop.Record(source.Index, "send", (ulong)to.Port, bytes);
        if (relay is not null)
            _natMappings.Add((from, to));
        if (Find(to) is not { } destination || (IsFaulty && IsLostOnPath(source.Index, QuicNode.IsRelayed(to))))
            return;
        var link = plan.Link;
        var isInitial = IsInitial(bytes);
        if (IsFaulty && IsLost(source.Index, destination.Index, bytes.Length))
            return;
        if (IsFaulty && ecn != Ecn.NotEct && Chance(link.CongestionMarks, FaultKind.CongestionMark))
            ecn = Ecn.Ce;
        Deliver(source, destination, from, to, bytes, ecn);
        if (!IsFaulty)
            return;
        if (Chance(link.Duplication, FaultKind.Duplicate))
            Deliver(source, destination, from, to, bytes, ecn);
        if (isInitial && relay is null && Chance(link.CopiedInitials, FaultKind.CopiedInitial))
            Deliver(source, destination, source.SecondAddress, to, bytes, ecn);
    }

    private static bool IsInitial(ReadOnlySpan<byte> bytes) =>
        PacketHeader.TryParse(bytes, 0, out var header) && header.Type == PacketType.Initial;

    private bool IsLostOnPath(int source, bool isRelayed)
    {
        if (relay is null)
            return false;
        if (!relay.Outages.Any(o => o.AffectsRelay == isRelayed && (o.Source ?? source) == source && o.From <= loop.Now && loop.Now < o.To))
            return isRelayed && Chance(relay.Loss, FaultKind.Loss);
        loop.Faults.Count(FaultKind.Partition);
        return true;
    }

    private bool IsLost(int source, int destination, int length)
    {
        foreach (var outage in plan.LinkOutages)
        {
            if (outage.Source == source && outage.Destination == destination
                && outage.From <= loop.Now && loop.Now < outage.To)
            {
                loop.Faults.Count(outage.IsPartition ? FaultKind.Partition : FaultKind.OneWay);
                return true;
            }
        }
        if (_sent[source, destination]++ < plan.Link.FirstDatagramsLost)
        {
            loop.Faults.Count(FaultKind.HandshakeLoss);
            return true;
        }
        if (length > plan.Link.MaxDatagram)
        {
            loop.Faults.Count(FaultKind.TooLarge);
            return true;
        }
        return Chance(plan.Link.Loss, FaultKind.Loss);
    }

    private void Deliver(
        QuicNode source, QuicNode destination, IPEndPoint from, IPEndPoint to, ReadOnlySpan<byte> bytes, Ecn ecn)
    {
        if (!TryQueue(source.Index, destination.Index, bytes.Length, out var departure))
            return;
        var copy = bytes.ToArray();
        var flipped = IsFaulty && Chance(plan.Link.BitFlips, FaultKind.BitFlip);
        if (flipped)
            copy[_random.NextBelow((ulong)copy.Length)] ^= (byte)(1 << (int)_random.NextBelow(8));
        var datagram = new Datagram(from, to, copy, ecn, flipped);
        loop.Schedule(departure + (relay is not null && QuicNode.IsRelayed(to) ? Delay() * relay.LatencyFactor : Delay()), () => Arrive(datagram));
    }

    private void Arrive(Datagram datagram)
    {
        // The node may have changed its address while the datagram was in flight.
        if (Find(datagram.To) is not { } node)
            return;
        if (relay?.IsBehindNat[node.Index] == true && !QuicNode.IsRelayed(datagram.To) && !_natMappings.Contains((datagram.To, datagram.From)))
        {
            loop.Faults.Count(FaultKind.OneWay);
            return;
        }
        loop.Record(node.Index, "arrive", (ulong)datagram.From.Port, datagram.Bytes);
        node.Receive(datagram);
    }

    /// <summary>A bandwidth-limited link queues 64 datagrams or one bandwidth-delay product, whichever is larger.</summary>
    private bool TryQueue(int source, int destination, int length, out TimeSpan departure)
    {
        departure = loop.Now;
        var bandwidth = plan.Link.Bandwidth;
        if (bandwidth == 0)
            return true;
        ref var free = ref _linkFreeAt[source, destination];
        if (free < loop.Now)
            free = loop.Now;
        var queued = (free - loop.Now).TotalSeconds * bandwidth;
        if (queued > Math.Max(64 * 1200, bandwidth * 2 * plan.Link.Latency.TotalSeconds))
        {
            loop.Faults.Count(FaultKind.QueueFull);
            return false;
        }
        free += TimeSpan.FromSeconds(length / bandwidth);
        departure = free;
        return true;
    }

    private TimeSpan Delay()
    {
        var latency = plan.Link.Latency;
        if (!IsFaulty)
            return latency;
        if (Chance(plan.Link.Reordering, FaultKind.Reorder))
            return latency + (latency * (3 * _random.NextDouble()));
        if (plan.Link.HasLatencyTail && Chance(0.01, FaultKind.LatencyTail))
            return latency * 20;
        return latency;
    }

    private bool Chance(double probability, FaultKind kind)
    {
        if (probability == 0 || _random.NextDouble() >= probability)
            return false;
        loop.Faults.Count(kind);
        return true;
    }
}
