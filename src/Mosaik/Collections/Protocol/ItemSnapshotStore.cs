using System.Buffers;
using System.IO.Hashing;
using Mosaik.Collections.Persistent;
using Mosaik.Collections.Protocol.Merging;
using Mosaik.Collections.Protocol.Sync;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Collections.Protocol;

/// <summary>
/// Saves and restores a collection's on-disk snapshot (docs/protocol/storage.md#snapshots). The first chunk holds the
/// <see cref="CausalHistory"/>: a record of which writes the items reflect, which a merge after a network partition needs. The other chunks
/// hold the items in the order of the collection's tree, encoded as in snapshot transfers.
/// </summary>
internal sealed class ItemSnapshotStore(Replica replica) : ISnapshotStore
{
    /// <summary>
    /// When a partition heals, the winning side's log replaces the other side's log, whose writes are then merged into it. The old log must
    /// stay on disk until that merge is done, so that a member that restarts can still merge the remaining writes.
    /// </summary>
    public bool NeedsOldLog => replica.MergeHistory?.ActiveMerge is not null;

    /// <summary>Returns the work of hashing the items. The causal history is omitted, because it differs between members.</summary>
    public static IEnumerable<int> Hash(XxHash3 hash, Tree<StoredItem> items)
    {
        using var reader = new ItemSnapshotReader(history: default, items);
        while (reader.ReadNext(out var chunk) == SnapshotReadResult.Chunk)
        {
            hash.Append(chunk.Span);
            yield return chunk.Length;
        }
    }

    public ISnapshotReader Save() => new ItemSnapshotReader(replica.MergeHistory?.CausalHistory.Encode() ?? default, replica.Core.FreezeItems());

    public void Restore(IEnumerable<ReadOnlyMemory<byte>> chunks, LogCursor cursor)
    {
        // Do not pack the tree's leaves into their compact form, because the log replay that follows would unpack most of them.
        var items = new OrderedSnapshotBuilder(replica.Core, shouldPack: false);
        foreach (var chunk in chunks.Skip(1))
        {
            var reader = new CommandReader(chunk.Span, validateOnly: false);
            while (reader.Position < chunk.Length)
            {
                if (!items.TryRead(ref reader))
                    throw new InvalidDataException($"Item {items.Count} on the disk is not an item of this collection. Has the type of its keys changed?");
            }
        }

        var tree = items.Build() ?? default;
        var installation = new PendingSnapshotInstall(tree, stepCosts: []) // no steps, because there is no local state to compare with
        {
            CausalHistory = CausalHistory.Read(chunks.First().Span),
        };
        replica.Install(tree, cursor, installation);

        // A later merge can replay the log from this state.
        replica.MergeHistory?.Checkpoints.OnRestored(replica.Core.Freeze(cursor.Index.Value));

        // The first read of the size visits every item. That is cheapest now, while the items are in the same order in memory as in the tree.
        _ = replica.Core.HeapBytes;
    }

    private sealed class ItemSnapshotReader(ReadOnlyMemory<byte> history, Tree<StoredItem> items) : ISnapshotReader
    {
        private const int ChunkBytes = 64 * 1024;

        private readonly ArrayBufferWriter<byte> _chunk = new();
        private readonly ItemRange _range = new();
        private int _nextIndex = -1; // -1 until the history chunk has been read

        public SnapshotReadResult ReadNext(out ReadOnlyMemory<byte> chunk)
        {
            chunk = history;
            if (_nextIndex < 0)
            {
                _nextIndex = 0;
                return SnapshotReadResult.Chunk;
            }

            _chunk.ResetWrittenCount();
            _range.Fill(items, _nextIndex, items.Count - _nextIndex, ChunkBytes);
            foreach (var segment in _range.Segments)
                _chunk.Write(segment.Bytes);
            _nextIndex += _range.Count;
            chunk = _chunk.WrittenMemory;
            return chunk.IsEmpty ? SnapshotReadResult.End : SnapshotReadResult.Chunk;
        }

        public void Dispose()
        {
            // The tree is immutable and holds no resources.
        }
    }
}
