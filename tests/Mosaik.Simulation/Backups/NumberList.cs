using System.Runtime.InteropServices;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Backups;

/// <summary>A state machine that records its commands in order, so that a lost, repeated or reordered entry is visible.</summary>
[WireName("number-list")]
internal class NumberList(bool hasSnapshots) : IStateMachine<uint, Unit, int>, ISnapshotable, IResettable, IFeatureLevels<uint>
{
    public List<uint> Numbers { get; } = [];

    public UniqueId Signature { get; } = UniqueId.From("number-list");

    public int MaxFeatureLevel => 2;

    public IStateSync StateSync { get; } = hasSnapshots ? new SnapshotSync(typeof(NumberList)) { RetainedCommands = 8 } : new LogReplaySync(typeof(NumberList));

    public void Apply(uint command, in ApplyContext context) => Numbers.Add(command);

    public int Query(Unit query) => Numbers.Count;

    public IEnumerable<ReadOnlyMemory<byte>> Save() => [.. Numbers.Chunk(8).Select(static chunk => MemoryMarshal.AsBytes<uint>(chunk).ToArray())];

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
    {
        Reset();
        foreach (var piece in pieces)
            Numbers.AddRange(MemoryMarshal.Cast<byte, uint>(piece.Span));
    }

    public void Reset() => Numbers.Clear();

    internal sealed class Compared() : NumberList(hasSnapshots: true), ISnapshotChecksum;
}
