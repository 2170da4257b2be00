using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups.Restarts;

/// <summary>A sum whose signature and catch-up method a test can change.</summary>
[WireName("tally")]
internal sealed class Tally(string signature = "v1", bool usesSnapshots = false) : IStateMachine<long, Unit, long>, ISnapshotable, IResettable
{
    private long _sum;

    public UniqueId Signature => UniqueId.From(signature);

    public IStateSync StateSync => usesSnapshots ? new SnapshotSync(typeof(Tally)) : new LogReplaySync(typeof(Tally));

    public void Apply(long command, in ApplyContext context) => _sum += command;

    public long Query(Unit query) => _sum;

    public IEnumerable<ReadOnlyMemory<byte>> Save() => [BitConverter.GetBytes(_sum)];

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => _sum = BitConverter.ToInt64(pieces[0].Span);

    public void Reset() => _sum = 0;
}
