using System.Runtime.InteropServices;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.EndToEnd.Service;

/// <summary>Keeps every number that it is given, so that a lost or repeated command is visible. New members get a snapshot.</summary>
[WireName("mosaik_end_to_end::Ledger")]
internal sealed class Ledger : IStateMachine<int, Unit, string>, ISnapshotable
{
    private readonly List<int> _numbers = [];

    public UniqueId Signature { get; } = UniqueId.From("end to end ledger");

    public IStateSync StateSync { get; } = new SnapshotSync(typeof(Ledger)) { RetainedCommands = 20 };

    public void Apply(int command, in ApplyContext context) => _numbers.Add(command);

    public string Query(Unit query) => string.Join(' ', _numbers);

    public IEnumerable<ReadOnlyMemory<byte>> Save() => [MemoryMarshal.AsBytes(CollectionsMarshal.AsSpan(_numbers)).ToArray()];

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
    {
        _numbers.Clear();
        foreach (var piece in pieces)
            _numbers.AddRange(MemoryMarshal.Cast<byte, int>(piece.ToArray()));
    }
}
