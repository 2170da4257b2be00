using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups.Watching;

/// <summary>A state machine that replies with the number of commands that it has applied.</summary>
internal sealed class Ledger(bool usesSnapshots) : IStateMachine<string, Unit, int, int>, ISnapshotable
{
    public const string Poison = "poison";

    private int _count;

    public UniqueId Signature { get; } = UniqueId.From("ledger v1");

    public IStateSync StateSync { get; } = usesSnapshots ? new SnapshotSync(typeof(Ledger)) { RetainedCommands = 20 } : new LogReplaySync(typeof(Ledger));

    public int Apply(string command, in ApplyContext context) => command == Poison ? throw new InvalidDataException(Poison) : ++_count;

    public int Query(Unit query) => _count;

    public IEnumerable<ReadOnlyMemory<byte>> Save() => [BitConverter.GetBytes(_count)];

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => _count = BitConverter.ToInt32(pieces[0].Span);
}
