using System.Globalization;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft;

/// <summary>
/// The simulation <c>raft</c>: consensus cores under arbitrary event orders. The name may include settings, as in
/// <c>raft/5/majority:5/all</c>.
/// </summary>
internal sealed class RaftWorldKind(int? nodes, int? voters, RaftFaults faults, bool hasFeed = false) : IWorld
{
    private const string Prefix = "raft";
    private const string Available = "available";
    private const string Majority = "majority:";
    private const int RecentChanges = 30;
    private const int RecentLines = 40;

    /// <summary>Any number of nodes, either safety mode, and any faults.</summary>
    public static RaftWorldKind Any { get; } = new(null, null, RaftFaults.All);

    /// <summary>Majority groups whose leaders feed the members without a vote.</summary>
    public static RaftWorldKind Feed { get; } = new(null, null, RaftFaults.All, hasFeed: true);

    public string Name => hasFeed ? $"{Prefix}/feed" : nodes is { } count ? string.Create(CultureInfo.InvariantCulture,
        $"{Prefix}/{count}/{(voters > 0 ? Majority + voters : Available)}/{faults.ToString().ToLowerInvariant()}") : Prefix;

    public int Plan => RaftPlan.Version;

    public string Summary => hasFeed
        ? "consensus cores, whose members without a vote receive only committed entries"
        : "consensus cores, 2-5 of them or raft/N/available|majority:n/none|churn|restarts|all";

    public int SeedsAmongAll(int seeds) => hasFeed ? (seeds + 2) / 3 : seeds;

    /// <summary>Returns the simulation with this name, or null if the name does not match.</summary>
    public static RaftWorldKind? Find(string name)
    {
        var parts = name.Split('/');
        return parts switch
        {
            [Prefix] => Any,
            [Prefix, var count, var safety, var faultSet] => Find(count, safety, faultSet),
            _ => null,
        };
    }

    /// <summary>Returns the simulation with these settings, or null if a setting is invalid.</summary>
    public static RaftWorldKind? Find(string nodes, string safety, string faults)
    {
        if (!int.TryParse(nodes, NumberStyles.None, CultureInfo.InvariantCulture, out var count) || count is < 1 or > 15)
            return null;
        var voters = 0;
        if (safety.StartsWith(Majority, StringComparison.Ordinal))
        {
            if (!int.TryParse(safety.AsSpan(Majority.Length), NumberStyles.None, CultureInfo.InvariantCulture, out voters)
                || voters < 1 || voters > count)
                return null;
        }
        else if (safety != Available)
        {
            return null;
        }

        return Enum.TryParse(faults, ignoreCase: true, out RaftFaults faultSet) && Enum.IsDefined(faultSet)
            ? new RaftWorldKind(count, voters, faultSet) : null;
    }

    public RunResult Run(ulong seed, RunOptions options)
    {
        var world = new RaftWorld(seed, nodes, voters, faults, hasFeed, options);
        Violation? violation = null;
        try
        {
            world.Run();
        }
        catch (InvariantViolationException e)
        {
            violation = new Violation(e.Invariant, e.Detail, world.Recent(RecentChanges, RecentLines));
        }
        catch (ClusterException e)
        {
            violation = new Violation("CLUSTER", e.Message, world.Recent(RecentChanges, RecentLines));
        }
        catch (Exception e) when (e is not OutOfMemoryException)
        {
            violation = new Violation("no-failure", e.ToString(), world.Recent(RecentChanges, RecentLines));
        }

        return new RunResult(seed, world.Oracle.Step, world.VirtualTime, world.Hash, world.Faults, violation) { Notes = [world.Note] };
    }
}
