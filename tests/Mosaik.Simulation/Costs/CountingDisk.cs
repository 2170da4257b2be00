using Mosaik.FileSystem;

namespace Mosaik.Simulation.Costs;

/// <summary>
/// A directory that counts fsyncs and keeps only the first block of each file, so that the data of a node that never restarts stays out of
/// the measured heap.
/// </summary>
internal sealed class CountingDisk(string path, Action onFlush) : IDisk
{
    private readonly SortedDictionary<string, CountingDisk> _directories = new(StringComparer.Ordinal);
    private readonly SortedDictionary<string, HeadOnlyFile> _files = new(StringComparer.Ordinal);

    public string Path => path;

    public long Bytes => _files.Values.Sum(static file => file.Length) + _directories.Values.Sum(static directory => directory.Bytes);

    public IReadOnlyList<string> ListFiles() => [.. _files.Keys];

    public IReadOnlyList<string> ListDirectories() => [.. _directories.Keys];

    public IDisposable? TryLock() => Stream.Null;

    public bool IsDiskFullError(IOException error) => false;

    public IDisk OpenDirectory(string directory) =>
        _directories.GetValueOrDefault(directory) ?? (_directories[directory] = new CountingDisk($"{path}/{directory}", onFlush));

    public IDiskFile OpenFile(string name) => _files.GetValueOrDefault(name) ?? throw new FileNotFoundException(name);

    public IDiskFile CreateFile(string name) => _files[name] = new HeadOnlyFile(onFlush);

    public bool TryReserveFile(string name, long length)
    {
        _files[name] = new HeadOnlyFile(onFlush) { Length = length };
        return true;
    }

    public void Rename(string from, string to)
    {
        _files[to] = _files[from];
        _files.Remove(from);
    }

    public void Delete(string name) => _files.Remove(name);

    public void FlushDirectory() => onFlush();

    private sealed class HeadOnlyFile(Action onFlush) : IDiskFile
    {
        private readonly byte[] _head = new byte[4096];

        public long Length { get; set; }

        // A read beyond the first block throws, which fails the run.
        public void Read(long offset, Span<byte> destination) => _head.AsSpan((int)offset, destination.Length).CopyTo(destination);

        public void Write(long offset, ReadOnlySpan<byte> bytes)
        {
            Length = Math.Max(Length, offset + bytes.Length);
            if (offset < _head.Length)
                bytes[..Math.Min(bytes.Length, _head.Length - (int)offset)].CopyTo(_head.AsSpan((int)offset));
        }

        public void Flush() => onFlush();

        public void Dispose()
        {
            // The directory owns the content.
        }
    }
}
