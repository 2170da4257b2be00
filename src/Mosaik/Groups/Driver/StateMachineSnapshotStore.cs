using Microsoft.Extensions.Logging;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>Saves and loads snapshots of the user's state machine. An exception while saving is logged, and fails only that snapshot.</summary>
internal sealed class StateMachineSnapshotStore(Func<ISnapshotable> machine, ILogger logger, GroupId group) : IStateStore
{
    public ISnapshotReader Save() => new SnapshotReader(machine(), logger, group);

    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> chunks) => machine().Load(chunks);

    /// <summary>Like <see cref="Load"/>, but lets the state machine free each chunk as soon as it has read it.</summary>
    public void Consume(Queue<ReadOnlyMemory<byte>> chunks) => machine().Consume(chunks);

    private sealed class SnapshotReader : ISnapshotReader
    {
        private readonly ILogger _logger;
        private readonly GroupId _group;
        private readonly IEnumerator<ReadOnlyMemory<byte>>? _chunks;

        public SnapshotReader(ISnapshotable machine, ILogger logger, GroupId group)
        {
            (_logger, _group) = (logger, group);
            try
            {
                _chunks = machine.Save().GetEnumerator();
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                GroupsLog.SnapshotSaveFailed(logger, error, group);
            }
        }

        public SnapshotReadResult ReadNext(out ReadOnlyMemory<byte> chunk)
        {
            chunk = default;
            try
            {
                if (_chunks is null)
                    return SnapshotReadResult.Failed;
                if (!_chunks.MoveNext())
                    return SnapshotReadResult.End;
                chunk = _chunks.Current;
                return chunk.Length <= ISnapshotable.MaxPieceBytes
                    ? SnapshotReadResult.Chunk
                    : throw new InvalidOperationException(
                        $"A snapshot chunk is {chunk.Length} bytes, but the limit is {ISnapshotable.MaxPieceBytes}. "
                            + "Save the state in smaller chunks.");
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                GroupsLog.SnapshotSaveFailed(_logger, error, _group);
                return SnapshotReadResult.Failed;
            }
        }

        public void Dispose()
        {
            try
            {
                _chunks?.Dispose();
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                GroupsLog.SnapshotSaveFailed(_logger, error, _group);
            }
        }
    }
}
