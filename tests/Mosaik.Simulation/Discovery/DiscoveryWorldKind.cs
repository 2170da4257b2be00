using System.Globalization;

namespace Mosaik.Simulation.Discovery;

/// <summary>
/// The <c>discovery</c> simulation: catalogs, announcements and gossip of complete nodes under random faults (swarm testing). A number, as
/// in <c>discovery/1000</c>, tests the startup of that many nodes. In <c>discovery/plain</c>, half of the nodes emulate Rust nodes.
/// </summary>
internal sealed class DiscoveryWorldKind(int? nodes, bool isMixed = false) : IWorld
{
    private const string Prefix = "discovery";
    private const string Mixed = Prefix + "/plain";
    private const int FewestNodes = 3;
    private const int MostNodes = 10_000;

    public string Name => isMixed ? Mixed : nodes is { } count ? string.Create(CultureInfo.InvariantCulture, $"{Prefix}/{count}") : Prefix;

    public int Plan => DiscoveryPlan.Version;

    public string Summary =>
        "whole nodes on the in-memory transport, 3-16 or discovery/N; D1, DI-1 to DI-6, GO-1 to GO-4, RE-1, RE-3";

    /// <summary>Runs a third of the seeds, because each simulates several minutes and needs almost a second of CPU time.</summary>
    public int SeedsAmongAll(int seeds) => (seeds + 2) / 3;

    /// <summary>Returns the discovery simulation with this name, or null.</summary>
    public static DiscoveryWorldKind? Find(string name)
    {
        return name.StartsWith(Prefix + "/", StringComparison.Ordinal)
            && int.TryParse(name.AsSpan(Prefix.Length + 1), NumberStyles.None, CultureInfo.InvariantCulture, out var nodes)
            && nodes is >= FewestNodes and <= MostNodes
            ? new DiscoveryWorldKind(nodes)
            : null;
    }

    public RunResult Run(ulong seed, RunOptions options)
    {
        using var world = new DiscoveryWorld(seed, nodes, isMixed, options);
        Violation? violation = null;
        try
        {
            world.Run();
        }
        catch (InvariantViolationException e)
        {
            violation = new Violation(e.Invariant, e.Detail, world.Log.Trace.Recent(12));
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            violation = new Violation("EXCEPTION", e.ToString(), world.Log.Trace.Recent(12));
        }
        return new RunResult(seed, world.Scheduler.Steps, world.Scheduler.Now, world.Log.Trace.Hash, world.Log.Faults, violation)
        {
            Notes = world.Notes,
        };
    }
}
