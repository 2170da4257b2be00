namespace Mosaik.FileSystem;

/// <summary>A directory on a disk. The library accesses all durable files through this interface. Calls block.</summary>
/// <remarks>
/// File content is durable after <see cref="IDiskFile.Flush"/>, and directory entries are durable after <see cref="FlushDirectory"/>. Until
/// then, a power failure may lose any combination of sectors and entries. Errors are thrown as <see cref="IOException"/>. After a failed
/// flush, the content on disk is unknown, and a second flush may succeed without writing anything.
/// </remarks>
internal interface IDisk
{
    string Path { get; }

    /// <summary>Returns the file names in ordinal order.</summary>
    IReadOnlyList<string> ListFiles();

    /// <summary>Returns the subdirectory names in ordinal order.</summary>
    IReadOnlyList<string> ListDirectories();

    /// <summary>Locks the directory until the result is disposed or the process exits. Returns null if it is already locked.</summary>
    IDisposable? TryLock();

    bool IsDiskFullError(IOException error);

    /// <summary>Opens a subdirectory, and creates it if it is missing.</summary>
    IDisk OpenDirectory(string directory);

    /// <summary>Opens a file that exists.</summary>
    /// <exception cref="FileNotFoundException">The file does not exist.</exception>
    IDiskFile OpenFile(string name);

    /// <summary>Creates an empty file, replacing any existing one.</summary>
    IDiskFile CreateFile(string name);

    /// <summary>Creates or replaces a file that reads as zeros, and reserves its space without writing it, if the file system supports that.</summary>
    /// <returns>
    /// False if the space could not be reserved. The caller then fills the file with ordinary writes, which throw a specific error.
    /// </returns>
    bool TryReserveFile(string name, long length);

    /// <summary>Renames a file, atomically replacing any existing target.</summary>
    void Rename(string from, string to);

    /// <summary>Deletes a file if it exists.</summary>
    void Delete(string name);

    /// <summary>Makes the creation, renaming and deletion of files durable (a directory fsync).</summary>
    void FlushDirectory();
}
