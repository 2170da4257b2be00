using System.Collections;
using Microsoft.Win32.SafeHandles;

namespace Mosaik.Groups.Driver.States;

/// <summary>
/// The chunks of a snapshot, copied so that later commands cannot change them. Chunks beyond a memory budget go to a temporary file,
/// because a state that fills most of the heap cannot be held twice.
/// </summary>
/// <param name="maxHeapBytes">The memory budget.</param>
internal sealed class SnapshotCopy(long maxHeapBytes) : IReadOnlyList<ReadOnlyMemory<byte>>, IDisposable
{
    private readonly List<(byte[]? Bytes, long FileOffset, int Length)> _chunks = [];
    private SafeFileHandle? _file;
    private long _fileBytes;

    public int Count => _chunks.Count;

    public long Bytes { get; private set; }

    /// <summary>The error if the file has failed, so that the heap holds the excess.</summary>
    public Exception? FileError { get; private set; }

    public ReadOnlyMemory<byte> this[int index] => _chunks[index].Bytes ?? Read(_chunks[index].FileOffset, _chunks[index].Length);

    public static SnapshotCopy Create(IEnumerable<ReadOnlyMemory<byte>> chunks, long maxHeapBytes)
    {
        var copy = new SnapshotCopy(maxHeapBytes);
        try
        {
            // Each chunk is copied before the next one is requested, because an iterator may refill its buffer.
            foreach (var chunk in chunks)
                copy.Add(chunk.Span);
            return copy;
        }
        catch
        {
            copy.Dispose();
            throw;
        }
    }

    public void Add(ReadOnlySpan<byte> chunk)
    {
        var offset = _fileBytes;
        Bytes += chunk.Length;
        _chunks.Add((Bytes > maxHeapBytes && FileError is null && TryWrite(chunk) ? null : chunk.ToArray(), offset, chunk.Length));
    }

    /// <summary>Returns the chunks once, releases each as it is read, and then disposes the copy.</summary>
    public IEnumerable<ReadOnlyMemory<byte>> Release()
    {
        using (this)
        {
            for (var i = 0; i < Count; i++)
            {
                var chunk = this[i];
                _chunks[i] = default;
                yield return chunk;
            }
        }
    }

    public IEnumerator<ReadOnlyMemory<byte>> GetEnumerator() => Enumerable.Range(0, Count).Select(index => this[index]).GetEnumerator();

    IEnumerator IEnumerable.GetEnumerator() => GetEnumerator();

    public void Dispose() => _file?.Dispose();

    // Only the owner can read the file. It is deleted while it is open, so that a crash leaves nothing behind.
    private static SafeFileHandle CreateFile()
    {
        var path = Path.GetTempFileName();
        try
        {
            return File.OpenHandle(path, FileMode.Open, FileAccess.ReadWrite, FileShare.Delete);
        }
        finally
        {
            File.Delete(path);
        }
    }

    private bool TryWrite(ReadOnlySpan<byte> chunk)
    {
        try
        {
            RandomAccess.Write(_file ??= CreateFile(), chunk, _fileBytes);
            _fileBytes += chunk.Length;
            return true;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            FileError = error;
            return false;
        }
    }

    private byte[] Read(long offset, int length)
    {
        var bytes = GC.AllocateUninitializedArray<byte>(length);
        for (var filled = 0; filled < length;)
        {
            var count = RandomAccess.Read(_file!, bytes.AsSpan(filled), offset + filled); // a chunk without bytes is in the file
            filled += count > 0 ? count : throw new EndOfStreamException("The temporary file of a snapshot is truncated.");
        }

        return bytes;
    }
}
