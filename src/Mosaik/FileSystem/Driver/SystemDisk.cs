namespace Mosaik.FileSystem.Driver;

/// <summary>A directory in the real file system. It must be local, because the guarantees of network file systems are too weak.</summary>
internal sealed class SystemDisk : IDisk
{
    private const string LockFileName = "lock";

    /// <param name="path">The directory. If it is missing, it is created, with owner-only permissions on Unix.</param>
    public SystemDisk(string path)
    {
        Path = System.IO.Path.TrimEndingDirectorySeparator(System.IO.Path.GetFullPath(path));
        CreateDurableDirectory(Path);
    }

    public string Path { get; }

    public IReadOnlyList<string> ListFiles() => GetSortedNames(Directory.EnumerateFiles(Path));

    public IReadOnlyList<string> ListDirectories() => GetSortedNames(Directory.EnumerateDirectories(Path));

    public IDisposable? TryLock() => SystemFiles.Operations.TryLock(GetPath(LockFileName));

    public bool IsDiskFullError(IOException error) => SystemFiles.Operations.IsDiskFullError(error);

    public IDisk OpenDirectory(string directory) => new SystemDisk(GetPath(directory));

    public IDiskFile OpenFile(string name) => new SystemFile(GetPath(name), FileAccess.ReadWrite);

    public IDiskFile CreateFile(string name)
    {
        SystemFiles.Operations.CreateFile(GetPath(name));
        return OpenFile(name);
    }

    public bool TryReserveFile(string name, long length)
    {
        SystemFiles.Operations.CreateFile(GetPath(name)); // sets the permissions
        try
        {
            using var handle = File.OpenHandle(
                GetPath(name), FileMode.Create, FileAccess.Write, FileShare.ReadWrite | FileShare.Delete, preallocationSize: length);
            RandomAccess.SetLength(handle, length);
            return true;
        }
        catch (IOException)
        {
            return false; // a failed preallocation has no error code, so IsDiskFullError cannot classify it
        }
    }

    public void Rename(string from, string to) => SystemFiles.Operations.Rename(GetPath(from), GetPath(to));

    public void Delete(string name) => SystemFiles.Operations.Delete(GetPath(name));

    public void FlushDirectory() => SystemFiles.Operations.FlushDirectory(Path);

    /// <summary>
    /// Creates missing directories one level at a time, because a new directory survives a power failure only if its parent was fsynced.
    /// </summary>
    private static void CreateDurableDirectory(string path)
    {
        if (Directory.Exists(path) || System.IO.Path.GetDirectoryName(path) is not { } parent)
            return;
        CreateDurableDirectory(parent);
        SystemFiles.Operations.CreateDirectory(path);
        SystemFiles.Operations.FlushDirectory(parent);
    }

    private static string[] GetSortedNames(IEnumerable<string> paths) =>
        [.. paths.Select(System.IO.Path.GetFileName).OfType<string>().Order(StringComparer.Ordinal)];

    private string GetPath(string name) => System.IO.Path.Combine(Path, name);
}
