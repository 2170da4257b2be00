using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Costs;

/// <summary>A custom state machine that costs nothing itself.</summary>
[WireName("sum")]
internal sealed class SumMachine : IStateMachine<long, Unit, long>, ISnapshotChecksum
{
    private long _sum;

    public UniqueId Signature { get; } = UniqueId.From("sum");

    public IStateSync StateSync { get; } = new SnapshotSync(typeof(SumMachine));

    public static Group<long, Unit, long> Join(Network node) => node.Groups.Join(GroupKey.FromSecret(UniqueId.From("sum")), new SumMachine());

    public void Apply(long command, in ApplyContext context) => _sum += command;

    public long Query(Unit query) => _sum;

    public IEnumerable<ReadOnlyMemory<byte>> Save() => [BitConverter.GetBytes(_sum)];

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => _sum = BitConverter.ToInt64(pieces[0].Span);
}
