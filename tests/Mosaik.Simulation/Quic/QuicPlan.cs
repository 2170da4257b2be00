using Mosaik.Testing;

namespace Mosaik.Simulation.Quic;

/// <summary>The configuration of one node.</summary>
internal sealed record NodePlan
{
    /// <summary>The clock drift, in parts per million.</summary>
    public long ClockPpm { get; init; }

    /// <summary>The initial value of the node's clock.</summary>
    public TimeSpan ClockOffset { get; init; }

    public ulong KeyUpdateAfterPackets { get; init; }

    public bool ForceHelloRetryRequest { get; init; }

    public bool ForceRetry { get; init; }

    public bool SpeaksOtherVersion { get; init; }

    public int MaxInitialFrameBytes { get; init; }

    public IReadOnlyList<int> MtuProbes { get; init; } = [];

    public bool ShuffleTransportParameters { get; init; }

    public bool OmitServerName { get; init; }

    public int Suite { get; init; }

    public bool UseCubic { get; init; }

    /// <summary>Whether to use BBR instead of CUBIC or NewReno.</summary>
    public bool UseBbr { get; init; }

    /// <summary>The factor by which receive windows may grow.</summary>
    public ulong WindowGrowth { get; init; } = 1;

    public ulong LargestConnectionWindow => ConnectionWindow * WindowGrowth;

    public bool SkipPacketNumbers { get; init; }

    public ulong StreamWindow { get; init; } = 1_250_000;

    public ulong ConnectionWindow { get; init; } = 16 * 1024 * 1024;

    public ulong MaxStreams { get; init; } = 100;

    public int StreamSendBuffer { get; init; } = 256 * 1024;

    public TimeSpan IdleTimeout { get; init; } = TimeSpan.FromSeconds(30);

    /// <summary>
    /// The limit on unread bytes across all connections. Above it, connections over their share get no more flow control credit.
    /// </summary>
    public long ReceiveBudget { get; init; } = 256 * 1024 * 1024;
}

/// <summary>The link conditions during the fault phase. Latency and bandwidth apply to the whole run.</summary>
internal sealed record LinkPlan
{
    public TimeSpan Latency { get; init; }

    public bool HasLatencyTail { get; init; }

    public double Loss { get; init; }

    public double Duplication { get; init; }

    public double Reordering { get; init; }

    public double BitFlips { get; init; }

    public double CongestionMarks { get; init; }

    public double CopiedInitials { get; init; }

    public int MaxDatagram { get; init; } = 65_535;

    public int FirstDatagramsLost { get; init; }

    /// <summary>Bytes per second of each directed link; 0 = unlimited.</summary>
    public double Bandwidth { get; init; }
}

/// <summary>A time during which datagrams from one node do not reach another.</summary>
internal sealed record LinkOutage(TimeSpan From, TimeSpan To, int Source, int Destination, bool IsPartition);

/// <summary>One connection to make, and what is sent over it.</summary>
internal sealed record DialPlan(int Client, int Server, TimeSpan At, ulong Script)
{
    /// <summary>Whether the connection starts after the last fault and therefore must complete.</summary>
    public bool IsFinal { get; init; }

    /// <summary>The client knows the server by its second address.</summary>
    public bool ToSecondAddress { get; init; }

    /// <summary>Whether the client stays connected after its streams finish, until all retransmissions are done.</summary>
    public bool Lingers { get; init; }

    /// <summary>Neither end reads before this time, so that windows fill up.</summary>
    public TimeSpan ReadsFrom { get; init; }

    /// <summary>The index in <see cref="ProtocolFaults"/> of the violation to inject at the end, or null for none.</summary>
    public int? ProtocolFaultIndex { get; init; }
}

/// <summary>A change of a node's port (NAT rebinding) or of its whole address (a move to another network).</summary>
internal sealed record AddressChange(TimeSpan At, int Node, bool IsOtherNetwork);

/// <summary>A client's migration to the server's other address or to an unreachable address.</summary>
/// <param name="At">The time of the migration.</param>
/// <param name="Client">Selects one of the clients that are open at that time.</param>
/// <param name="ToUnreachable">Whether the target is unreachable.</param>
internal sealed record Migration(TimeSpan At, int Client, bool ToUnreachable);

/// <summary>
/// The faults of one run, drawn from the seed's random stream <c>plan</c>. Swarm testing (ISSTA 2012): each kind of fault is enabled with
/// probability ½ and has a log-uniform rate, so seeds differ in the kinds of faults as well as in their timing.
/// </summary>
internal sealed class QuicPlan
{
    private readonly SimulationRandom _random;

    public QuicPlan(SimulationRandom random)
    {
        _random = random;
        var count = Chance(0.8) ? 2 : 3;
        Nodes = [.. Enumerable.Range(0, count).Select(DrawNode)];
        Link = DrawLink();
        var dials = new List<DialPlan>();
        for (var i = 1 + Below(3); i > 0; i--)
        {
            // The first client is node 0, which always uses a supported QUIC version, so that every run transfers data.
            var client = dials.Count == 0 ? 0 : Below(count);
            var server = (client + 1 + Below(count - 1)) % count;
            dials.Add(new DialPlan(client, server, Duration(1, 3000), random.NextUInt64())
            {
                ToSecondAddress = Chance(0.2),
                Lingers = Chance(0.5),
            });
        }
        LinkOutages = DrawLinkOutages(count);
        // Either clients or servers change their address, not both: peers that move at the same time lose each other.
        var serversMove = Chance(0.3);
        AddressChanges = [.. Times(0.5, 10).Select(at => new AddressChange(at, Below(count), Chance(0.3)))
            .Where(change => !dials.Exists(dial => change.Node == (serversMove ? dial.Client : dial.Server)))];
        Restarts = [.. Times(0.15, 2).Select(at => (at, Node: Below(count)))];
        FaultsEnd = LinkOutages.Select(static outage => outage.To)
            .Concat(AddressChanges.Select(static change => change.At))
            .Concat(Restarts.Select(static restart => restart.At))
            .Append(Duration(2000, 20_000)).Max();
        Dials =
        [
            .. dials.Select(dial => Chance(0.15) ? dial with { ReadsFrom = FaultsEnd + Duration(1, 200_000) } : dial),
            // After the last fault, every pair must be able to connect again.
            .. dials.Select(dial => dial with
            {
                At = FaultsEnd + TimeSpan.FromMilliseconds(1),
                Script = dial.Script ^ 0x5555,
                IsFinal = true,
                Lingers = Chance(0.5),
                ProtocolFaultIndex = Chance(0.5) ? Below(ProtocolFaults.All.Count) : null,
            }),
        ];
        Migrations = [.. Times(0.5, 8).Select(at => new Migration(at, Below(1000), Chance(0.3)))];
    }

    public IReadOnlyList<NodePlan> Nodes { get; }

    public LinkPlan Link { get; }

    public IReadOnlyList<DialPlan> Dials { get; }

    public IReadOnlyList<LinkOutage> LinkOutages { get; }

    public IReadOnlyList<AddressChange> AddressChanges { get; }

    public IReadOnlyList<(TimeSpan At, int Node)> Restarts { get; }

    public IReadOnlyList<Migration> Migrations { get; }

    /// <summary>The end of the fault phase. The deadlines for completing all conversations start here.</summary>
    public TimeSpan FaultsEnd { get; }

    private NodePlan DrawNode(int index)
    {
        var small = Chance(0.25);
        return new NodePlan
        {
            ClockPpm = Below(100_001) - 50_000,
            ClockOffset = TimeSpan.FromSeconds(Below(1_000_000)),
            KeyUpdateAfterPackets = Chance(0.4) ? (ulong)LogUniform(1, 300) : 0,
            ForceHelloRetryRequest = Chance(0.15),
            ForceRetry = Chance(0.15),
            SpeaksOtherVersion = Chance(0.08) && index > 0,
            MaxInitialFrameBytes = Chance(0.2) ? 20 + Below(200) : 0,
            MtuProbes = Chance(0.2) ? [1326, 1389, 1452] : [],
            ShuffleTransportParameters = Chance(0.3),
            OmitServerName = Chance(0.2),
            Suite = Below(4),
            UseCubic = Chance(0.5),
            UseBbr = Chance(0.3),
            WindowGrowth = Chance(0.5) ? (ulong)(2 + Below(15)) : 1,
            SkipPacketNumbers = Chance(0.7),
            StreamWindow = small ? (ulong)LogUniform(200, 5000) : 1_250_000,
            ConnectionWindow = small || Chance(0.1) ? (ulong)LogUniform(400, 20_000) : 16 * 1024 * 1024,
            MaxStreams = Chance(0.2) ? (ulong)(1 + Below(3)) : 100,
            StreamSendBuffer = Chance(0.1) ? 1 + Below(2000) : 256 * 1024,
            ReceiveBudget = Chance(0.3) ? LogUniform(1000, 1_000_000) : 256 * 1024 * 1024,
            IdleTimeout = Chance(0.2) ? TimeSpan.FromMilliseconds(LogUniform(6000, 30_000)) : TimeSpan.FromSeconds(30),
        };
    }

    private LinkPlan DrawLink() => new()
    {
        Latency = TimeSpan.FromTicks(LogUniform(1000, 500_000)),
        HasLatencyTail = Chance(0.5),
        Loss = Rate(0.001, 0.3),
        Duplication = Rate(0.001, 0.1),
        Reordering = Rate(0.001, 0.1),
        BitFlips = Rate(0.00001, 0.01),
        CongestionMarks = Chance(0.2) ? 0.1 : 0,
        CopiedInitials = Chance(0.2) ? 0.7 : 0,
        MaxDatagram = Chance(0.3) ? 1200 + Below(253) : 65_535,
        FirstDatagramsLost = Chance(0.2) ? 1 + Below(6) : 0,
        Bandwidth = Chance(0.3) ? LogUniform(50_000, 50_000_000) : 0,
    };

    private List<LinkOutage> DrawLinkOutages(int nodes)
    {
        var outages = new List<LinkOutage>();
        if (!Chance(0.5))
            return outages;
        for (var i = 1 + Below(3); i > 0; i--)
        {
            var from = Duration(1, 10_000);
            // Within a probe timeout or two, within a keep-alive, within and beyond an idle timeout.
            var length = Below(4) switch
            {
                0 => Duration(50, 1500),
                1 => Duration(1500, 3000),
                2 => Duration(3000, 8000),
                _ => Duration(8000, 60_000),
            };
            var source = Below(nodes);
            var destination = (source + 1 + Below(nodes - 1)) % nodes;
            var both = Chance(0.5);
            outages.Add(new LinkOutage(from, from + length, source, destination, both));
            if (both)
                outages.Add(new LinkOutage(from, from + length, destination, source, both));
        }
        return outages;
    }

    private IEnumerable<TimeSpan> Times(double probability, int most)
    {
        if (!Chance(probability))
            return [];
        return [.. Enumerable.Range(0, 1 + Below(most)).Select(_ => Duration(1, 8000))];
    }

    private double Rate(double low, double high) => Chance(0.5) ? low * Math.Pow(high / low, _random.NextDouble()) : 0;

    private long LogUniform(long low, long high) => (long)(low * Math.Pow((double)high / low, _random.NextDouble()));

    private TimeSpan Duration(long lowMilliseconds, long highMilliseconds) =>
        TimeSpan.FromTicks(LogUniform(lowMilliseconds * TimeSpan.TicksPerMillisecond, highMilliseconds * TimeSpan.TicksPerMillisecond));

    private bool Chance(double probability) => _random.NextDouble() < probability;

    private int Below(int limit) => (int)_random.NextBelow((ulong)limit);
}
