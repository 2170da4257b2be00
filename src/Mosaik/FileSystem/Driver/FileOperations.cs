using Microsoft.Win32.SafeHandles;

namespace Mosaik.FileSystem.Driver;

/// <summary>
/// The platform-specific file operations of durable storage: create, fsync, rename, delete and lock. They throw <see cref="IOException"/>
/// or <see cref="UnauthorizedAccessException"/>.
/// </summary>
internal abstract class FileOperations
{
    /// <summary>Creates a directory and its parents, with owner-only permissions on Unix.</summary>
    public abstract void CreateDirectory(string path);

    /// <summary>Creates or truncates a file. On Unix, a new file gets owner-only permissions.</summary>
    public abstract void CreateFile(string path);

    /// <summary>Makes the content and length of a file durable.</summary>
    public abstract void Flush(SafeFileHandle file, string path);

    /// <summary>Makes the entries of a directory durable.</summary>
    public abstract void FlushDirectory(string directory);

    /// <summary>Renames a file, replacing any existing target.</summary>
    public abstract void Rename(string from, string to);

    /// <summary>Deletes a file, if it exists.</summary>
    public abstract void Delete(string path);

    /// <summary>Opens a file and locks it exclusively until the handle is closed. Returns null if it is already locked.</summary>
    public abstract SafeFileHandle? TryLock(string path);

    public abstract bool IsDiskFullError(IOException error);

    /// <summary>Says which user this process runs as and, if the system tells, who owns an existing path.</summary>
    public virtual string DescribeAccess(string path) => $"The process runs as the user '{Environment.UserName}'";
}
