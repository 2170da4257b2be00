using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>Stores a part of the group's own state as the first chunk of a state machine's snapshots.</summary>
internal sealed class PrefixedSnapshot(ISnapshotable machine, string description, Func<ReadOnlyMemory<byte>> save, Action<ReadOnlySpan<byte>> load) : ISnapshotable
{
    public IEnumerable<ReadOnlyMemory<byte>> Save() => machine.Save().Prepend(save());

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => Consume(new(pieces));

    public void Consume(Queue<ReadOnlyMemory<byte>> pieces)
    {
        if (pieces.Count == 0)
            throw new MosaikDecodeException($"the snapshot lacks {description}", 0);
        load(pieces.Dequeue().Span);
        machine.Consume(pieces);
    }
}
