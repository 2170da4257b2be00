using Microsoft.Extensions.Logging;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>Saves and loads snapshots of the user's state machine. An exception while saving is logged, and fails only that snapshot.</summary>
internal sealed class MachineStore(Func<ISnapshotable> machine, ILogger logger, GroupId group) : IStateStore
{
    /// <inheritdoc/>
    public ISnapshotReader Save() => new SnapshotReader(machine(), logger, group);

    /// <inheritdoc/>
    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => machine().Load(pieces);

    public void Consume(Queue<ReadOnlyMemory<byte>> pieces) => machine().Consume(pieces);

    private sealed class SnapshotReader : ISnapshotReader
    {
        private readonly ILogger _logger;
        private readonly GroupId _group;
        private readonly IEnumerator<ReadOnlyMemory<byte>>? _pieces;

        public SnapshotReader(ISnapshotable machine, ILogger logger, GroupId group)
        {
            (_logger, _group) = (logger, group);
            try
            {
                _pieces = machine.Save().GetEnumerator();
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                GroupsLog.SaveFailed(logger, error, group);
            }
        }

        public SnapshotPiece TakeNext(out ReadOnlyMemory<byte> piece)
        {
            piece = default;
            try
            {
                if (_pieces is null)
                    return SnapshotPiece.Failed;
                if (!_pieces.MoveNext())
                    return SnapshotPiece.End;
                piece = _pieces.Current;
                return piece.Length <= ISnapshotable.MaxPieceBytes
                    ? SnapshotPiece.Piece
                    : throw new InvalidOperationException(
                        $"A snapshot chunk is {piece.Length} bytes, but the limit is {ISnapshotable.MaxPieceBytes}. "
                            + "Save the state in smaller chunks.");
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                GroupsLog.SaveFailed(_logger, error, _group);
                return SnapshotPiece.Failed;
            }
        }

        public void Dispose()
        {
            try
            {
                _pieces?.Dispose();
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                GroupsLog.SaveFailed(_logger, error, _group);
            }
        }
    }
}
