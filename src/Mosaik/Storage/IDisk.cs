namespace Mosaik.Storage;

/// <summary>
/// One folder on a disk, and all that may be asked of it: nothing else in the runtime touches files that have to last. Calls block.
/// </summary>
/// <remarks>
/// What was written is on the disk after <see cref="IDiskFile.Flush"/>, and a name after <see cref="FlushNames"/>. Until then a power cut
/// may keep or lose every sector and every name for itself, in any order. An error is an <see cref="IOException"/>; after that of a flush
/// nobody can tell what is on the disk, and a second flush may succeed without having written anything.
/// </remarks>
internal interface IDisk
{
    /// <summary>The folder as people know it, for messages.</summary>
    string Path { get; }

    /// <summary>The names of the files in it, in ordinal order.</summary>
    IReadOnlyList<string> List();

    /// <summary>The names of the folders in it, in ordinal order.</summary>
    IReadOnlyList<string> ListFolders();

    /// <summary>Keeps other processes out until the result is disposed, or this one ends; null when another one is in.</summary>
    IDisposable? TryLock();

    /// <summary>Whether an error of this disk says that there is no room.</summary>
    bool IsFull(IOException error);

    /// <summary>The folder of that name inside this one; it is made when it is missing.</summary>
    IDisk Open(string folder);

    /// <summary>Opens a file that exists.</summary>
    /// <exception cref="FileNotFoundException">It does not.</exception>
    IDiskFile OpenFile(string name);

    /// <summary>Makes an empty file, in place of one that has the name already.</summary>
    IDiskFile CreateFile(string name);

    /// <summary>Creates or replaces a file that reads as zeros, and reserves its space without writing it, if the file system supports that.</summary>
    /// <returns>False if the reservation has failed. Writing the file instead then reports the cause.</returns>
    bool TryReserveFile(string name, long length);

    /// <summary>Gives a file another name. One that has it already is replaced at once, never seen in part.</summary>
    void Rename(string from, string to);

    /// <summary>Removes a file; without effect when there is none.</summary>
    void Delete(string name);

    /// <summary>Puts the names on the disk as they are now.</summary>
    void FlushNames();
}
