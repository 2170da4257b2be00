using System.Globalization;
using Mosaik.FileSystem;
using Mosaik.Groups;
using Mosaik.Primitives;
using Mosaik.Quic;

namespace Mosaik.Storage.Protocol;

/// <summary>
/// Reads and writes one group's write-ahead log: appends and fsyncs batches, rolls segments, publishes snapshots, and replays them at startup
/// (docs/protocol/storage.md).
/// </summary>
/// <remarks>
/// <para>One fsync makes one batch durable. A batch starts at a block boundary, and is written only after the previous one is durable. Only the last
/// batch can therefore be a torn write, and an invalid batch that is followed by a valid one is corruption.</para>
/// <para>A snapshot is a separate file. A checkpoint publishes it and starts a new segment, whose first batch has all entries after the snapshot, so
/// that no older file is needed. The log can be replayed from either of the two newest snapshots, so one corrupted snapshot loses no data.</para>
/// <para>The class is not thread-safe, but <see cref="PreallocateSegment"/> and a <see cref="SnapshotWriter"/> may run concurrently with it. After an
/// exception, the journal must be opened again before the next write: a failed fsync leaves unknown content, and a second fsync may falsely report
/// success.</para>
/// </remarks>
internal sealed partial class JournalFiles : IDisposable
{
    private const string SegmentExtension = ".log";
    private const string SnapshotExtension = ".state";
    private const string TempExtension = ".tmp";

    private readonly IDisk _disk;
    private readonly GroupId _group;
    private readonly RandomSource _random;
    private readonly SegmentSizes _sizes;

    private IDiskFile? _file;
    private SegmentHeader _segment;
    private long _position;
    private long _segmentLength;
    private ulong _nextBatchNumber = 1;

    private JournalFiles(IDisk disk, GroupId group, Incarnation incarnation, RandomSource random, SegmentSizes sizes)
    {
        _disk = disk;
        _group = group;
        _random = random;
        _sizes = sizes;
        Incarnation = incarnation;
        NextSegmentBytes = sizes.MinBytes;
    }

    public IDisk Disk => _disk;

    /// <summary>The incarnation of this journal's member, which distinguishes it from earlier members with the same peer id.</summary>
    public Incarnation Incarnation { get; private set; }

    /// <summary>The number of the current segment, or 0 before the first batch.</summary>
    public ulong SegmentNumber => _segment.Number;

    /// <summary>
    /// The maximum size of the next segment to preallocate, or null if none is needed yet. The first segment is requested immediately. Later
    /// ones are requested when the current segment is half full. Large batches skip this, because zero-filling writes each block twice.
    /// </summary>
    public long? NextSegmentBytes { get; private set; }

    public long LogBytesToReplay { get; private set; }

    /// <summary>The corrupted snapshots that replay has skipped in favor of older files.</summary>
    public List<string> CorruptedSnapshots { get; } = [];

    /// <summary>The verified index keys of the snapshot from which replay has started, or null. They are read on each enumeration.</summary>
    public IEnumerable<ReadOnlyMemory<byte>>? IndexKeys { get; private set; }

    /// <summary>Why replay has deleted the file of index keys, or null.</summary>
    public string? IndexKeyProblem { get; private set; }

    /// <summary>The name of the current segment, and the index of its first unused block.</summary>
    public (string Name, int Block) EndPosition => (FormatFileName(_segment.Number, SegmentExtension), (int)(_position / JournalBlock.Size));

    private long FreeBytes => _file is null ? 0 : _segmentLength - _position;

    public static bool IsSegment(string name) => ParseFileNumber(name, SegmentExtension) is not null;

    public static bool IsSnapshot(string name) => ParseFileNumber(name, SnapshotExtension) is not null;

    /// <summary>Appends a suffix to the names of all segments and snapshots, so that replay ignores them.</summary>
    public static void Quarantine(IDisk disk, string suffix = ".damaged")
    {
        var names = disk.ListFiles();
        foreach (var name in names.Where(static n => IsSegment(n) || IsSnapshot(n)))
        {
            var newName = name + suffix;
            for (var attempt = 2; names.Contains(newName, StringComparer.Ordinal); attempt++)
                newName = string.Create(CultureInfo.InvariantCulture, $"{name}{suffix}-{attempt}");
            disk.Rename(name, newName);
        }

        DeleteNewestSegmentMarkers(disk); // these files name the newest segment, which would now be reported as lost
        disk.FlushDirectory();
    }

    public JournalUsage GetUsage(long snapshotBytes) => new(SegmentNumber, FreeBytes, NextSegmentBytes, LogBytesToReplay, snapshotBytes);

    /// <summary>Appends and fsyncs a batch. Starts a new segment if the batch might not fit.</summary>
    public void Write(JournalBatch batch, Term term, GroupMember? vote, LogIndex commitIndex)
    {
        var maxSize = BatchHeader.GetBatchSize(batch.MaxBodyBytes);
        UpdateAverageBatchSize(maxSize);
        if (maxSize > FreeBytes)
            BeginSegment(maxSize);
        var file = _file!; // BeginSegment has set it

        // BatchWriter fills in the body length.
        var header = new BatchHeader(_segment.Salt, _nextBatchNumber, BatchCount: 1, BodyLength: 0, term, vote, commitIndex);
        var size = maxSize <= _sizes.MaxSingleWriteBytes
            ? BatchWriter.Write(file, _position, batch, header)
            : BatchWriter.WriteInChunks(file, _position, batch, header, _sizes.ChunkBytes);
        file.Flush();
        Advance(size);
    }

    /// <summary>Publishes a snapshot, and starts a new segment after it.</summary>
    /// <param name="snapshot">The snapshot, which is complete except for its header.</param>
    /// <param name="cursor">The last entry that the snapshot includes.</param>
    /// <param name="configIndex">In Majority mode, the log index of the configuration entry that is stored at the start of the snapshot.</param>
    /// <param name="suffix">
    /// The first batch of the new segment. It contains a <see cref="JournalBatch.StartAfterSnapshot"/> record, the hard state fields that
    /// are not in the batch header, and the entries after the snapshot.
    /// </param>
    /// <param name="term">The current term.</param>
    /// <param name="vote">The candidate that the member voted for in that term.</param>
    /// <param name="commitIndex">An index that is known to be committed.</param>
    /// <param name="containsLogEntries">Whether the snapshot is a copy of the log, because the state machine cannot save its state.</param>
    /// <returns>The files older than the previous snapshot, in deletion order. They can be deleted concurrently with later writes.</returns>
    public List<string> WriteCheckpoint(
        SnapshotWriter snapshot, LogCursor cursor, LogIndex configIndex, JournalBatch suffix, Term term, GroupMember? vote, LogIndex commitIndex,
        bool containsLogEntries = false)
    {
        // Replay treats a directory with a snapshot but no segment as corrupted. Create a segment first, in case the process crashes after
        // the rename.
        if (_file is null)
            BeginSegment(batchBytes: 0);
        snapshot.WriteHeader(new SnapshotHeader(_group, cursor, _nextBatchNumber, configIndex, containsLogEntries));
        snapshot.Dispose();
        _disk.Rename(SnapshotWriter.TempFileName, FormatFileName(_nextBatchNumber, SnapshotExtension));
        _disk.FlushDirectory();

        _segmentLength = 0; // makes Write start a new segment
        LogBytesToReplay = 0;
        try
        {
            Write(suffix, term, vote, commitIndex);
        }
        catch (IOException error) when (_segmentLength == 0 && _disk.IsDiskFullError(error))
        {
            // The new segment could not be created, and replay cannot use the snapshot without it. Delete the snapshot to free disk space.
            _disk.Delete(FormatFileName(_nextBatchNumber, SnapshotExtension));
            throw;
        }

        return [.. FindObsoleteFiles()];
    }

    public void Dispose() => _file?.Dispose();

    private void Advance(long size)
    {
        _position += size;
        LogBytesToReplay += size;
        _nextBatchNumber++;
        if (_position > _segmentLength / 2 && !HasLargeBatches)
            NextSegmentBytes ??= _sizes.GetNextLength(_segmentLength);
    }

    private static string FormatFileName(ulong number, string extension) =>
        string.Create(CultureInfo.InvariantCulture, $"{number:x16}{extension}");

    private static ulong? ParseFileNumber(string name, string extension) =>
        name.Length == 16 + extension.Length && name.EndsWith(extension, StringComparison.Ordinal)
        && ulong.TryParse(name.AsSpan(0, 16), NumberStyles.AllowHexSpecifier, CultureInfo.InvariantCulture, out var number)
            ? number
            : null;
}
