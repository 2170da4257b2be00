using Mosaik.Groups;
using Mosaik.Simulation.Raft.Cluster;

namespace Mosaik.Simulation.Raft;

/// <summary>
/// The world <c>raft/rival-bootstraps</c>: a scripted run that random schedules do not reach. An observer alternates between two Rust
/// leaders of term 1, while its bonds stay open. Their entries have equal indexes and terms, but different commands.
/// </summary>
internal sealed class RivalBootstrapsWorldKind : IWorld
{
    public string Name => "raft/rival-bootstraps";

    public int Plan => 1;

    public string Summary => "an observer alternates between two leaders of term 1";

    public int SeedsAmongAll(int seeds) => 1;

    public RunResult Run(ulong seed, RunOptions options) =>
        new(seed, 1, TimeSpan.Zero, 0, new FaultCounters(), FindMismatch() is { } mismatch ? new Violation("log-matching", mismatch, []) : null);

    private static string? FindMismatch()
    {
        var cluster = new RaftCluster();
        var observer = cluster.Start("O");
        observer.Machine.Preference = LeadershipPreference.Observer;
        foreach (var leader in (string[])["A", "B"])
        {
            cluster.Start(leader, isPlain: true);
            cluster.TimeOut(leader);
            cluster.Execute(leader, $"from {leader}");
        }

        foreach (var leader in (string[])["A", "B", "A"])
        {
            if (cluster.AreBonded(cluster[leader], observer))
                cluster.Uncut(leader, "O");
            else
                cluster.Bond(leader, "O");
            cluster.Heartbeat(leader);
            cluster.Settle();
            if (observer.Core.Term != Term.One || !observer.LoggedCommands.SequenceEqual(cluster[leader].LoggedCommands))
                return $"the observer does not have the log of {leader}:\n{cluster}";
            cluster.Cut(leader, "O");
            cluster.TimeOut("O");
        }

        return null;
    }
}
