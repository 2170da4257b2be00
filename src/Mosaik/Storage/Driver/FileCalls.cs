using Microsoft.Win32.SafeHandles;

namespace Mosaik.Storage.Driver;

/// <summary>
/// The platform-specific file operations of durable storage: create, fsync, rename, delete and lock. They throw <see cref="IOException"/>
/// or <see cref="UnauthorizedAccessException"/>.
/// </summary>
internal abstract class FileCalls
{
    /// <summary>Makes a folder, and those above it, for its owner alone.</summary>
    public abstract void CreateFolder(string path);

    /// <summary>Makes an empty file for its owner alone, in place of one that has the name.</summary>
    public abstract void CreateFile(string path);

    /// <summary>Puts the content of a file on the disk, and its length.</summary>
    public abstract void Flush(SafeFileHandle file, string path);

    /// <summary>Puts the names in a folder on the disk.</summary>
    public abstract void FlushNames(string folder);

    /// <summary>Gives a file another name, in place of one that has it.</summary>
    public abstract void Rename(string from, string to);

    /// <summary>Deletes a file, if it exists.</summary>
    public abstract void Delete(string path);

    /// <summary>Opens a file that nobody else has locked, and locks it until it is closed; null when somebody has.</summary>
    public abstract SafeFileHandle? TryLock(string path);

    /// <summary>Whether an error says that there is no room.</summary>
    public abstract bool IsFull(IOException error);
}
