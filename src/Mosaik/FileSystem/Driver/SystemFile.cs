using Microsoft.Win32.SafeHandles;

namespace Mosaik.FileSystem.Driver;

/// <summary>A real file with positional reads, writes and fsync. The simulation replaces it with a file in memory.</summary>
internal sealed class SystemFile(string path, FileAccess access) : IDiskFile
{
    // Files are renamed while they are open, which Windows allows only with FileShare.Delete.
    private readonly SafeFileHandle _handle = File.OpenHandle(path, FileMode.Open, access, FileShare.ReadWrite | FileShare.Delete);

    public long Length => RandomAccess.GetLength(_handle);

    public void Read(long offset, Span<byte> destination)
    {
        while (!destination.IsEmpty)
        {
            var bytesRead = RandomAccess.Read(_handle, destination, offset);
            if (bytesRead == 0)
            {
                destination.Clear(); // IDiskFile specifies that bytes beyond the end of the file read as zeros
                return;
            }

            destination = destination[bytesRead..];
            offset += bytesRead;
        }
    }

    public void Write(long offset, ReadOnlySpan<byte> bytes) => RandomAccess.Write(_handle, bytes, offset);

    public void Flush() => SystemFiles.Operations.Flush(_handle, path);

    public void Dispose() => _handle.Dispose();
}
