using System.Buffers;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Collections.Protocol.Sync;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// Saves and restores a collection's on-disk snapshot (docs/protocol/storage.md#snapshots). The first chunk holds the
/// <see cref="CausalHistory"/>. The other chunks hold the items in tree order, encoded as in snapshot transfers.
/// </summary>
internal sealed class ItemSnapshotStore(Replica replica) : ISnapshotStore
{
    /// <summary>
    /// True while changes are being merged after a partition. The replaced log must stay on disk, so that a member that restarts during the
    /// merge can still merge the remaining changes.
    /// </summary>
    public bool NeedsOldLog => replica.History?.ActiveMerge is not null;

    /// <inheritdoc/>
    public ISnapshotReader Save() => new ItemSnapshotReader(replica.History?.CausalHistory.Encode() ?? default, replica.Core.FreezeItems());

    /// <inheritdoc/>
    public void Restore(IEnumerable<ReadOnlyMemory<byte>> pieces, LogCursor cursor)
    {
        var items = new OrderedItems(replica.Core, packs: false); // the log replay that follows would unpack most leaves
        foreach (var piece in pieces.Skip(1))
        {
            var reader = new CommandReader(piece.Span, validateOnly: false);
            while (reader.Position < piece.Length)
            {
                if (!items.TryRead(ref reader))
                    throw new InvalidDataException($"Item {items.Count} on the disk is not an item of this collection. Has the type of its keys changed?");
            }
        }

        var tree = items.Build() ?? default;
        replica.Install(tree, cursor, new Installation(tree, []) { CausalHistory = CausalHistory.Read(pieces.First().Span) });
        replica.History?.Checkpoints.OnRestored(replica.Core.Freeze(cursor.Index.Value));
    }

    private sealed class ItemSnapshotReader(ReadOnlyMemory<byte> history, Tree<StoredItem> items) : ISnapshotReader
    {
        private const int ChunkBytes = 64 * 1024;

        private readonly ArrayBufferWriter<byte> _chunk = new();
        private readonly ItemRange _range = new();
        private int _next = -1;

        public SnapshotPiece TakeNext(out ReadOnlyMemory<byte> piece)
        {
            piece = history;
            if (_next < 0)
            {
                _next = 0;
                return SnapshotPiece.Piece;
            }

            _chunk.ResetWrittenCount();
            _range.Fill(items, _next, items.Count - _next, ChunkBytes);
            foreach (var part in _range.Parts)
                _chunk.Write(part.Bytes);
            _next += _range.Count;
            piece = _chunk.WrittenMemory;
            return piece.IsEmpty ? SnapshotPiece.End : SnapshotPiece.Piece;
        }

        public void Dispose()
        {
            // The tree is immutable and holds no resources.
        }
    }
}
