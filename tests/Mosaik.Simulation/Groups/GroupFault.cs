using Mosaik.Testing;

namespace Mosaik.Simulation.Groups;

/// <summary>One scheduled fault.</summary>
/// <param name="At">The start time.</param>
/// <param name="Kind">The kind of fault.</param>
/// <param name="Node">The index of the affected node.</param>
/// <param name="Others">A bit mask of the other affected nodes. Some kinds use it to select a variant.</param>
/// <param name="Duration">The length of the partition, pause or downtime.</param>
internal sealed record GroupFault(TimeSpan At, FaultKind Kind, int Node, int Others, TimeSpan Duration)
{
    /// <summary>Four ranges: below the election timeout, around it, around the bond timeout, and beyond the connection timeout.</summary>
    private static readonly (int FromMs, int ToMs)[] Durations =
        [(50, 1500), (1500, 3000), (3000, 8000), (8000, 35_000)];

    /// <summary>Draws a random fault of one of the given kinds. Pauses last at most 8 s.</summary>
    public static GroupFault Draw(SimulationRandom random, FaultKind[] kinds, int nodes)
    {
        var kind = kinds[random.NextBelow(kinds.Length)];
        (var from, var to) = Durations[random.NextBelow(kind == FaultKind.Pause ? Durations.Length - 1 : Durations.Length)];
        return new GroupFault(
            Duration(200, 25_000), kind, random.NextBelow(nodes), 1 + random.NextBelow((1 << nodes) - 2), Duration(from, to));

        TimeSpan Duration(int fromMs, int toMs) =>
            TimeSpan.FromMilliseconds(fromMs + random.NextBelow(toMs - fromMs + 1));
    }

    /// <summary>Draws one or two outages in which all nodes crash simultaneously and restart one by one.</summary>
    public static IEnumerable<GroupFault> DrawBlackouts(SimulationRandom random, int nodes) =>
        from blackout in Enumerable.Range(0, 1 + random.NextBelow(2))
        let at = TimeSpan.FromMilliseconds(4000 + random.NextBelow(20_000))
        from node in Enumerable.Range(0, nodes)
        select new GroupFault(at, FaultKind.Crash, node, 1, TimeSpan.FromMilliseconds(50 + random.NextBelow(4000)));

    /// <summary>Returns the indexes of the other affected nodes.</summary>
    public IEnumerable<int> OthersOf(int nodes) =>
        Enumerable.Range(0, nodes).Where(i => i != Node && (Others >> i & 1) != 0);
}
