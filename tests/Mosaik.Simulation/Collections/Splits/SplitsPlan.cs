using Mosaik.Collections;
using Mosaik.Simulation.Collections.Kinds;
using Mosaik.Testing;

namespace Mosaik.Simulation.Collections.Splits;

/// <summary>Everything that is decided before a run: the kind, the members, and how the network is divided.</summary>
internal sealed class SplitsPlan
{
    private readonly SimulationRandom _random;

    public SplitsPlan(SimulationRandom random)
    {
        _random = random;
        Nodes = 3 + Below(4);
        Subject = Below(9) switch
        {
            < 3 => new MapSubject(0),
            3 => new SetSubject(0),
            4 or 5 => new VecSubject(),
            6 => new QueueSubject(0, int.MaxValue),
            7 => new ValueSubject(isCell: false),
            _ => Chance(0.5) ? new OnceSubject() : new SetSubject(0),
        };
        Reader = Chance(0.3) ? 1 : -1;
        Newcomer = Chance(0.25) ? Nodes - 1 : -1;
        Splits = [.. Enumerable.Range(0, Chance(0.5) ? 1 : 2 + Below(2)).Select(DrawSplit)];

        // Between splits they would lead, and nothing says in which part a write has been then.
        var parts = Splits[0].Parts;
        HasPlainPart = Splits is [{ Late: < 0 }] && Newcomer < 0 && parts.Max() == 1 && Chance(0.4);
        Plain = HasPlainPart ? [.. Enumerable.Range(0, Nodes).Where(i => parts[i] == 0)]
            : Splits.Count == 1 && Chance(0.25) ? [.. new[] { 1, 2 }.Take(1 + Below(2))]
            : [];
        Victim = Newcomer < 0 && Plain.Count == 0 && Chance(0.3) ? Below(Nodes) : -1;
        RetainedWrites = Splits.Count == 1 && Chance(0.3) ? 60 : 100_000;
        MaxLatency = Duration(1, 50);
        Pause = Duration(300, 600) * Nodes;
    }

    public int Nodes { get; }

    public Subject Subject { get; }

    /// <summary>The member that only reads; -1 = none.</summary>
    public int Reader { get; }

    /// <summary>The members that behave as those of Rust.</summary>
    public IReadOnlyList<int> Plain { get; }

    /// <summary>Whether they are one part, and all others the other one.</summary>
    public bool HasPlainPart { get; }

    /// <summary>The member that begins alone, and finds the others when the first split is over; -1 = none.</summary>
    public int Newcomer { get; }

    /// <summary>The member that dies when the first split is over, if another one has what it has; -1 = none.</summary>
    public int Victim { get; }

    public IReadOnlyList<Split> Splits { get; }

    /// <summary>Few: a split has more writes than the log.</summary>
    public int RetainedWrites { get; }

    /// <summary>Whether that is so.</summary>
    public bool OutgrowsTheLog => RetainedWrites < 100;

    public TimeSpan MaxLatency { get; }

    /// <summary>The longest pause of a writer between two writes.</summary>
    public TimeSpan Pause { get; }

    /// <summary>The settings of a member.</summary>
    public CollectionOptions OptionsOf(int node) => new()
    {
        Sync = new SnapshotSyncOptions { RetainedWrites = RetainedWrites },
        IsPlain = Plain.Contains(node),
    };

    /// <inheritdoc/>
    public override string ToString() =>
        $"{Subject.GetType().Name}, {Nodes} nodes, reader {Reader}, plain [{string.Join(' ', Plain)}], newcomer {Newcomer}, victim {Victim}, "
        + $"{RetainedWrites} retained, latency {MaxLatency.TotalMilliseconds:0} ms; {string.Join("; ", Splits)}";

    private Split DrawSplit(int number)
    {
        var count = Chance(0.3) ? 3 : 2;
        var (one, other) = (Below(Nodes), Below(Nodes - 1));
        int[] parts = [.. Enumerable.Range(0, Nodes).Select(i => i == one ? 0 : i == (one + 1 + other) % Nodes ? 1 : Below(count))];
        if (number == 0 && Newcomer >= 0)
            parts[Newcomer] = count;
        return new Split(
            parts, Duration(9000, 25_000), Chance(0.3) ? Below(Nodes) : -1, Duration(3000, 20_000),
            Chance(0.5) ? Duration(200, 4000) : Duration(4000, 14_000));
    }

    private TimeSpan Duration(int fromMs, int toMs) => TimeSpan.FromMilliseconds(fromMs + Below(toMs - fromMs + 1));

    private bool Chance(double probability) => _random.NextDouble() < probability;

    private int Below(int count) => _random.NextBelow(count);
}

/// <summary>One division of the network.</summary>
/// <param name="Parts">For each node its part.</param>
/// <param name="Duration">How long it lasts.</param>
/// <param name="Late">The node that stays alone for longer; -1 = none.</param>
/// <param name="Delay">By how much.</param>
/// <param name="Rest">The time until the next one: often too short for a merge to end.</param>
internal sealed record Split(int[] Parts, TimeSpan Duration, int Late, TimeSpan Delay, TimeSpan Rest)
{
    /// <inheritdoc/>
    public override string ToString() =>
        $"{string.Concat(Parts)} for {Duration.TotalSeconds:0.0} s{(Late < 0 ? "" : $", n{Late} {Delay.TotalSeconds:0.0} s more")}, rest {Rest.TotalSeconds:0.0} s";
}
