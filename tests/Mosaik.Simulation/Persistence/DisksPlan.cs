using Mosaik.Quic;
using Mosaik.Simulation.Deployments;
using Mosaik.Storage.Protocol;

namespace Mosaik.Simulation.Persistence;

/// <summary>The parameters of one run, drawn from its seed.</summary>
/// <param name="Nodes">The number of nodes. All can be voters.</param>
/// <param name="Voters">The n of Majority(n); 0 = Available.</param>
/// <param name="Members">The configured number of members, or 0 if it is not set.</param>
/// <param name="Tail">The number of log entries retained before a snapshot, or null if the state machine takes no snapshots.</param>
/// <param name="SlowestFlush">The usual maximum duration of a disk job, in milliseconds.</param>
/// <param name="SaveAfterBlocks">The number of journal blocks after which a snapshot is taken.</param>
/// <param name="Faults">The number of faults.</param>
internal sealed record DisksPlan(int Nodes, int Voters, int Members, int? Tail, int SlowestFlush, int SaveAfterBlocks, int Faults)
{
    public bool IsMajority => Voters > 0;

    internal JournalLimits Limits => new()
    {
        // Nearly all batches are one block, so half of the plans reserve their segments, and the others fill them with zeros.
        Segments = new(5 * JournalBlock.Size, 12 * JournalBlock.Size) { LargeBatchBytes = Faults % 2 == 0 ? JournalBlock.Size / 2 : int.MaxValue },
        SnapshotAfterBytes = SaveAfterBlocks * JournalBlock.Size,
        MaxBacklogBytes = 200,
        SnapshotRetryDelay = TimeSpan.FromSeconds(1),
    };

    /// <summary>Seven hosts for a group that is bootstrapped with one, three or five voters.</summary>
    public static DisksPlan DrawForVoterChanges(RandomSource random) =>
        Draw(random) with { Nodes = 7, Voters = random.Pick(1, 3, 3, 3, 5), Members = 0 };

    public static DisksPlan Draw(RandomSource random)
    {
        int Any(params ReadOnlySpan<int> values) => values[random.NextBelow(values.Length)];
        var voters = Any(0, 0, 1, 2, 3, 3, 3, 3, 3, 5);
        var members = voters == 3 && random.NextBelow(6) == 0 ? 7 : 0;
        var nodes = voters == 0 ? 1 + random.NextBelow(4)
            : members > 0 ? 4 + random.NextBelow(4)
            : voters + (random.NextBelow(2) == 0 ? 0 : random.NextBelow(Math.Min(voters, 3)));
        return new DisksPlan(
            nodes, voters, members, random.NextBelow(3) == 0 ? null : Any(1, 3, 20), Any(2, 20, 150, 400), Any(6, 20, 60), 2 + random.NextBelow(7));
    }
}
