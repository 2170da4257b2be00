using Mosaik.Simulation.Raft.Cluster;
using Mosaik.Testing;

namespace Mosaik.Tests.Groups.Raft;

/// <summary>
/// A small sample of random schedules; the simulator runs many more. Every step checks Election Safety, that the state equals the committed
/// log, and in Majority that all nodes commit the same entries.
/// </summary>
public sealed class RaftRandomTests
{
    private const int Steps = 600;

    // Set these variables to run more seeds after changing the core.
    private static readonly int Seeds = int.TryParse(Environment.GetEnvironmentVariable("MOSAIK_RAFT_SEEDS"), out var n) ? n : 60;

    private static readonly int FirstSeed =
        int.TryParse(Environment.GetEnvironmentVariable("MOSAIK_RAFT_SEED"), out var n) ? n : 1;

    /// <summary>What may go wrong.</summary>
    public enum Faults
    {
        Delays,
        Churn,
        Restarts,
        SeparateBoot,
        Skips,
    }

    [Theory, Slow]
    [InlineData(Faults.Delays), InlineData(Faults.Churn), InlineData(Faults.Restarts), InlineData(Faults.SeparateBoot)]
    [InlineData(Faults.Skips)]
    public void Available_converges(Faults faults)
    {
        for (var seed = (ulong)FirstSeed; seed < (ulong)(FirstSeed + Seeds); seed++)
            Guard(seed, random => RunAvailable(seed, faults, random));
    }

    [Theory, Slow]
    [InlineData(Faults.Delays, 3), InlineData(Faults.Delays, 5), InlineData(Faults.Churn, 3), InlineData(Faults.Churn, 5)]
    [InlineData(Faults.Skips, 3), InlineData(Faults.Restarts, 3), InlineData(Faults.Restarts, 4), InlineData(Faults.Restarts, 5)]
    public void Majority_loses_nothing(Faults faults, int voters)
    {
        for (var seed = (ulong)FirstSeed; seed < (ulong)(FirstSeed + Seeds); seed++)
            Guard(seed, random => RunMajority(seed, faults, voters, random));
    }

    private static void Guard(ulong seed, Action<SimulationRandom> run)
    {
        try
        {
            run(new SimulationRandom(seed).Stream("schedule"));
        }
        catch (Exception e)
        {
            throw new InvalidOperationException($"Seed {seed}: {e.Message}", e);
        }
    }

    private static RaftCluster Create(ulong seed, Faults faults)
    {
        var cluster = new RaftCluster(seed);
        var slow = new SimulationRandom(seed).Stream("slow");
        if (faults == Faults.Skips)
            cluster.SkipsEntries = (_, _) => slow.NextBelow(5) == 0;
        return cluster;
    }

    private static void RunAvailable(ulong seed, Faults faults, SimulationRandom random)
    {
        var cluster = Create(seed, faults);
        var count = seed % 2 == 1 ? 3 : 5;
        for (var i = 0; i < count; i++)
            cluster.Start($"n{i}");
        if (faults == Faults.SeparateBoot)
        {
            for (var i = 0; i < count; i++)
            {
                if (random.NextDouble() >= 0.8)
                    continue;
                cluster.TimeOut($"n{i}");
                var own = random.NextBelow(4);
                for (var k = 0; k < own; k++)
                    cluster.Feed($"n{i}", $"own{i}.{k}");
            }
        }

        cluster.Mesh();
        for (var step = 0; step < Steps; step++)
            Step(cluster, random, faults, step, (c, name) => c.Restart(name, isYoung: random.NextBelow(2) == 0));
        Heal(cluster, random, 60);
    }

    private static void RunMajority(ulong seed, Faults faults, int voters, SimulationRandom random)
    {
        var cluster = Create(seed, faults);
        string[] names = [.. Enumerable.Range(0, voters).Select(i => $"n{i}")];
        foreach (var name in names)
            cluster.Start(name, s => s with { InitialVoterCount = voters });
        cluster.Start("x0", s => s with { InitialVoterCount = voters, IsVoter = false });
        cluster.Mesh();
        AvailableScheduleTests.Elect(cluster, "n0");
        cluster.Settle();
        if (faults == Faults.Restarts)
        {
            cluster.Start("s0", s => s with { InitialVoterCount = voters });
            cluster.Mesh();
        }

        for (var step = 0; step < Steps; step++)
            Step(cluster, random, faults, step, TryRestart);
        Heal(cluster, random, 160);
        Assert.All(cluster.Nodes, n => Assert.Null(n.Termination));
        if (faults == Faults.Restarts)
            Assert.All(cluster.Nodes, n => Assert.Equal(voters, n.Core.Voters.Count));
    }

    // Restarts a node only if a quorum of every node's current voter set retains its state.
    private static void TryRestart(RaftCluster cluster, string name)
    {
        var survivors = cluster.Nodes.Where(n => n.Name != name).Select(n => n.Member).ToHashSet();
        foreach (var node in cluster.Nodes)
        {
            var roster = node.Core.CurrentVoters;
            if (roster.Count > 0 && roster.Count(survivors.Contains) < (roster.Count / 2) + 1)
                return;
        }

        var bonded = cluster.Nodes.Where(o => cluster.AreBonded(cluster[name], o)).Select(o => o.Name).ToArray();
        cluster.Restart(name);
        foreach (var other in bonded)
            cluster.Bond(name, other);
    }

    private static void Step(RaftCluster cluster, SimulationRandom random, Faults faults, int step, Action<RaftCluster, string> restart)
    {
        var u = random.NextDouble();
        string Any(IEnumerable<ClusterNode> nodes)
        {
            ClusterNode[] all = [.. nodes];
            return all.Length == 0 ? "" : all[random.NextBelow(all.Length)].Name;
        }

        if (u < 0.74)
        {
            var loaded = cluster.PendingLinks;
            if (loaded.Count == 0)
                return;
            (var from, var to) = loaded[random.NextBelow(loaded.Count)];
            cluster.Deliver(from, to, 1);
        }
        else if (u < 0.78)
        {
            if (Any(cluster.Nodes.Where(n => !n.IsLeader)) is { Length: > 0 } name)
                cluster.TimeOut(name);
        }
        else if (u < 0.86)
        {
            Call(cluster, random, step, Any(random.NextBelow(3) == 0 ? cluster.Nodes : cluster.Leaders));
        }
        else if (u < 0.92)
        {
            if (Any(cluster.Leaders) is { Length: > 0 } name)
                cluster.Heartbeat(name);
        }
        else if (u < 0.985 && faults is not (Faults.Delays or Faults.Skips))
        {
            var a = Any(cluster.Nodes);
            var b = Any(cluster.Nodes);
            if (a == b)
                return;
            if (u < 0.95)
                cluster.Unbond(a, b);
            else
                cluster.Bond(a, b);
        }
        else if (faults == Faults.Restarts)
        {
            var name = Any(cluster.Nodes);
            var bonded = cluster.Nodes.Where(o => cluster.AreBonded(cluster[name], o)).Select(o => o.Name).ToArray();
            restart(cluster, name);
            foreach (var other in bonded)
                cluster.Bond(name, other);
        }
    }

    private static void Call(RaftCluster cluster, SimulationRandom random, int step, string name)
    {
        if (name.Length == 0)
            return;
        switch (random.NextBelow(4))
        {
            case 0:
                cluster.Feed(name, $"c{step}");
                break;
            case 1:
                cluster.Execute(name, $"c{step}a", $"c{step}b");
                break;
            case 2:
                cluster.Execute(name, $"c{step}");
                break;
            default:
                cluster.Query(name, isStrong: true);
                break;
        }
    }

    private static void Heal(RaftCluster cluster, SimulationRandom random, int rounds)
    {
        cluster.SkipsEntries = null;
        foreach (var name in cluster.Nodes.Select(n => n.Name).ToArray())
            cluster.Isolate(name);
        cluster.Mesh();
        for (var round = 0; ; round++)
        {
            cluster.DeliverAll();
            ClusterNode[] leaders = [.. cluster.Leaders];
            if (round >= 20 && leaders.Length == 1 && cluster.Nodes.All(n => n.Core.IsOnline))
                break;
            Assert.True(round < rounds, $"No single leader:\n{cluster}");
            if (leaders.Length == 0)
            {
                ClusterNode[] all = [.. cluster.Nodes];
                var next = all[random.NextBelow(all.Length)];

                // Advance all clocks, so that no node still considers an old leader alive.
                foreach (var node in all)
                    node.Now += node == next ? TimeSpan.Zero : node.Settings.ElectionTimeout;
                cluster.TimeOut(next.Name);
            }

            foreach (var leader in leaders)
                cluster.Heartbeat(leader.Name);
            foreach (var node in cluster.Nodes.Where(n => leaders.Length > 0 && !n.IsLeader && !n.Core.IsOnline).ToArray())
                cluster.Advance(node.Name, node.Settings.HeartbeatInterval);
        }

        var last = cluster.Leaders.Single();
        var token = cluster.Execute(last.Name, "last");
        cluster.Settle();
        Assert.True(last.Commands[token].IsSuccess);
        AvailableScheduleTests.AssertAll(cluster, [.. last.LoggedCommands]);

        // Forwarded calls whose response was lost with a bond must time out.
        foreach (var node in cluster.Nodes.Where(n => !n.IsLeader).ToArray())
        {
            node.Now += TimeSpan.FromSeconds(2);
            cluster.Step(node, "timer", n => n.Core.Advance(n.Now, n.Effects));
        }

        Assert.Empty(cluster.OpenCalls);
    }
}
