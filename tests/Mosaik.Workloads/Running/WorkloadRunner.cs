using Mosaik.Testing;
using Mosaik.Workloads.Comparing;
using Mosaik.Workloads.Generation;

namespace Mosaik.Workloads.Running;

/// <summary>Runs a workload in virtual time, on the library with which this program was built.</summary>
internal static class WorkloadRunner
{
    public static RunOutcome Run(Workload workload, int networkSeed)
    {
        try
        {
            using var world = new SimulatedWorld(((ulong)workload.Seed << 32) + (ulong)networkSeed);
            var outcome = new RunOutcome([], "The run did not complete.");
            var cluster = new Cluster(world, workload.Surroundings);
            world.Run(async () =>
            {
                await cluster.StartAsync();
                outcome = workload.Surroundings.Fault is { } fault ? await RecoverAsync(workload, fault, cluster) : await RunAsync(workload, cluster);
                cluster.CrashAll();
            });
            return outcome;
        }
        catch (Exception error)
        {
            return new([], $"{error}");
        }
    }

    // The traffic runs alone, because chance would decide the faulty node's role in the groups of the other traffic.
    private static async Task<RunOutcome> RecoverAsync(Workload workload, Fault fault, Cluster cluster)
    {
        var traffic = workload.Traffic[fault.Position];
        var application = await traffic.StartAsync(cluster);
        await cluster.DelayAsync(2000);
        var recoveryMs = await new FaultDriver(cluster, fault, traffic.Load, application).MeasureRecoveryAsync();
        return new([], cluster.Error, recoveryMs);
    }

    private static async Task<RunOutcome> RunAsync(Workload workload, Cluster cluster)
    {
        var drivers = new List<LoadDriver>();
        foreach (var traffic in workload.Traffic)
            drivers.Add(new(cluster, traffic.Load, await traffic.StartAsync(cluster)));
        await cluster.DelayAsync(2000);
        drivers.ForEach(static driver => driver.Start());
        while (cluster.Error is null && !drivers.TrueForAll(static driver => driver.IsFinished))
            await cluster.DelayAsync(100);

        var outcomes = new List<TrafficOutcome>();
        foreach (var (driver, kind) in drivers.Zip(workload.Kinds))
        {
            // A failed call may or may not have taken effect, and traffic of the same kind can share its state.
            outcomes.Add(await driver.GetOutcomeAsync(drivers.Where((_, i) => workload.Kinds[i] == kind).All(static other => other.HasSucceeded)));
        }

        return new(outcomes, cluster.Error);
    }
}
