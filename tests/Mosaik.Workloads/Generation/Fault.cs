namespace Mosaik.Workloads.Generation;

internal enum FaultKind
{
    Crash,
    Partition,
    FlappingLink,
}

/// <summary>A failure of one node, which strikes one traffic of a workload in a run of its own.</summary>
/// <param name="Kind">What happens to the node.</param>
/// <param name="Position">The position of the traffic in its workload.</param>
/// <param name="Node">The node's number in the traffic's calls. In a group, node 0 is the leader.</param>
/// <param name="DurationMs">The time until the node's links work again. It is 0 for a crash, after which the other nodes must recover alone.</param>
/// <param name="FlapMs">The time for which a flapping link stays down, and then up.</param>
/// <param name="SlowRoundTripMs">The round trip between the node and all others, or null if the node is as near as they are.</param>
/// <param name="DepartingPeers">The number of further nodes that are shut off for good when the fault starts.</param>
internal sealed record Fault(FaultKind Kind, int Position, int Node, double DurationMs, double FlapMs, double? SlowRoundTripMs, int DepartingPeers)
{
    /// <summary>The time from the first call until the fault starts.</summary>
    public const double StartMs = 3000;

    /// <summary>The time to recover that is reported for a traffic that has not recovered by then.</summary>
    public const double MaxRecoveryMs = 240_000;

    public double EndMs => StartMs + DurationMs;

    /// <summary>Draws a fault from which the traffic can recover, or returns null for a workload without a fault.</summary>
    public static Fault? Draw(Choices choices, IReadOnlyList<TrafficKind> kinds, int nodes)
    {
        if (nodes == 1 || choices.Chance(0.5))
            return null;
        var (position, node) = (choices.Below(kinds.Count), choices.Pick(0, nodes - 1));

        // Two nodes have a single voter, whose data a crash would destroy.
        var kind = nodes == 2 ? choices.Pick(FaultKind.Partition, FaultKind.FlappingLink) : choices.Pick(FaultKind.Partition, choices.Any<FaultKind>(), choices.Any<FaultKind>());
        var durationMs = kind switch
        {
            FaultKind.Crash => 0,
            FaultKind.Partition => choices.Pick(5000, 45_000, 480_000),
            _ => 60_000,
        };

        // A member behind a slow link would overload a hot key even without a fault.
        var isSlow = kinds[position] is TrafficKind.Calls or TrafficKind.Streams && choices.Chance(0.5);
        return new(kind, position, node, durationMs, choices.Pick(1000, 3000, 10_000), isSlow ? choices.Pick(300, 1200, 1200) : null, choices.Pick(0, 0, 20));
    }

    public override string ToString() => $"node {Node}{(SlowRoundTripMs is { } slow ? $", with a round trip of {slow} ms," : "")} " + Kind switch
    {
        FaultKind.Crash => "crashes",
        FaultKind.Partition => $"is cut off for {DurationMs / 1000} s",
        _ => $"loses its links for {FlapMs / 1000} s at a time during {DurationMs / 1000} s",
    } + (DepartingPeers > 0 ? $", and {DepartingPeers} other peers are shut off" : "");
}
