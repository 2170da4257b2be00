using System.Net;
using Mosaik.Quic.Connection;
using Mosaik.Quic.Endpoint;
using Mosaik.Quic.Tests.Tls;

namespace Mosaik.Quic.Tests.Connection;

/// <summary>The conditions of the simulated network.</summary>
internal sealed record NetworkProfile
{
    public TimeSpan Latency { get; init; } = TimeSpan.FromMilliseconds(5);

    /// <summary>The maximum random delay added to the latency. It reorders datagrams.</summary>
    public TimeSpan Jitter { get; init; }

    public double Loss { get; init; }

    public double Duplication { get; init; }

    public double CongestionMarks { get; init; }

    /// <summary>Larger datagrams are dropped.</summary>
    public int Mtu { get; init; } = 1500;

    /// <summary>The link's bandwidth, or 0 for unlimited. Datagrams wait in a queue of <see cref="QueueBytes"/> bytes.</summary>
    public double BytesPerSecond { get; init; }

    public int QueueBytes { get; init; } = 200_000;
}

/// <summary>A datagram in flight.</summary>
internal sealed class Datagram(IPEndPoint from, IPEndPoint to, byte[] bytes)
{
    public IPEndPoint From { get; set; } = from;

    public IPEndPoint To { get; set; } = to;

    public byte[] Bytes { get; set; } = bytes;

    public Ecn Ecn { get; set; }
}

/// <summary>
/// A single-threaded simulation of endpoint cores, a network and a clock, deterministic for a given seed. Datagrams that arrive at the same
/// instant form one receive batch.
/// </summary>
internal sealed class World
{
    /// <summary>A run that exceeds this many steps is reported as a livelock.</summary>
    private const int MaxSteps = 2_000_000;

    private readonly PriorityQueue<Datagram, (long Ticks, long Sequence)> _network = new();
    private readonly Dictionary<(IPEndPoint, IPEndPoint), long> _linkFreeAt = [];
    private long _sequence;

    public World(ulong seed = 1) => Random = new SeededRandom(seed);

    public SeededRandom Random { get; }

    public NetworkProfile Profile { get; set; } = new();

    public TimeSpan Now { get; set; } = TimeSpan.FromSeconds(1000);

    public List<Node> Nodes { get; } = [];

    /// <summary>Called for every datagram that is sent. It may modify the datagram, or return false to drop it.</summary>
    public Func<Datagram, bool>? Filter { get; set; }

    /// <summary>Returns a copy to deliver right after the original, or null for no copy.</summary>
    public Func<Datagram, Datagram?>? Copy { get; set; }

    public Node Add(string address, Func<EndpointSettings, EndpointSettings>? configure = null,
        Func<ConnectionSettings, ConnectionSettings>? configureConnections = null, byte seed = 0)
    {
        var identity = new byte[32];
        identity.AsSpan().Fill(seed != 0 ? seed : (byte)(Nodes.Count + 1));
        var node = new Node(this, IPEndPoint.Parse(address), identity, configure, configureConnections);
        Nodes.Add(node);
        return node;
    }

    public void Send(Datagram datagram)
    {
        if (Filter is { } filter && !filter(datagram))
            return;
        if (datagram.Bytes.Length > Profile.Mtu || Random.NextDouble() < Profile.Loss)
            return;
        // A router marks only ECN-capable packets.
        if (Random.NextDouble() < Profile.CongestionMarks && datagram.Ecn != Ecn.NotEct)
            datagram.Ecn = Ecn.Ce;
        var copy = Copy?.Invoke(datagram);
        Deliver(datagram);
        if (copy is not null)
            Deliver(copy);
        if (Random.NextDouble() < Profile.Duplication)
            Deliver(new Datagram(datagram.From, datagram.To, [.. datagram.Bytes]));
    }

    private void Deliver(Datagram datagram)
    {
        var departure = Now.Ticks;
        if (Profile.BytesPerSecond > 0)
        {
            (IPEndPoint, IPEndPoint) link = (datagram.From, datagram.To);
            var free = Math.Max(_linkFreeAt.GetValueOrDefault(link), Now.Ticks);
            var queued = (free - Now.Ticks) / (double)TimeSpan.TicksPerSecond * Profile.BytesPerSecond;
            if (queued > Profile.QueueBytes)
                return;
            departure = free + (long)(datagram.Bytes.Length / Profile.BytesPerSecond * TimeSpan.TicksPerSecond);
            _linkFreeAt[link] = departure;
        }
        var jitter = Profile.Jitter == TimeSpan.Zero ? 0 : (long)(Random.NextDouble() * Profile.Jitter.Ticks);
        _network.Enqueue(datagram, (departure + Profile.Latency.Ticks + jitter, _sequence++));
    }

    /// <summary>Runs until the condition holds; fails when it does not within the time.</summary>
    public void RunUntil(Func<bool> condition, double seconds = 60, string? what = null)
    {
        var end = Now + TimeSpan.FromSeconds(seconds);
        if (!Run(condition, end))
            Assert.Fail($"not reached within {seconds} s of simulated time: {what ?? "condition"}");
    }

    public void RunFor(double seconds) => Run(static () => false, Now + TimeSpan.FromSeconds(seconds));

    /// <summary>Lets every node do what is due now.</summary>
    public void Settle()
    {
        foreach (var node in Nodes)
            node.Turn();
    }

    private bool Run(Func<bool> condition, TimeSpan end)
    {
        for (var step = 0; step < MaxSteps; step++)
        {
            Settle();
            if (condition())
                return true;
            var next = TimeSpan.MaxValue;
            foreach (var node in Nodes)
            {
                if (node.Core.NextTimeout is { } deadline && deadline < next)
                    next = deadline;
            }
            if (_network.TryPeek(out _, out var first) && first.Ticks < next.Ticks)
                next = TimeSpan.FromTicks(first.Ticks);
            if (next > end)
            {
                Now = end;
                return condition();
            }
            if (next > Now)
                Now = next;
            while (_network.TryPeek(out _, out var due) && due.Ticks <= Now.Ticks)
            {
                var datagram = _network.Dequeue();
                foreach (var node in Nodes)
                {
                    if (node.Address.Equals(datagram.To) || node.Aliases.Contains(datagram.To))
                        node.Receive(datagram);
                }
            }
        }
        Assert.Fail("livelock: the simulation makes no end");
        return false;
    }
}
