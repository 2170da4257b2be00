using System.Buffers.Binary;
using System.IO.Hashing;
using Mosaik.FileSystem;

namespace Mosaik.Storage.Protocol;

/// <summary>
/// Keeps the sorted index keys of the newest snapshot (docs/protocol/storage.md#index-keys). The file is disposable: a state machine can derive its
/// content from the snapshot, so an error in writing or reading it only makes the next start slower.
/// </summary>
/// <remarks>The file has the format of a snapshot file. Its last chunk is the <see cref="SnapshotWriter.Digest"/> of the snapshot.</remarks>
internal sealed class IndexKeyFile(IDisk disk) : IDisposable
{
    // The extension marks the file as disposable, so that no reader that ignores the file keeps values that a compaction must erase.
    public const string FileName = "keys.tmp";

    private const string UnfinishedName = "state.keys.tmp";

    private SnapshotWriter? _writer;
    private bool _hasFailed, _isComplete;
    private Exception? _error;

    /// <summary>Returns the chunks of the keys, or null unless the file is intact and belongs to the snapshot.</summary>
    /// <param name="disk">The group's directory.</param>
    /// <param name="snapshot">The snapshot from which the member starts.</param>
    /// <param name="problem">Why an existing file cannot be used, or null.</param>
    public static IEnumerable<ReadOnlyMemory<byte>>? Open(IDisk disk, StoredSnapshot? snapshot, out string? problem)
    {
        problem = null;
        if (snapshot is null || !disk.ListFiles().Contains(FileName, StringComparer.Ordinal))
            return null;
        try
        {
            if (StoredSnapshot.Read(disk, FileName) is not { ChunkRanges: [.., var last] } keys)
                problem = "is corrupted";
            else if (last.Checksum != XxHash3.HashToUInt64(Encode(snapshot.Digest)))
                problem = "belongs to another snapshot";
            else
                return keys.Chunks.Take(keys.ChunkRanges.Count - 1);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            problem = $"cannot be read ({error.Message})";
        }

        return null;
    }

    public static void DeleteAll(IDisk disk)
    {
        disk.Delete(UnfinishedName);
        disk.Delete(FileName);
    }

    /// <summary>Returns and clears the error after which the keys of a snapshot were dropped. No job may be writing them.</summary>
    public Exception? TakeError()
    {
        var error = _error;
        _error = null;
        return error;
    }

    /// <summary>Appends keys. The snapshot's digest completes the file.</summary>
    public void Write(IReadOnlyList<ArraySegment<byte>> chunks, ulong? snapshotDigest)
    {
        if (_hasFailed || (_writer is null && chunks.Count == 0))
            return;
        try
        {
            _writer ??= new SnapshotWriter(disk, UnfinishedName);
            foreach (var chunk in chunks)
                _writer.Write(chunk);
            if (snapshotDigest is not { } digest)
                return;
            _writer.Write(Encode(digest));
            _writer.Complete();
            _writer.WriteHeader(default);
            _isComplete = true;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            Discard(); // frees the space for the snapshot
            (_hasFailed, _error) = (true, error);
        }
    }

    /// <summary>Replaces the previous snapshot's keys after a checkpoint, or deletes them if the new snapshot has none.</summary>
    public void Publish()
    {
        var isComplete = _isComplete;
        Dispose();
        if (isComplete)
            disk.Rename(UnfinishedName, FileName);
        else
            DeleteAll(disk);
    }

    /// <summary>Drops the keys of an unfinished snapshot.</summary>
    public void Discard()
    {
        Dispose();
        disk.Delete(UnfinishedName);
    }

    public void Dispose()
    {
        _writer?.Dispose();
        (_writer, _hasFailed, _isComplete) = (null, false, false);
    }

    private static byte[] Encode(ulong digest)
    {
        var bytes = new byte[sizeof(ulong)];
        BinaryPrimitives.WriteUInt64LittleEndian(bytes, digest);
        return bytes;
    }
}
