using System.Runtime.InteropServices;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Simulation.Deployments;

/// <summary>The state machine of the service. Clients submit each number once, so a number that is applied twice is a violation.</summary>
[WireName("numbers")]
internal class NumberSet(NodeWorld world, Store store) : IStateMachine<int, int, bool>, ISnapshotable
{
    private readonly HashSet<int> _numbers = [];

    public UniqueId Signature { get; } = UniqueId.From("numbers");

    public IStateSync StateSync { get; } = store.Kind == StoreKind.MachineWithSnapshots
        ? new SnapshotSync(typeof(NumberSet)) { RetainedCommands = 8 }
        : new LogReplaySync(typeof(NumberSet));

    public void Apply(int command, in ApplyContext context)
    {
        if (!_numbers.Add(command))
            world.Fail("a command is applied once", $"{store} applies {command} again");
    }

    public bool Query(int query) => _numbers.Contains(query);

    public IEnumerable<ReadOnlyMemory<byte>> Save() => [MemoryMarshal.AsBytes<int>([.. _numbers.Order()]).ToArray()];

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces)
    {
        _numbers.Clear();
        foreach (var piece in pieces)
            _numbers.UnionWith(MemoryMarshal.Cast<byte, int>(piece.Span).ToArray());
    }

    /// <summary>The variant with snapshots. A disposable state machine is never replaced, so its catch-up causes no warning.</summary>
    internal sealed class Compared(NodeWorld world, Store store) : NumberSet(world, store), ISnapshotChecksum, IDisposable
    {
        public void Dispose()
        {
            // Nothing is held.
        }
    }
}
