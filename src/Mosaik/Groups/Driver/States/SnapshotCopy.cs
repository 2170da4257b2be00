using Microsoft.Win32.SafeHandles;

namespace Mosaik.Groups.Driver.States;

/// <summary>
/// Copies the chunks of a handwritten snapshot before the next command is applied. Chunks beyond a memory budget go to a temporary file,
/// because a state that fills most of the heap cannot be held twice.
/// </summary>
internal static class SnapshotCopy
{
    /// <param name="chunks">The result of <see cref="ISnapshotable.Save"/>.</param>
    /// <param name="maxHeapBytes">The memory budget.</param>
    /// <param name="onExceeded">Called if the budget is exceeded, with the error if the file has failed and the heap holds the excess.</param>
    /// <returns>The copy, which can be enumerated once.</returns>
    public static IEnumerable<ReadOnlyMemory<byte>> Create(IEnumerable<ReadOnlyMemory<byte>> chunks, long maxHeapBytes, Action<Exception?>? onExceeded)
    {
        Queue<(byte[]? Bytes, int Length)> copies = [];
        SafeFileHandle? file = null;
        Exception? fileError = null;
        var (totalBytes, fileBytes) = (0L, 0L);
        try
        {
            // Each chunk is copied before the next one is requested, because an iterator may refill its buffer.
            foreach (var chunk in chunks)
            {
                totalBytes += chunk.Length;
                copies.Enqueue((totalBytes > maxHeapBytes && fileError is null && TryWrite(chunk.Span) ? null : chunk.ToArray(), chunk.Length));
            }
        }
        catch
        {
            file?.Dispose();
            throw;
        }

        if (totalBytes > maxHeapBytes)
            onExceeded?.Invoke(fileError);
        return Release(copies, file);

        bool TryWrite(ReadOnlySpan<byte> chunk)
        {
            try
            {
                RandomAccess.Write(file ??= CreateFile(), chunk, fileBytes);
                fileBytes += chunk.Length;
                return true;
            }
            catch (Exception error) when (error is IOException or UnauthorizedAccessException)
            {
                fileError = error;
                return false;
            }
        }
    }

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

    private static IEnumerable<ReadOnlyMemory<byte>> Release(Queue<(byte[]? Bytes, int Length)> copies, SafeFileHandle? file)
    {
        using var stream = file is null ? Stream.Null : new FileStream(file, FileAccess.Read);
        while (copies.TryDequeue(out var copy))
        {
            var bytes = copy.Bytes ?? new byte[copy.Length];
            if (copy.Bytes is null)
                stream.ReadExactly(bytes);
            yield return bytes;
        }
    }
}
