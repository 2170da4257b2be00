using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Bench.Workloads.Groups;

/// <summary>A state machine that only counts commands. It supports snapshots, as the documentation recommends, so its log is bounded.</summary>
[WireName("mosaik_bench::Counting")]
internal sealed class CountingMachine : IStateMachine<byte[], Unit, long>, ISnapshotable
{
    private long _count;

    public UniqueId Signature => UniqueId.From("bench counting 1");

    public IStateSync StateSync => new SnapshotSync(GetType());

    public void Apply(byte[] command, in ApplyContext context) => _count++;

    public long Query(Unit query) => _count;

    public IEnumerable<ReadOnlyMemory<byte>> Save() => [BitConverter.GetBytes(_count)];

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => _count = BitConverter.ToInt64(pieces[0].Span);
}
