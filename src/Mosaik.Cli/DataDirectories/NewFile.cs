using Mosaik.FileSystem;
using Mosaik.FileSystem.Driver;

namespace Mosaik.Cli.DataDirectories;

/// <summary>Creates a file atomically, by writing a temporary file and renaming it. Only the owner can read the file.</summary>
internal static class NewFile
{
    /// <summary>Creates the file.</summary>
    /// <param name="path">The path, which must not exist.</param>
    /// <param name="purpose">A description for error messages, such as "a backup".</param>
    /// <param name="write">Writes the content, and returns its size.</param>
    /// <returns>The size.</returns>
    public static long Write(string path, string purpose, Func<IDiskFile, long> write)
    {
        path = Path.GetFullPath(path);
        if (Path.Exists(path))
            throw new ToolException($"'{path}' already exists, and {purpose} never overwrites a file; choose another name");
        if (Path.GetDirectoryName(path) is not { } parent || !Directory.Exists(parent))
            throw new ToolException($"the parent directory of '{path}' does not exist");
        var (disk, tempName) = (new SystemDisk(parent), $"{Path.GetFileName(path)}.{Guid.NewGuid():N}.tmp");
        try
        {
            long length;
            using (var target = disk.CreateFile(tempName))
            {
                length = write(target);
                target.Flush();
            }

            disk.Rename(tempName, Path.GetFileName(path));
            disk.FlushDirectory();
            return length;
        }
        finally
        {
            disk.Delete(tempName);
        }
    }
}
