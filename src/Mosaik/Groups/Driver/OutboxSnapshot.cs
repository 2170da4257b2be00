using Mosaik.Groups.Driver.Ports;

namespace Mosaik.Groups.Driver;

/// <summary>Wraps a state machine so that its snapshots start with its waiting jobs.</summary>
internal sealed class OutboxSnapshot(IGroupOutbox outbox, ISnapshotable machine) : ISnapshotable
{
    public IEnumerable<ReadOnlyMemory<byte>> Save() => outbox.Save().Concat(machine.Save());

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => Consume(new(pieces));

    public void Consume(Queue<ReadOnlyMemory<byte>> pieces)
    {
        outbox.Load(pieces);
        machine.Consume(pieces);
    }
}
