using Mosaik.FileSystem;

namespace Mosaik.Storage.Protocol;

// Creates segments, the files to which the write-ahead log appends its batches (docs/protocol/storage.md#writing). A segment is allocated
// under a temporary name, gets its header, and is then renamed into place. It is allocated in one of two ways:
// - Preallocated, while batches are small: the file is filled with zeros, which makes each fsync cheaper.
// - Reserved, while batches are large: the file gets its disk space but no zeros, to avoid writing every byte twice.
internal sealed partial class JournalFiles
{
    /// <summary>The name of the next segment while it is being preallocated.</summary>
    public const string PreallocatedName = "next" + TempExtension;

    // Zeros are written in small chunks, because on Linux a large write creates a large page cache unit (folio), and each later write and
    // fsync must visit all blocks of that unit.
    private const int ZeroChunkBytes = 32 << 10;
    private const int AveragingWindow = 8;
    private static readonly byte[] Zeros = new byte[ZeroChunkBytes];

    // An exponential moving average.
    private long _averageBatchBytes;

    private bool HasLargeBatches => _averageBatchBytes >= _sizes.LargeBatchBytes;

    /// <summary>
    /// Preallocates the next segment by filling it with zeros, so that later fsyncs write no file system metadata. It may run concurrently
    /// with a batch that fits into the current segment.
    /// </summary>
    public static void PreallocateSegment(IDisk disk, long length)
    {
        try
        {
            FillWithZeros(disk, length);
        }
        catch (IOException)
        {
            disk.Delete(PreallocatedName); // the partial file wastes disk space, and its content is unknown
            throw;
        }
    }

    private static void FillWithZeros(IDisk disk, long length)
    {
        using var file = disk.CreateFile(PreallocatedName);
        for (long offset = 0; offset < length; offset += ZeroChunkBytes)
            file.Write(offset, Zeros.AsSpan(0, (int)Math.Min(ZeroChunkBytes, length - offset)));
        file.Flush();
    }

    private void UpdateAverageBatchSize(long batchBytes)
    {
        // Cap the sample, so that a single huge batch cannot make HasLargeBatches true.
        var sample = Math.Min(batchBytes, _sizes.LargeBatchBytes * AveragingWindow / 2);
        _averageBatchBytes += (sample - _averageBatchBytes) / AveragingWindow;
    }

    private void BeginSegment(long batchBytes)
    {
        var minLength = JournalBlock.Size + batchBytes; // the header occupies one block
        if (!_disk.ListFiles().Contains(PreallocatedName, StringComparer.Ordinal) || GetFileLength(PreallocatedName) < minLength)
            AllocateSegmentOnDemand(Math.Max(_sizes.MinBytes, minLength));
        _file?.Dispose();
        _file = null;
        var segment = new SegmentHeader(
            _group, Incarnation, _segment.Number + 1, _nextBatchNumber,
            Salt: _random.NextUInt64(), Length: checked((int)GetFileLength(PreallocatedName)));
        var block = new byte[JournalBlock.Size];
        segment.Write(block);
        using (var file = _disk.OpenFile(PreallocatedName))
        {
            file.Write(0, block);
            file.Flush();
        }

        var name = FormatFileName(segment.Number, SegmentExtension);
        _disk.Rename(PreallocatedName, name);
        _disk.FlushDirectory();
        _file = _disk.OpenFile(name);
        SetCurrentSegment(segment, position: JournalBlock.Size, _file.Length);
    }

    private void SetCurrentSegment(SegmentHeader segment, long position, long length)
    {
        _segment = segment;
        _position = position;
        _segmentLength = length;
        NextSegmentBytes = null; // no preallocation is requested until this segment is half full
    }

    /// <summary>Creates the next segment when no preallocated segment is large enough for the batch being written.</summary>
    private void AllocateSegmentOnDemand(long minLength)
    {
        // GetReservedLength returns null if the segment should be preallocated instead.
        if (_sizes.GetReservedLength(minLength, HasLargeBatches) is { } reservedLength && _disk.TryReserveFile(PreallocatedName, reservedLength))
            return;
        var preferredLength = Math.Max(NextSegmentBytes ?? 0, minLength);
        try
        {
            PreallocateSegment(_disk, preferredLength);
        }
        catch (IOException error) when (preferredLength > minLength && _disk.IsDiskFullError(error))
        {
            PreallocateSegment(_disk, minLength); // a smaller segment may last until a checkpoint frees up space
        }
    }

    private long GetFileLength(string name)
    {
        using var file = _disk.OpenFile(name);
        return file.Length;
    }
}
