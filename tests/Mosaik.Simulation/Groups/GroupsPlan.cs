using Mosaik.Testing;

namespace Mosaik.Simulation.Groups;

/// <summary>
/// The parameters of one run, drawn from the seed's random stream <c>plan</c>. Swarm testing: each seed enables its own subset of the fault
/// kinds and options.
/// </summary>
internal sealed class GroupsPlan
{
    private static readonly FaultKind[] Kinds =
    [
        FaultKind.Crash, FaultKind.Leave, FaultKind.Withdrawal, FaultKind.Partition, FaultKind.OneWay,
        FaultKind.ConnectionLost, FaultKind.Pause, FaultKind.LatencyTail, FaultKind.Revocation, FaultKind.BrokenMachine,
    ];

    private const int WideWindow = 1_250_000;

    private readonly SimulationRandom _random;

    public GroupsPlan(SimulationRandom random, bool isMixed = false, bool hasDisks = false)
    {
        (_random, HasDisks) = (random, hasDisks);
        Nodes = 3 + Below(5);
        HasTickets = Chance(0.2);
        var groups = Chance(0.7) ? 1 : 2 + Below(2);
        Groups = [.. Enumerable.Range(0, groups).Select(
            i => new GroupPlan(random.Stream($"group/{i}"), i, Nodes, HasTickets && i == 0, isMixed, hasDisks))];
        MaxLatency = Duration(1, 50);
        Loss = Chance(0.6) ? 0 : Below(30) / 1000.0;
        StreamWindow = !Chance(0.3) ? WideWindow : Groups.Any(static g => g.HasLargeCommands) ? 30_000 : 3000;
        MaxChunkBytes = Chance(0.3) ? 100 : 65_536;
        HasDrift = Chance(0.4);
        Clocks = [.. Enumerable.Range(0, Nodes).Select(_ => HasDrift
            ? (1 + ((Below(101) - 50) * 0.001), Duration(0, 2000))
            : (1.0, TimeSpan.Zero))];
        FaultKind[] kinds = [.. Kinds.Where(_ => Chance(0.4))];
        Faults = kinds.Length == 0 ? [] : [.. Enumerable.Range(0, Below(9)).Select(_ => GroupFault.Draw(random, kinds, Nodes))];
        if (hasDisks)
            Faults = [.. Faults, .. GroupFault.DrawBlackouts(random, Nodes)];
        FaultsEnd = TimeSpan.FromSeconds(8);
        foreach (var fault in Faults)
            FaultsEnd = fault.At + fault.Duration > FaultsEnd ? fault.At + fault.Duration : FaultsEnd;
    }

    public int Nodes { get; }

    /// <summary>Whether all nodes have a data directory and all groups use Majority.</summary>
    public bool HasDisks { get; }

    public IReadOnlyList<GroupPlan> Groups { get; }

    /// <summary>Whether one of the groups asks its members for a ticket.</summary>
    public bool HasTickets { get; }

    public TimeSpan MaxLatency { get; }

    public double Loss { get; }

    public int StreamWindow { get; }

    /// <summary>Whether flow control makes a burst of commands take many round trips.</summary>
    public bool HasNarrowStreams => StreamWindow < WideWindow;

    public int MaxChunkBytes { get; }

    public bool HasDrift { get; }

    /// <summary>Rate and offset of each node's clock.</summary>
    public IReadOnlyList<(double Rate, TimeSpan Offset)> Clocks { get; }

    public IReadOnlyList<GroupFault> Faults { get; }

    /// <summary>When the last fault is over.</summary>
    public TimeSpan FaultsEnd { get; }

    /// <inheritdoc/>
    public override string ToString() =>
        $"{Nodes} nodes, latency {MaxLatency.TotalMilliseconds:0} ms, loss {Loss:0.000}, window {StreamWindow}, "
        + $"chunks {MaxChunkBytes}, drift {HasDrift}, {string.Join("; ", Groups)}; faults {string.Join("; ", Faults)}";

    private TimeSpan Duration(int fromMs, int toMs) => TimeSpan.FromMilliseconds(fromMs + Below(toMs - fromMs + 1));

    private bool Chance(double probability) => _random.NextDouble() < probability;

    private int Below(int count) => _random.NextBelow(count);
}
