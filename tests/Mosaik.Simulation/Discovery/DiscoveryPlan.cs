using Mosaik.Discovery;
using Mosaik.Discovery.Gossip;
using Mosaik.Testing;

namespace Mosaik.Simulation.Discovery;

/// <summary>The order and timing of node starts.</summary>
internal enum StartPattern
{
    /// <summary>All in the same instant.</summary>
    AtOnce,

    /// <summary>Spread over some seconds.</summary>
    Staggered,

    /// <summary>The first one long before the others.</summary>
    FirstAlone,

    /// <summary>The first one some time after the others, which may depend on it.</summary>
    FirstLast,
}

/// <summary>Which bootstrap peers a node is configured with.</summary>
internal enum BootstrapPattern
{
    /// <summary>The first node only.</summary>
    One,

    /// <summary>The first three nodes, which know each other.</summary>
    Three,

    /// <summary>One random node with a lower index.</summary>
    Chain,
}

/// <summary>Everything that a seed decides before the run begins.</summary>
internal sealed class DiscoveryPlan
{
    /// <summary>Increment this when a change makes the same seed produce a different run.</summary>
    public const int Version = 5;

    private const int MaxNodesWithFaults = 100;

    // An unanswered dial times out after 10 s. Within the first 10 s, the retry delay is up to 8 s plus 20%.
    private static readonly TimeSpan LongestRetry = TimeSpan.FromSeconds(20);

    // Skew stays within a third of the tolerated drift, because two nodes may be off in opposite directions.
    private static readonly TimeSpan LargestSkew = TimeSpan.FromSeconds(3);

    public DiscoveryPlan(SimulationRandom random, int? nodes, bool isMixed = false)
    {
        IsMixed = isMixed;
        NodeCount = nodes ?? 3 + random.NextBelow(14);
        HasFaults = NodeCount <= MaxNodesWithFaults;
        Starts = Pick<StartPattern>(random);
        Bootstraps = Pick<BootstrapPattern>(random);
        // Keep-alives start after 7.5 s, and with a thousand nodes each round costs a million messages.
        StartsSpread = TimeSpan.FromSeconds(1 + random.NextBelow(HasFaults ? 10 : 4));
        var isSkewed = random.NextBelow(2) == 0;
        for (var i = 0; i < NodeCount + MaxJoins; i++)
        {
            var skew = isSkewed ? (random.NextDouble() * 2) - 1 : 0;
            Clocks.Add((1 + (skew * 0.001), LargestSkew * skew));
            BootstrapOf.Add(DrawBootstraps(random, i));
            StartAt.Add(DrawStart(random, i));
        }
        if (!HasFaults)
            return;
        // Short entry lifetimes make every run exercise purging. Users set similar values in their tests.
        (var purge, var announce) = ((int, int)[])[(30, 10), (60, 15), (90, 15), (300, 15)] is var choices
            ? choices[random.NextBelow(choices.Length)] : default;
        Discovery = Discovery with { PurgeAfter = TimeSpan.FromSeconds(purge), AnnounceInterval = TimeSpan.FromSeconds(announce) };
        Faults.AddRange(FaultPlanner.Draw(this, random));

        // Plain (Rust-like) nodes keep a future-dated entry until its timestamp has passed.
        if (isMixed)
            Faults.RemoveAll(static fault => fault is DiscoveryFault.WrongClock or DiscoveryFault.HastyClock);
        FaultsEnd = Faults.Count == 0 ? TimeSpan.Zero : Faults.Max(static fault => fault.At + fault.Duration);
    }

    /// <summary>The maximum number of nodes that join during the fault phase.</summary>
    public const int MaxJoins = 4;

    public int NodeCount { get; }

    public bool HasFaults { get; }

    public StartPattern Starts { get; }

    public TimeSpan StartsSpread { get; }

    public BootstrapPattern Bootstraps { get; }

    /// <summary>Per node: the rate and the offset of its clock.</summary>
    public List<(double Rate, TimeSpan Offset)> Clocks { get; } = [];

    /// <summary>Per node: its bootstrap peers.</summary>
    public List<int[]> BootstrapOf { get; } = [];

    /// <summary>
    /// Per node: its start time. Only with <see cref="StartPattern.FirstLast"/> does a bootstrap peer start after the nodes that need it.
    /// </summary>
    public List<TimeSpan> StartAt { get; } = [];

    public DiscoveryOptions Discovery { get; } = new() { EventsBacklog = 100_000, RttProbe = RttProbe.Never };

    /// <summary>Whether half of the nodes are plain, that is, emulate Rust nodes.</summary>
    public bool IsMixed { get; }

    /// <summary>
    /// The extra time allowed in a mixed network, where a lost update may be recovered only at a plain node's next announcement, or when
    /// that announcement is overdue.
    /// </summary>
    public TimeSpan MixedNetworkSlack => IsMixed ? LongestPlainInterval + TimeSpan.FromSeconds(10) : TimeSpan.Zero;

    /// <summary>The longest interval between two announcements of a Rust node.</summary>
    public static TimeSpan LongestPlainInterval { get; } = TimeSpan.FromSeconds(67.5);

    /// <summary>Whether a node behaves as a Rust node does.</summary>
    public bool IsPlain(int node) => IsMixed && node % 2 == 1;

    /// <summary>Returns a node's options. Plain nodes use the Rust defaults.</summary>
    public DiscoveryOptions DiscoveryOf(int node) => !IsPlain(node) ? Discovery : Discovery with
    {
        AnnounceInterval = TimeSpan.FromSeconds(45),
        PurgeAfter = PlainPurge,
        Gossip = new GossipOptions { EmulatesRust = true },
    };

    /// <summary>The lifetime of a peer entry on a Rust node.</summary>
    public static TimeSpan PlainPurge { get; } = TimeSpan.FromSeconds(300);

    /// <summary>A lossless link with a latency of 10 to 50 ms.</summary>
    public LinkConditions CleanLink { get; } =
        new() { MinLatency = TimeSpan.FromMilliseconds(10), MaxLatency = TimeSpan.FromMilliseconds(50) };

    /// <summary>The faults to inject. Their times are relative to the initial convergence.</summary>
    public List<DiscoveryFault> Faults { get; } = [];

    public TimeSpan FaultsEnd { get; }

    /// <summary>Whether the node is another node's bootstrap peer. Such nodes are always restarted after a fault.</summary>
    public bool IsBootstrap(int node) => BootstrapOf.Exists(peers => peers.Contains(node));

    /// <summary>Whether a fault gives the node a wrong clock at some point.</summary>
    public bool HasWrongClock(int node) => Faults.Exists(
        fault => (fault is DiscoveryFault.WrongClock wrong && wrong.Node == node) || (fault is DiscoveryFault.HastyClock hasty && hasty.Node == node));

    /// <summary>The time limit for all catalogs to converge after the last node starts.</summary>
    public TimeSpan StartBound => JoinBound + (Starts == StartPattern.FirstLast ? LongestRetry : TimeSpan.Zero);

    /// <summary>The time limit for all nodes to discover a joining node.</summary>
    public TimeSpan JoinBound => TimeSpan.FromSeconds(NodeCount <= 10 ? 2 : NodeCount <= 100 ? 5 : 20);

    public override string ToString() =>
        $"{NodeCount} nodes, start {Starts}, bootstrap {Bootstraps}, purge after {Discovery.PurgeAfter.TotalSeconds} s, {Faults.Count} faults";

    private int[] DrawBootstraps(SimulationRandom random, int node) => Bootstraps switch
    {
        BootstrapPattern.One => node == 0 ? [] : [0],
        BootstrapPattern.Three => [.. Enumerable.Range(0, Math.Min(3, NodeCount)).Where(other => other != node)],
        _ => node == 0 ? [] : [random.NextBelow(Math.Min(node, NodeCount))],
    };

    private TimeSpan DrawStart(SimulationRandom random, int node)
    {
        var fraction = random.NextDouble();
        return Starts switch
        {
            StartPattern.AtOnce => TimeSpan.Zero,
            StartPattern.FirstAlone => node == 0 ? TimeSpan.Zero : StartsSpread,
            StartPattern.FirstLast => node == 0 ? StartsSpread : TimeSpan.Zero,
            _ when Bootstraps == BootstrapPattern.Three && node < 3 => TimeSpan.Zero,
            _ => StartsSpread * Math.Min(1, (node + fraction) / NodeCount),
        };
    }

    private static T Pick<T>(SimulationRandom random)
        where T : struct, Enum
    {
        var values = Enum.GetValues<T>();
        return values[random.NextBelow(values.Length)];
    }
}
