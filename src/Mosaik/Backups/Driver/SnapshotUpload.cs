using Mosaik.Backups.Protocol;
using Mosaik.Groups;
using Mosaik.Groups.Protocol.Sync;

namespace Mosaik.Backups.Driver;

/// <summary>
/// Uploads one snapshot while the group keeps running. Only one chunk is in memory at a time. If the state machine does not support
/// snapshots, the chunks hold all log entries up to the snapshot's index instead.
/// </summary>
/// <param name="groupBackup">The group's backup component. The upload must be created on the group's event loop.</param>
/// <param name="name">The name of the snapshot, which is taken at the group's commit index.</param>
/// <param name="manifest">The manifest, without the number and size of the chunks.</param>
/// <param name="hasSameLog">Whether the member still has the Raft log that the snapshot was taken from. Called on the loop.</param>
internal sealed class SnapshotUpload(GroupBackup groupBackup, SnapshotName name, SnapshotManifest manifest, Func<bool> hasSameLog)
{
    // An object holds whole chunks of the state machine, so this leaves room for the smaller ones that precede a large one.
    private const int MaxStateChunkBytes = BackupStore.MaxObjectBytes / 4 * 3;

    private static readonly TimeSpan LogPollInterval = TimeSpan.FromMilliseconds(100);

    private readonly ObjectBodyBuffer _uploadChunk = new();
    private ISnapshotReader? _snapshotReader = groupBackup.Components.Sync?.SnapshotStore?.Save();
    private LogIndex _nextEntryIndex = LogIndex.One;
    private bool _isFullyRead;
    private volatile bool _isAbandoned;
    private string _failureReason = "the state machine could not save a snapshot";

    public SnapshotName Name => name;

    /// <summary>
    /// Releases the state machine's snapshot. The backup calls this early, and so abandons the upload, if the state has changed so much that
    /// the snapshot retains too much memory. Called on the loop.
    /// </summary>
    public void Release()
    {
        _isAbandoned = !_isFullyRead;
        _snapshotReader?.Dispose();
        _snapshotReader = null;
    }

    /// <summary>Uploads the chunks and, once <paramref name="isLogPending"/> is false, the manifest. Returns the manifest.</summary>
    public async Task<SnapshotManifest> RunAsync(BackupClient client, Func<bool> isLogPending, CancellationToken stopToken)
    {
        var chunkCount = 0;
        var totalBytes = 0L;
        try
        {
            while (!_isFullyRead && await groupBackup.Context.Loop.InvokeAsync(TryFillChunk).ConfigureAwait(false))
            {
                await client.WriteAsync(name.GetChunkName(chunkCount++), _uploadChunk.WrittenMemory, stopToken).ConfigureAwait(false);
                totalBytes += _uploadChunk.Length;
                _uploadChunk.Clear();
            }

            if (!_isFullyRead) // reading failed, so remove the partial upload
            {
                while (chunkCount > 0)
                    await client.DeleteAsync(name.GetChunkName(--chunkCount), stopToken).ConfigureAwait(false);
                var reason = _isAbandoned
                    ? "the group changes faster than the store accepts its snapshot"
                    : _failureReason;
                throw new BackupException(BackupProblem.Mismatch, reason);
            }
        }
        finally
        {
            await groupBackup.Context.Loop.PostAsync(Release).ConfigureAwait(false);
        }

        while (isLogPending())
            await client.DelayAsync(LogPollInterval, stopToken).ConfigureAwait(false);
        var finalManifest = manifest with { ChunkCount = chunkCount, TotalBytes = totalBytes };
        await client.WriteAsync(name.ManifestName, finalManifest.Encode(), stopToken).ConfigureAwait(false);
        return finalManifest;
    }

    /// <summary>Packs the state machine's own chunks, or log entries, into the next upload chunk. Returns false if reading failed.</summary>
    private bool TryFillChunk()
    {
        var result = _isAbandoned || !hasSameLog() ? SnapshotReadResult.Failed : SnapshotReadResult.Chunk;
        while (result == SnapshotReadResult.Chunk && _uploadChunk.Length < groupBackup.NodeBackup.Settings.Limits.TargetChunkBytes)
            result = _snapshotReader is null ? AddNextEntry() : AddNextStateChunk(_snapshotReader);
        _isFullyRead = result == SnapshotReadResult.End;
        return result != SnapshotReadResult.Failed;
    }

    private SnapshotReadResult AddNextStateChunk(ISnapshotReader reader)
    {
        var result = reader.ReadNext(out var stateChunk);
        if (stateChunk.Length > MaxStateChunkBytes)
        {
            _failureReason = $"a chunk of the state machine's snapshot exceeds {MaxStateChunkBytes >> 20} MiB, so Save must return smaller chunks";
            return SnapshotReadResult.Failed;
        }

        if (result == SnapshotReadResult.Chunk)
            _uploadChunk.AddItem(stateChunk.Span);
        return result;
    }

    private SnapshotReadResult AddNextEntry()
    {
        if (_nextEntryIndex.Value > name.Index)
            return SnapshotReadResult.End;
        if (!groupBackup.Components.Log.TryGet(_nextEntryIndex, out var entry))
            return SnapshotReadResult.Failed;
        _uploadChunk.AddEntry(entry.Term, entry.Bytes.Span, name.Time);
        _nextEntryIndex = _nextEntryIndex.Next;
        return SnapshotReadResult.Chunk;
    }
}
