using System.Runtime.CompilerServices;
using System.Runtime.InteropServices;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Tests.Groups.Sync;

public sealed class SnapshotConsumptionTests : IDisposable
{
    private const int Chunks = 8;

    private readonly GroupWorld _world = new();

    public void Dispose() => _world.Dispose();

    [Theory, InlineData(false), InlineData(true)]
    public void A_dequeued_chunk_is_released_before_the_snapshot_is_loaded(bool hasGroupState) => _world.Run(async () =>
    {
        var options = new GroupOptions { RepeatableCalls = hasGroupState, AgreesOnTime = hasGroupState };
        var nodes = await _world.StartManyAsync(2);
        await using var first = nodes[0].Groups.Join(GroupWorld.Key, new Machine(), options);
        await first.When.Online();
        await first.ExecuteManyAsync([1, 2, 3]);
        await _world.DiscoverAsync(nodes);

        var machine = new Machine();
        await using var second = nodes[1].Groups.Join(GroupWorld.Key, machine, options);
        await second.When.Online();
        Assert.Equal((true, Chunks - 1), (machine.WasFirstChunkReleased, machine.RemainingChunks));
    });

    private sealed class Machine : IStateMachine<int, Unit, int>, ISnapshotable
    {
        public UniqueId Signature => UniqueId.From("consumption");

        public IStateSync StateSync { get; } = new SnapshotSync(typeof(Machine)) { RetainedCommands = 1 };

        public bool WasFirstChunkReleased { get; private set; }

        public int RemainingChunks { get; private set; }

        public void Apply(int command, in ApplyContext context)
        {
        }

        public int Query(Unit query) => 0;

        public IEnumerable<ReadOnlyMemory<byte>> Save() => Enumerable.Repeat<ReadOnlyMemory<byte>>(new byte[256 * 1024], Chunks);

        public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => Assert.Fail("A received snapshot must be passed to Consume.");

        public void Consume(Queue<ReadOnlyMemory<byte>> pieces)
        {
            var buffer = Dequeue(pieces);
            GC.Collect();
            (WasFirstChunkReleased, RemainingChunks) = (!buffer.IsAlive, pieces.Count);
        }

        [MethodImpl(MethodImplOptions.NoInlining)]
        private static WeakReference Dequeue(Queue<ReadOnlyMemory<byte>> pieces)
        {
            Assert.True(MemoryMarshal.TryGetArray(pieces.Dequeue(), out var segment));
            return new WeakReference(segment.Array);
        }
    }
}
