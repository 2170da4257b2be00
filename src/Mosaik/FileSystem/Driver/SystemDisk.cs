namespace Mosaik.FileSystem.Driver;

/// <summary>A directory in the real file system. It must be local, because the guarantees of network file systems are too weak.</summary>
internal sealed class SystemDisk : IDisk
{
    private const string LockName = "lock";

    /// <param name="path">The directory. If it is missing, it is created, with owner-only permissions on Unix.</param>
    public SystemDisk(string path)
    {
        Path = System.IO.Path.TrimEndingDirectorySeparator(System.IO.Path.GetFullPath(path));
        Create(Path);
    }

    /// <inheritdoc/>
    public string Path { get; }

    /// <inheritdoc/>
    public IReadOnlyList<string> List() => NamesOf(Directory.EnumerateFiles(Path));

    /// <inheritdoc/>
    public IReadOnlyList<string> ListFolders() => NamesOf(Directory.EnumerateDirectories(Path));

    /// <inheritdoc/>
    public IDisposable? TryLock() => SystemFiles.Calls.TryLock(PathOf(LockName));

    /// <inheritdoc/>
    public bool IsFull(IOException error) => SystemFiles.Calls.IsFull(error);

    /// <inheritdoc/>
    public IDisk Open(string folder) => new SystemDisk(PathOf(folder));

    /// <inheritdoc/>
    public IDiskFile OpenFile(string name) => new SystemFile(PathOf(name), FileAccess.ReadWrite);

    /// <inheritdoc/>
    public IDiskFile CreateFile(string name)
    {
        SystemFiles.Calls.CreateFile(PathOf(name));
        return OpenFile(name);
    }

    /// <inheritdoc/>
    public bool TryReserveFile(string name, long length)
    {
        SystemFiles.Calls.CreateFile(PathOf(name)); // sets the permissions
        try
        {
            using var handle = File.OpenHandle(
                PathOf(name), FileMode.Create, FileAccess.Write, FileShare.ReadWrite | FileShare.Delete, preallocationSize: length);
            RandomAccess.SetLength(handle, length);
            return true;
        }
        catch (IOException)
        {
            return false; // a failed preallocation has no error code, so IsFull cannot tell whether the disk is full
        }
    }

    /// <inheritdoc/>
    public void Rename(string from, string to) => SystemFiles.Calls.Rename(PathOf(from), PathOf(to));

    /// <inheritdoc/>
    public void Delete(string name) => SystemFiles.Calls.Delete(PathOf(name));

    /// <inheritdoc/>
    public void FlushDirectory() => SystemFiles.Calls.FlushDirectory(Path);

    /// <summary>
    /// Creates missing directories one level at a time, because a new directory survives a power failure only if its parent was fsynced.
    /// </summary>
    private static void Create(string path)
    {
        if (Directory.Exists(path) || System.IO.Path.GetDirectoryName(path) is not { } parent)
            return;
        Create(parent);
        SystemFiles.Calls.CreateFolder(path);
        SystemFiles.Calls.FlushDirectory(parent);
    }

    private static string[] NamesOf(IEnumerable<string> paths) =>
        [.. paths.Select(System.IO.Path.GetFileName).OfType<string>().Order(StringComparer.Ordinal)];

    private string PathOf(string name) => System.IO.Path.Combine(Path, name);
}
