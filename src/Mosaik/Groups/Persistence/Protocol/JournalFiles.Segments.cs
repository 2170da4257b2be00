using System.Buffers;
using Mosaik.FileSystem;

namespace Mosaik.Groups.Persistence.Protocol;

// Creates segment files. While batches are small, a new segment is filled with zeros in advance. While batches are large, its space is
// reserved without being written (docs/protocol/storage.md#writing).
internal sealed partial class JournalFiles
{
    /// <summary>The name of the next segment while it is being preallocated.</summary>
    public const string PreallocatedName = "next" + TempExtension;

    // Zeros are written in small chunks, because on Linux a large write creates a large page cache unit (folio), and each later write and
    // fsync must visit all blocks of that unit.
    private const int ZeroChunkBytes = 32 << 10;
    private const int BatchesInMean = 8;

    // An exponential moving average.
    private long _meanBatch;

    private bool HasLargeBatches => _meanBatch >= _sizes.LargeBatch;

    /// <summary>
    /// Preallocates the next segment by filling it with zeros, so that later fsyncs write no file system metadata. It may run concurrently
    /// with a batch that fits into the current segment.
    /// </summary>
    public static void PrepareSegment(IDisk disk, long length)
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
        var chunk = ArrayPool<byte>.Shared.Rent((int)Math.Min(length, ZeroChunkBytes));
        try
        {
            var empty = chunk.AsSpan(0, (int)Math.Min(length, ZeroChunkBytes));
            empty.Clear();
            for (long at = 0; at < length; at += empty.Length)
                file.Write(at, empty[..(int)Math.Min(empty.Length, length - at)]);
        }
        finally
        {
            ArrayPool<byte>.Shared.Return(chunk);
        }

        file.Flush();
    }

    /// <summary>Caps each sample, so that a single huge batch cannot make <see cref="HasLargeBatches"/> true.</summary>
    private void AddToMean(long batch) => _meanBatch += (Math.Min(batch, _sizes.LargeBatch * BatchesInMean / 2) - _meanBatch) / BatchesInMean;

    private void BeginSegment(long batch)
    {
        var minimum = JournalBlock.Size + batch;
        if (!_disk.List().Contains(PreallocatedName, StringComparer.Ordinal) || LengthOf(PreallocatedName) < minimum)
            PrepareOnDemand(Math.Max(_sizes.Smallest, minimum));
        _file?.Dispose();
        _file = null;
        var segment = new SegmentHeader(_group, Incarnation, _segment.Number + 1, _nextBatch, NewSalt(), checked((int)LengthOf(PreallocatedName)));
        var block = new byte[JournalBlock.Size];
        segment.Write(block);
        using (var file = _disk.OpenFile(PreallocatedName))
        {
            file.Write(0, block);
            file.Flush();
        }

        var name = NameOf(segment.Number, SegmentExtension);
        _disk.Rename(PreallocatedName, name);
        _disk.FlushDirectory();
        _file = _disk.OpenFile(name);
        (_segment, _position, _length, NextSegmentBytes) = (segment, JournalBlock.Size, _file.Length, null);
    }

    /// <summary>Creates the next segment when no preallocated segment is large enough for the batch being written.</summary>
    private void PrepareOnDemand(long minimum)
    {
        if (_sizes.ReservedLength(minimum, HasLargeBatches) is { } reserved && _disk.TryReserveFile(PreallocatedName, reserved))
            return;
        var wanted = Math.Max(NextSegmentBytes ?? 0, minimum);
        try
        {
            PrepareSegment(_disk, wanted);
        }
        catch (IOException error) when (wanted > minimum && _disk.IsFull(error))
        {
            PrepareSegment(_disk, minimum); // a smaller segment may last until a checkpoint frees up space
        }
    }

    private long LengthOf(string name)
    {
        using var file = _disk.OpenFile(name);
        return file.Length;
    }

    private ulong NewSalt()
    {
        Span<byte> bytes = stackalloc byte[sizeof(ulong)];
        _random.Fill(bytes);
        return BitConverter.ToUInt64(bytes);
    }
}
