using Microsoft.Extensions.Logging;
using Mosaik.Groups.Protocol.Sync;
using Mosaik.Primitives;

namespace Mosaik.Groups.Driver;

/// <summary>Saves and loads a user's machine. What goes wrong while it is saved is told, and harms nobody else.</summary>
internal sealed class MachineStore(Func<ISnapshotable> machine, ILogger logger, GroupId group) : IStateStore
{
    /// <inheritdoc/>
    public ISavedState Save() => new Saved(machine(), logger, group);

    /// <inheritdoc/>
    public void Load(IReadOnlyList<ReadOnlyMemory<byte>> pieces) => machine().Load(pieces);

    private sealed class Saved : ISavedState
    {
        private readonly ILogger _logger;
        private readonly GroupId _group;
        private readonly IEnumerator<ReadOnlyMemory<byte>>? _pieces;

        public Saved(ISnapshotable machine, ILogger logger, GroupId group)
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

        public SavedPiece TakeNext(out ReadOnlyMemory<byte> piece)
        {
            piece = default;
            try
            {
                if (_pieces is null)
                    return SavedPiece.Failed;
                if (!_pieces.MoveNext())
                    return SavedPiece.End;
                piece = _pieces.Current;
                return piece.Length <= ISnapshotable.MaxPieceBytes
                    ? SavedPiece.Piece
                    : throw new InvalidOperationException(
                        $"A snapshot chunk is {piece.Length} bytes, but the limit is {ISnapshotable.MaxPieceBytes}. "
                            + "Save the state in smaller chunks.");
            }
            catch (Exception error) when (error is not OutOfMemoryException)
            {
                GroupsLog.SaveFailed(_logger, error, _group);
                return SavedPiece.Failed;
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
