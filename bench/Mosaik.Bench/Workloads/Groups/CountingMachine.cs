using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Bench.Workloads.Groups;

/// <summary>A state machine that only counts commands. It supports snapshots, as the documentation recommends, so its log is bounded.</summary>
[WireName("mosaik_bench::Counting")]
internal sealed class CountingMachine : IStateMachine<byte[], Unit, long>, ISnapshotable<long>
{
    public long State { get; set; }

    public UniqueId Signature => UniqueId.From("bench counting 1");

    public void Apply(byte[] command, in ApplyContext context) => State++;

    public long Query(Unit query) => State;
}
