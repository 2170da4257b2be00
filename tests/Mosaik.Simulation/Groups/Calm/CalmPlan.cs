using Mosaik.Testing;

namespace Mosaik.Simulation.Groups.Calm;

/// <summary>Whom the nodes are told of.</summary>
internal enum Contacts
{
    /// <summary>Each of all others.</summary>
    All,

    /// <summary>Each of the first one, which is told of nobody.</summary>
    Seed,

    /// <summary>Each of one more node, which is no member.</summary>
    Bootstrap,
}

/// <summary>What is in the way of a start.</summary>
internal enum Obstacle
{
    None,

    /// <summary>The last node starts seconds after the others.</summary>
    Late,

    /// <summary>What the last node says takes a second.</summary>
    Slow,

    /// <summary>The nodes begin in two parts.</summary>
    Split,
}

/// <summary>What happens to the leader of the first map while it rests.</summary>
internal enum Trouble
{
    Crash,
    Isolation,

    /// <summary>It is heard, but what it says to others is lost.</summary>
    Mute,
    Restart,
}

/// <summary>Everything that is decided before a run.</summary>
internal sealed class CalmPlan
{
    public CalmPlan(SimulationRandom random)
    {
        Nodes = 1 + random.NextBelow(5);
        Maps = 1 + random.NextBelow(3);
        Voters = random.NextBelow(2) == 0 ? 0 : Nodes < 3 ? Nodes : 3;
        Contacts = (Contacts)random.NextBelow(3);
        Obstacle = Nodes == 1 || random.NextBelow(2) == 0 ? Obstacle.None : (Obstacle)(1 + random.NextBelow(3));
        ObstacleLasts = TimeSpan.FromMilliseconds(1000 + random.NextBelow(7000));
        SecondPart = 1 + random.NextBelow(Math.Max(1, Nodes - 1));
        MaxLatency = TimeSpan.FromMilliseconds(1 + random.NextBelow(random.NextBelow(2) == 0 ? 3 : 40));
        var spread = 1 + (random.NextBelow(2) * 300);
        Starts = [.. Enumerable.Range(0, Nodes).Select(i => TimeSpan.FromMilliseconds(i == 0 ? 0 : random.NextBelow(spread))
            + (Obstacle == Obstacle.Late && i == Nodes - 1 ? ObstacleLasts : TimeSpan.Zero))];
        Trouble = (Trouble)random.NextBelow(4);
    }

    public int Nodes { get; }

    public int Maps { get; }

    /// <summary>The n of Majority(n); 0 = Available.</summary>
    public int Voters { get; }

    public Contacts Contacts { get; }

    public Obstacle Obstacle { get; }

    public TimeSpan ObstacleLasts { get; }

    /// <summary>Of a split: the first node on the other side.</summary>
    public int SecondPart { get; }

    public TimeSpan MaxLatency { get; }

    public IReadOnlyList<TimeSpan> Starts { get; }

    public Trouble Trouble { get; }

    /// <summary>The node that is no member; those behind it come later.</summary>
    public int Bootstrap => Nodes;

    public IEnumerable<int> ContactsOf(int node) => Contacts switch
    {
        _ when node == Bootstrap => [],
        Contacts.All => Enumerable.Range(0, Nodes).Where(other => other != node),
        Contacts.Seed => node == 0 ? [] : [0],
        _ => [Bootstrap],
    };

    public override string ToString() =>
        $"{Nodes} nodes, {Maps} maps, {Voters} voters, contacts {Contacts}, obstacle {Obstacle} for {ObstacleLasts} from n{SecondPart}, "
        + $"latency {MaxLatency.TotalMilliseconds} ms, starts {string.Join(' ', Starts.Select(static s => s.TotalMilliseconds))}, {Trouble}";
}
