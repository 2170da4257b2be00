using System.Buffers.Binary;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.Bench.Workloads.Groups;

/// <summary>
/// A state machine with a large table of numbers. A command adds to one number. Blocks shared with a snapshot are copied on write.
/// </summary>
[WireName("mosaik_bench::Block")]
internal sealed class BlockMachine : IStateMachine<ulong, Unit, long>, ISnapshotable
{
    private const int BlockBytes = 1 << 20;

    private readonly byte[][] _blocks;
    private readonly bool[] _isShared;

    public BlockMachine(int megabytes)
    {
        _blocks = [.. Enumerable.Repeat(new byte[BlockBytes], megabytes)];
        _isShared = [.. Enumerable.Repeat(true, megabytes)];
    }

    public UniqueId Signature => UniqueId.From("bench blocks 1").Derive(_blocks.Length.ToString(System.Globalization.CultureInfo.InvariantCulture));

    public IStateSync StateSync { get; } = new SnapshotSync(typeof(BlockMachine));

    public void Apply(ulong command, in ApplyContext context)
    {
        var block = (int)(command % (ulong)_blocks.Length);
        if (_isShared[block])
            (_blocks[block], _isShared[block]) = ([.. _blocks[block]], false);
        var number = _blocks[block].AsSpan((int)(command / (ulong)_blocks.Length % (BlockBytes / sizeof(ulong))) * sizeof(ulong));
        BinaryPrimitives.WriteUInt64LittleEndian(number, BinaryPrimitives.ReadUInt64LittleEndian(number) + command);
    }

    public long Query(Unit query) => _blocks.Length;

    public bool HasImmutablePieces => true;

    public IEnumerable<ReadOnlyMemory<byte>> Save()
    {
        _isShared.AsSpan().Fill(true);
        return Array.ConvertAll(_blocks, static b => (ReadOnlyMemory<byte>)b);
    }

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => Consume(new(pieces));

    public void Consume(Queue<ReadOnlyMemory<byte>> pieces)
    {
        _isShared.AsSpan().Clear();
        for (var i = 0; i < _blocks.Length; i++)
            _blocks[i] = pieces.Dequeue().ToArray();
    }
}
