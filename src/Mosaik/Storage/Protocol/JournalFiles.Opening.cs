using System.Buffers;
using System.Runtime.InteropServices;
using Mosaik.FileSystem;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Storage.Protocol;

// Replays the journal at startup (docs/protocol/storage.md#starting). The journal consists of snapshots and numbered log files (segments).
// A segment holds consecutively numbered batches, which are the units of writing. A snapshot is named after the batch that follows it.
// Opening reads the segment headers, picks the newest usable snapshot, replays the segments after it, and deletes leftover files.
// An unreadable last batch is a torn write and is ignored. An unreadable batch that is followed by a valid batch is corruption.
internal sealed partial class JournalFiles
{
    // Holds one segment at a time while the journal is being opened.
    private byte[] _readBuffer = [];

    /// <summary>
    /// Replays the journal's entries into <paramref name="log"/>, and opens the journal for appending. An empty directory yields an empty
    /// log, and adopts <paramref name="incarnation"/> as the id of this member's stored state.
    /// </summary>
    /// <exception cref="JournalDamagedException">Data that was once durable is missing.</exception>
    /// <exception cref="JournalFormatException">A later version has written the journal.</exception>
    public static JournalFiles Open(
        IDisk disk, GroupId group, Incarnation incarnation, RandomSource random, ILogStore log, out RestoredLog restored,
        SegmentSizes? sizes = null)
    {
        var files = new JournalFiles(disk, group, incarnation, random, sizes ?? new SegmentSizes());

        // Most groups have only segments of the minimum size. Larger buffers are not pooled, because the pool would keep them alive.
        var pooledBuffer = files._readBuffer = ArrayPool<byte>.Shared.Rent((int)files._sizes.MinBytes);
        try
        {
            restored = files.ReplayAndCleanUp(log);
            return files;
        }
        catch
        {
            files.Dispose();
            throw;
        }
        finally
        {
            files._readBuffer = [];
            ArrayPool<byte>.Shared.Return(pooledBuffer);
        }
    }

    private RestoredLog ReplayAndCleanUp(ILogStore log)
    {
        var segments = ReadHeaders();
        CheckLegacySegmentLength(segments); // replay cannot detect a truncated last segment whose header has no length
        var restored = ReplayFromNewestSnapshot(segments, log, out var unusableSnapshots) ?? ReplayAll(segments, log);
        (IndexKeys, IndexKeyProblem) = (IndexKeyFile.Open(_disk, restored.Snapshot, out var problem), problem);
        foreach (var name in _disk.ListFiles().Where(n => n.EndsWith(TempExtension, StringComparison.Ordinal) && (IndexKeys is null || n != IndexKeyFile.FileName)))
            _disk.Delete(name);

        // Delete unusable snapshots. A snapshot is named after the number of the batch that follows it. If that batch was never written, an
        // unrelated batch will reuse the number, and replay would wrongly pair the two.
        foreach (var name in unusableSnapshots)
            _disk.Delete(name);

        // Fsync the directory, because the previous process may have been killed before its own directory fsync.
        _disk.FlushDirectory();
        return restored;
    }

    /// <summary>Replays from the newest intact snapshot whose following log segment exists. Returns null if there is none.</summary>
    private RestoredLog? ReplayFromNewestSnapshot(List<Segment> segments, ILogStore log, out List<string> unusableSnapshots)
    {
        unusableSnapshots = [];
        foreach (var (name, firstBatch) in ListNumberedFiles(SnapshotExtension))
        {
            // If several segments start with this batch number, all but the last are empty, because the process crashed before writing the
            // batch.
            var startIndex = segments.FindLastIndex(s => s.Header.FirstBatch == firstBatch);
            var hasFollowingBatch = startIndex >= 0 && HasBatch(segments[startIndex]);
            if (hasFollowingBatch && StoredSnapshot.Read(_disk, name) is { } snapshot)
            {
                CheckGroup(name, snapshot.Header.Group);
                return Replay(CollectionsMarshal.AsSpan(segments)[startIndex..], new RestoredLog(log, snapshot));
            }

            if (hasFollowingBatch)
                CorruptedSnapshots.Add(name);
            unusableSnapshots.Add(name);
        }

        return null;
    }

    private RestoredLog ReplayAll(List<Segment> segments, ILogStore log)
    {
        if (segments.Count == 0 && ListNumberedFiles(SnapshotExtension).Any())
            throw new JournalDamagedException("snapshots exist, but all log segments are missing");
        if (segments.Count > 0 && segments[0].Header.FirstBatch != 1)
            throw new JournalDamagedException(
                $"the snapshot that precedes {segments[0].Name} is missing or unreadable");
        return Replay(CollectionsMarshal.AsSpan(segments), new RestoredLog(log, snapshot: null));
    }

    /// <summary>Returns the numbered files that have the given extension, highest number first.</summary>
    private IEnumerable<(string Name, ulong Number)> ListNumberedFiles(string extension) =>
        from name in _disk.ListFiles()
        let number = ParseFileNumber(name, extension)
        where number is not null
        orderby number descending
        select (name, number.Value);

    /// <summary>Reads segment headers backward from the newest segment until the numbering has a gap. Returns the oldest first.</summary>
    /// <remarks>Segments before a gap are obsolete. They had been deleted, but a power failure can undo some deletions and keep others.</remarks>
    private List<Segment> ReadHeaders()
    {
        List<Segment> segments = [];
        var block = new byte[JournalBlock.Size];
        foreach (var (name, number) in ListNumberedFiles(SegmentExtension))
        {
            if (segments.Count > 0 && segments[0].Header.Number != number + 1)
                break;
            using var file = _disk.OpenFile(name);
            file.Read(0, block);
            if (!SegmentHeader.TryRead(block, out var header))
            {
                // A segment is renamed into place only after its header was fsynced, so this cannot be a torn write.
                if (segments.Count == 0)
                    throw new JournalDamagedException($"the header of {name} is invalid");
                break; // treated as a gap: replay fails later if it needs this segment
            }

            CheckGroup(name, header.Group);
            if (segments.Count == 0)
                Incarnation = header.Incarnation;
            if (header.Number != number || header.Incarnation != Incarnation)
                throw new JournalDamagedException($"{name} belongs to another incarnation of this member");
            segments.Insert(0, new Segment(name, header));
        }

        return segments;
    }

    private void CheckGroup(string name, GroupId group)
    {
        if (group != _group)
            throw new IOException($"'{name}' in '{_disk.Path}' belongs to group {group:S}, not to {_group:S}");
    }

    private bool HasBatch(Segment segment)
    {
        var bytes = ReadSegment(segment);
        return new SegmentReader(bytes, segment.Header).TryRead(out _, out _);
    }

    private ArraySegment<byte> ReadSegment(Segment segment)
    {
        using var file = _disk.OpenFile(segment.Name);
        var length = checked((int)file.Length);
        if (_readBuffer.Length < length)
            _readBuffer = GC.AllocateUninitializedArray<byte>(length);
        var bytes = new ArraySegment<byte>(_readBuffer, 0, length);
        file.Read(0, bytes);
        return bytes;
    }

    private RestoredLog Replay(ReadOnlySpan<Segment> segments, RestoredLog restored)
    {
        for (var i = 0; i < segments.Length; i++)
        {
            var segment = segments[i];
            if (i > 0 && segment.Header.FirstBatch != _nextBatchNumber)
                throw new JournalDamagedException($"{segment.Name} begins with batch {segment.Header.FirstBatch} instead of {_nextBatchNumber}");
            var bytes = ReadSegment(segment);
            var reader = new SegmentReader(bytes, segment.Header);
            long lastBatchOffset = 0;
            for (var offset = reader.Position; reader.TryRead(out var batch, out var body); offset = reader.Position)
            {
                lastBatchOffset = offset;
                restored.ApplyHeader(batch);
                if (!restored.TryReplay(body, segment.Name, offset + BatchHeader.Length))
                    throw new JournalFormatException($"batch {batch.Number} of {segment.Name}");
            }

            if (reader.IsTruncated())
                throw new JournalDamagedException($"{segment.Name} is truncated to {bytes.Count} bytes");
            if (reader.HasLaterBatch())
                throw new JournalDamagedException($"batch {reader.NextBatchNumber} in {segment.Name} is unreadable");
            _nextBatchNumber = reader.NextBatchNumber;
            LogBytesToReplay += reader.Position;
            if (i == segments.Length - 1)
                OpenForAppending(segment, bytes, lastBatchOffset, reader.Position);
        }

        return restored;
    }

    /// <summary>
    /// Opens the last segment for appending, and rewrites and fsyncs its last batch. If the previous process was killed before its fsync, that batch
    /// may be in the page cache only, and its pages may not be marked as dirty.
    /// </summary>
    private void OpenForAppending(Segment segment, ArraySegment<byte> bytes, long lastBatchOffset, long endOffset)
    {
        _file = _disk.OpenFile(segment.Name);

        // Treat a segment whose header has no length as full. The next batch then starts a new segment, whose
        // first batch number lets replay detect a truncation of the old segment.
        SetCurrentSegment(segment.Header, endOffset, length: segment.Header.Length > 0 ? bytes.Count : endOffset);
        if (lastBatchOffset == 0) // the segment has no batch
            return;
        _file.Write(lastBatchOffset, bytes.AsSpan((int)lastBatchOffset, (int)(endOffset - lastBatchOffset)));
        _file.Flush();
    }

    private readonly record struct Segment(string Name, SegmentHeader Header);
}
