using Mosaik.Collections.Protocol;
using Mosaik.Postcard;
using Mosaik.Primitives;
using Mosaik.Tables.Protocol.Databases;

namespace Mosaik.Tables.Protocol;

// Saves the sorted entries of the complete indexes, so that a restart need not extract and sort them (docs/protocol/storage.md#index-keys). They are
// local to a replica, and no part of its snapshot. Each chunk starts with the version, the database's revision and the index's id.
internal sealed partial class TableCore
{
    private const ulong IndexKeysVersion = 1;

    public bool HasIndexKeys => Array.Exists(_indexes, static index => index.Cursor is null && index.EntryCount > 0);

    /// <summary>Returns the index keys of the current state. Later commands do not affect them.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> SaveIndexKeys()
    {
        var revision = Revision;
        return Array.ConvertAll(_indexes, static index => index.Freeze()).SelectMany(index =>
            SplitIntoChunks(index.Entries, static entry => entry.KeyBytes.Length + Proposal.OverheadBytes).Select(entries => Encode(index.Definition.Id, entries)));

        ReadOnlyMemory<byte> Encode(ulong indexId, List<StoredItem> entries)
        {
            var writer = new PostcardWriter([]);
            foreach (var number in (ReadOnlySpan<ulong>)[IndexKeysVersion, revision, indexId])
                writer.WriteUInt64(number);
            foreach (var entry in entries)
                ((IndexEntry)entry).Write(ref writer);
            return writer.ToArrayAndDispose();
        }
    }

    /// <summary>Loads the indexes that have valid keys for this revision. The rows must follow, and the other indexes stay empty.</summary>
    private void LoadIndexKeys(IEnumerable<ReadOnlyMemory<byte>> chunks, LoadPipeline pipeline)
    {
        var queues = _indexes.Where(static index => index.Cursor is null).ToDictionary(static index => index.Definition.Id, static _ => new Queue<ReadOnlyMemory<byte>>());
        foreach (var chunk in chunks)
        {
            var reader = new PostcardReader(chunk.Span);
            if (reader.ReadUInt64() == IndexKeysVersion && reader.ReadUInt64() == Revision && queues.TryGetValue(reader.ReadUInt64(), out var queue))
                queue.Enqueue(chunk[reader.Position..]);
        }

        foreach (var index in _indexes)
        {
            if (queues.TryGetValue(index.Definition.Id, out var queue) && queue.Count > 0)
                pipeline.Add(() => index.TryLoad(queue), static _ => { }, isWorthHelper: queue.Count > 1);
        }

        pipeline.Drain();
    }
}
