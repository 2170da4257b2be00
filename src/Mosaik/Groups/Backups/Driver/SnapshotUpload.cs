using Mosaik.Groups.Backups.Protocol;
using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Groups.Backups.Driver;

/// <summary>Uploads one snapshot while the group keeps running. Only one chunk is in memory at a time.</summary>
/// <param name="group">The group. The upload must be created on its event loop.</param>
/// <param name="name">The name of the snapshot, which is taken at the group's commit index.</param>
/// <param name="manifest">The manifest, without the number and size of the chunks.</param>
/// <param name="isCurrent">Whether the member still has the history that the snapshot belongs to. Called on the loop.</param>
internal sealed class SnapshotUpload(GroupBackup group, SnapshotName name, SnapshotManifest manifest, Func<bool> isCurrent)
{
    private readonly BodyBuffer _chunk = new();
    private ISnapshotReader? _pieces = group.Parts.Sync?.State?.Save();
    private LogIndex _nextEntry = LogIndex.One;
    private bool _isRead;
    private volatile bool _isAbandoned;

    public SnapshotName Name => name;

    /// <summary>Releases the state machine's snapshot. The upload fails unless all chunks have been read. Called on the loop.</summary>
    public void Release()
    {
        _isAbandoned = !_isRead;
        _pieces?.Dispose();
        _pieces = null;
    }

    /// <summary>Uploads the chunks and then the manifest, and returns the manifest.</summary>
    public async Task<SnapshotManifest> RunAsync(BackupClient client, CancellationToken stop)
    {
        var (chunks, bytes) = (0, 0L);
        try
        {
            while (!_isRead && await group.Context.Loop.InvokeAsync(TryFillChunk).ConfigureAwait(false))
            {
                await client.WriteAsync(name.GetChunk(chunks++), _chunk.Written, stop).ConfigureAwait(false);
                bytes += _chunk.Length;
                _chunk.Clear();
            }

            if (!_isRead)
            {
                while (chunks > 0)
                    await client.DeleteAsync(name.GetChunk(--chunks), stop).ConfigureAwait(false);
                throw new BackupException(
                    BackupProblem.Mismatch, _isAbandoned ? "the group changes faster than the store accepts its snapshot" : "the state machine could not save a snapshot");
            }
        }
        finally
        {
            await group.Context.Loop.PostAsync(Release).ConfigureAwait(false);
        }

        var complete = manifest with { Chunks = chunks, Bytes = bytes };
        await client.WriteAsync(name.Manifest, complete.Encode(), stop).ConfigureAwait(false);
        return complete;
    }

    private bool TryFillChunk()
    {
        var result = _isAbandoned || !isCurrent() ? SnapshotPiece.Failed : SnapshotPiece.Piece;
        while (result == SnapshotPiece.Piece && _chunk.Length < group.Node.Settings.Limits.ChunkBytes)
            result = _pieces is null ? AddNextEntry() : AddNextPiece(_pieces);
        _isRead = result == SnapshotPiece.End;
        return result != SnapshotPiece.Failed;
    }

    private SnapshotPiece AddNextPiece(ISnapshotReader pieces)
    {
        var result = pieces.TakeNext(out var piece);
        if (result == SnapshotPiece.Piece)
            _chunk.AddPiece(piece.Span);
        return result;
    }

    private SnapshotPiece AddNextEntry()
    {
        if (_nextEntry.Value > name.Index)
            return SnapshotPiece.End;
        if (!group.Parts.Log.TryGet(_nextEntry, out var entry))
            return SnapshotPiece.Failed;
        _chunk.AddEntry(entry.Term, entry.Bytes.Span, name.Time);
        _nextEntry = _nextEntry.Next;
        return SnapshotPiece.Piece;
    }
}
