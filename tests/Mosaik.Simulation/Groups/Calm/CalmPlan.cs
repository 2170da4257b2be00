using Mosaik.Testing;

namespace Mosaik.Simulation.Groups.Calm;

/// <summary>The seed nodes that each node is configured with.</summary>
internal enum Contacts
{
    /// <summary>Each node knows all other nodes.</summary>
    All,

    /// <summary>Each node knows the first node, which has no seed nodes itself.</summary>
    Seed,

    /// <summary>Each node knows an extra node that is not a group member.</summary>
    Bootstrap,
}

/// <summary>A fault during startup.</summary>
internal enum Obstacle
{
    None,

    /// <summary>The last node starts seconds after the others.</summary>
    Late,

    /// <summary>Messages from the last node are delayed by one second.</summary>
    Slow,

    /// <summary>The nodes start on two sides of a partition.</summary>
    Split,
}

/// <summary>The fault that hits the leader of the first map while the group is idle.</summary>
internal enum Trouble
{
    Crash,
    Isolation,

    /// <summary>The leader still receives messages, but its outgoing messages are lost.</summary>
    Mute,
    Restart,
}

/// <summary>The parameters of one run, drawn from its seed.</summary>
internal sealed class CalmPlan
{
    public CalmPlan(SimulationRandom random)
    {
        Nodes = 1 + random.NextBelow(5);
        Maps = 1 + random.NextBelow(3);
        Voters = random.NextBelow(2) == 0 ? 0 : Nodes < 3 ? Nodes : 3;
        Contacts = (Contacts)random.NextBelow(3);
        Obstacle = Nodes == 1 || random.NextBelow(2) == 0 ? Obstacle.None : (Obstacle)(1 + random.NextBelow(3));
        ObstacleDuration = TimeSpan.FromMilliseconds(1000 + random.NextBelow(7000));
        SecondSideStart = 1 + random.NextBelow(Math.Max(1, Nodes - 1));
        MaxLatency = TimeSpan.FromMilliseconds(1 + random.NextBelow(random.NextBelow(2) == 0 ? 3 : 40));
        var spread = 1 + (random.NextBelow(2) * 300);
        Starts = [.. Enumerable.Range(0, Nodes).Select(i => TimeSpan.FromMilliseconds(i == 0 ? 0 : random.NextBelow(spread))
            + (Obstacle == Obstacle.Late && i == Nodes - 1 ? ObstacleDuration : TimeSpan.Zero))];
        Trouble = (Trouble)random.NextBelow(4);
    }

    public int Nodes { get; }

    public int Maps { get; }

    /// <summary>The n of Majority(n); 0 = Available.</summary>
    public int Voters { get; }

    public Contacts Contacts { get; }

    public Obstacle Obstacle { get; }

    public TimeSpan ObstacleDuration { get; }

    /// <summary>The index of the first node on the second side of the partition.</summary>
    public int SecondSideStart { get; }

    public TimeSpan MaxLatency { get; }

    public IReadOnlyList<TimeSpan> Starts { get; }

    public Trouble Trouble { get; }

    /// <summary>The index of the seed node that is not a member. Nodes with higher indexes join later.</summary>
    public int Bootstrap => Nodes;

    public IEnumerable<int> ContactsOf(int node) => Contacts switch
    {
        _ when node == Bootstrap => [],
        Contacts.All => Enumerable.Range(0, Nodes).Where(other => other != node),
        Contacts.Seed => node == 0 ? [] : [0],
        _ => [Bootstrap],
    };

    public override string ToString() =>
        $"{Nodes} nodes, {Maps} maps, {Voters} voters, contacts {Contacts}, obstacle {Obstacle} for {ObstacleDuration} from n{SecondSideStart}, "
        + $"latency {MaxLatency.TotalMilliseconds} ms, starts {string.Join(' ', Starts.Select(static s => s.TotalMilliseconds))}, {Trouble}";
}
