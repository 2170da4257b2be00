using System.Security.Cryptography;
using System.Text;
using Mosaik.FileSystem;
using Mosaik.FileSystem.Driver;
using Mosaik.Groups;
using Mosaik.Networking.Protocol;
using Mosaik.Primitives;

namespace Mosaik.Storage.Driver;

/// <summary>
/// Locates the machine directories of one network (docs/protocol/machine-directory.md#layout). A network has one for each of its keys,
/// which all processes of a user share. Thread-safe, and the calls block.
/// </summary>
/// <param name="location">The parent of the user's machine directories. It is created when the first group is stored.</param>
/// <param name="simulatedRoot">The disk to use instead of that location.</param>
/// <param name="network">The network.</param>
internal sealed class MachineDirectory(string location, IDisk? simulatedRoot, NetworkId network)
{
    private const string DeletedSuffix = ".deleted";

    /// <summary>The location for the current user. Like the rendezvous directory, it ignores XDG_*, which often differs between a terminal and an IDE.</summary>
    public static string DefaultLocation => OperatingSystem.IsWindows()
        ? Path.Combine(GetFolder(Environment.SpecialFolder.LocalApplicationData), "mosaik-data")
        : Path.Combine(GetFolder(Environment.SpecialFolder.UserProfile), ".local", "share", $"mosaik-{Uri.EscapeDataString(GetUserName())}");

    private string Prefix => $"{Convert.ToHexStringLower(network.AsSpan()[..16])}-";

    /// <summary>Whether a path has the name and the layout of a machine directory.</summary>
    public static bool IsAt(string path) => new DirectoryInfo(path).Name.Split('-') is [{ Length: 32 }, "user" or { Length: 16 }]
        && Directory.Exists(Path.Combine(path, NodeDataDirectory.GroupsDirectoryName));

    /// <summary>Returns the name of the directory for a configured key. Without one, the name does not depend on the user key, which may be deleted.</summary>
    public string GetName(string? key) => Prefix + (key is null
        ? "user"
        : Convert.ToHexStringLower(HMACSHA256.HashData(Encoding.UTF8.GetBytes(NetworkKey.Parse(key)), network.AsSpan()).AsSpan(0, 8)));

    /// <summary>Returns the names of the network's existing directories.</summary>
    public IEnumerable<string> List() => simulatedRoot is not null || (Path.IsPathFullyQualified(location) && Directory.Exists(location))
        ? OpenRoot().ListDirectories().Where(name => name.StartsWith(Prefix, StringComparison.Ordinal))
        : [];

    /// <summary>Opens a directory, and creates it if it is missing.</summary>
    public IDisk Open(string name) => OpenRoot().OpenDirectory(name);

    public string GetPath(string name) => Path.Combine(simulatedRoot?.Path ?? location, name);

    /// <summary>Returns the directory of each group with writes that one of the keys has stored, by the fingerprint of the group's name.</summary>
    public Dictionary<string, string> FindWrittenGroups(IEnumerable<string?> keys)
    {
        Dictionary<string, string> groups = new(StringComparer.Ordinal);
        foreach (var name in List().Intersect(keys.Select(GetName), StringComparer.Ordinal))
        {
            var index = new GroupFileIndex(Open(name).OpenDirectory(NodeDataDirectory.GroupsDirectoryName));
            foreach (var (_, file) in index.Find(static file => file is { Label: not nameof(NoOp), History.AwaitsFirstWrite: false }))
                groups.TryAdd(file.DefinitionFingerprint ?? "", GetPath(name));
        }

        return groups;
    }

    /// <summary>Deletes the network's directories from the real file system. Returns the process that prevents this, or null.</summary>
    public string? Delete()
    {
        List<IDisposable> locks = [];
        try
        {
            foreach (var groups in List().Select(name => Open(name).OpenDirectory(NodeDataDirectory.GroupsDirectoryName)))
            {
                foreach (var group in groups.ListDirectories().Select(groups.OpenDirectory))
                {
                    if (group.TryLock() is not { } handle)
                        return DirectoryLock.DescribeHolder(group);
                    locks.Add(handle);
                }
            }

            // Renaming first makes the deletion atomic. Windows refuses to rename a directory in which any process has an open file.
            if (OperatingSystem.IsWindows())
                locks.ForEach(static handle => handle.Dispose());
            DeleteRenamed(); // left by an interrupted deletion
            foreach (var path in List().Select(GetPath))
                Directory.Move(path, path + DeletedSuffix);
        }
        finally
        {
            locks.ForEach(static handle => handle.Dispose());
        }

        DeleteRenamed();
        return null;
    }

    private void DeleteRenamed()
    {
        foreach (var name in List().Where(static name => name.EndsWith(DeletedSuffix, StringComparison.Ordinal)))
            Directory.Delete(GetPath(name), recursive: true);
    }

    // Every node looks for its machine directory. An image without /etc/passwd is treated like one that does not list the user.
    private static string GetUserName()
    {
        try
        {
            return Environment.UserName;
        }
        catch (IOException)
        {
            return "";
        }
    }

    private static string GetFolder(Environment.SpecialFolder folder) => Environment.GetFolderPath(folder, Environment.SpecialFolderOption.DoNotVerify);

    private IDisk OpenRoot() => simulatedRoot ?? new SystemDisk(location);
}
