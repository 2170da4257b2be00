using Mosaik.Testing;

namespace Mosaik.Simulation.Groups;

/// <summary>What goes wrong once, and for how long.</summary>
/// <param name="At">When it begins.</param>
/// <param name="Kind">What it is.</param>
/// <param name="Node">Whom it meets.</param>
/// <param name="Others">Bits: for whom else it matters, or how.</param>
/// <param name="Duration">How long it lasts: the cut, the pause, the time until the node is back.</param>
internal sealed record GroupFault(TimeSpan At, FaultKind Kind, int Node, int Others, TimeSpan Duration)
{
    /// <summary>
    /// Below the election timeout, around it, around the end of a bond, and beyond that of a connection.
    /// </summary>
    private static readonly (int FromMs, int ToMs)[] Durations =
        [(50, 1500), (1500, 3000), (3000, 8000), (8000, 35_000)];

    /// <summary>Any trouble of one of the kinds. No process stands still for longer than some seconds.</summary>
    public static GroupFault Draw(SimulationRandom random, FaultKind[] kinds, int nodes)
    {
        var kind = kinds[random.NextBelow(kinds.Length)];
        (var from, var to) = Durations[random.NextBelow(kind == FaultKind.Pause ? Durations.Length - 1 : Durations.Length)];
        return new GroupFault(
            Duration(200, 25_000), kind, random.NextBelow(nodes), 1 + random.NextBelow((1 << nodes) - 2), Duration(from, to));

        TimeSpan Duration(int fromMs, int toMs) =>
            TimeSpan.FromMilliseconds(fromMs + random.NextBelow(toMs - fromMs + 1));
    }

    /// <summary>Once or twice all nodes crash at the same moment, and come back one by one.</summary>
    public static IEnumerable<GroupFault> DrawBlackouts(SimulationRandom random, int nodes) =>
        from blackout in Enumerable.Range(0, 1 + random.NextBelow(2))
        let at = TimeSpan.FromMilliseconds(4000 + random.NextBelow(20_000))
        from node in Enumerable.Range(0, nodes)
        select new GroupFault(at, FaultKind.Crash, node, 1, TimeSpan.FromMilliseconds(50 + random.NextBelow(4000)));

    /// <summary>Whom else it meets.</summary>
    public IEnumerable<int> OthersOf(int nodes) =>
        Enumerable.Range(0, nodes).Where(i => i != Node && (Others >> i & 1) != 0);
}
