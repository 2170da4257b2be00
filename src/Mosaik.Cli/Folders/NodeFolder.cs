using Mosaik.Groups.Persistence.Driver;
using Mosaik.Groups.Persistence.Protocol;
using Mosaik.Primitives;
using Mosaik.Storage.Driver;

namespace Mosaik.Cli.Folders;

/// <summary>A data directory from outside (docs/protocol/storage.md). Nothing here makes or changes a file, but for the lock.</summary>
/// <param name="Path">The directory.</param>
/// <param name="Peer">Whose it is.</param>
/// <param name="Network">In which network.</param>
internal sealed record NodeFolder(string Path, PeerId Peer, NetworkId Network)
{
    /// <summary>Whether the node has made its key itself; otherwise it is given one at every start.</summary>
    public bool HasKey => File.Exists(System.IO.Path.Combine(Path, "key"));

    /// <summary>Whether somebody has the lock.</summary>
    public bool IsInUse
    {
        get
        {
            var path = System.IO.Path.Combine(Path, "lock");
            try
            {
                File.OpenHandle(path, FileMode.Open, FileAccess.Read, FileShare.ReadWrite).Dispose();
                return false;
            }
            catch (IOException)
            {
                return File.Exists(path);
            }
        }
    }

    /// <summary>The groups that have a folder, ascending.</summary>
    public IReadOnlyList<GroupId> Groups => System.IO.Path.Combine(Path, DataFolder.GroupsName) is var groups && Directory.Exists(groups)
        ? [.. Directory.EnumerateDirectories(groups).Select(System.IO.Path.GetFileName).OfType<string>().Where(IsId).Select(GroupId.From).Order()]
        : [];

    /// <summary>A directory that a node has used.</summary>
    public static NodeFolder Open(string path) => Find(path) ?? throw new ToolException(Directory.Exists(path)
        ? $"'{path}' is not a data directory: it has no file named 'node'; use the directory that the node "
            + "is started with"
        : $"the directory '{path}' does not exist");

    /// <summary>Null where no node has been.</summary>
    public static NodeFolder? Find(string path)
    {
        const string name = "node";
        using var folder = FrozenFolder.OfText(path, name);
        if (TextFile.Read(folder, name, "peer", "network") is not { } values)
            return null;
        return new NodeFolder(
            path,
            PeerId.TryParse(values["peer"], out var peer) ? peer : throw TextFile.Broken(name, "peer"),
            IsId(values["network"]) ? NetworkId.From(values["network"]) : throw TextFile.Broken(name, "network"));
    }

    /// <summary>The folder of a group.</summary>
    public string PathOf(GroupId group) => System.IO.Path.Combine(Path, DataFolder.GroupsName, group.ToString());

    /// <summary>Keeps the node from starting.</summary>
    public IDisposable Lock() =>
        new SystemDisk(Path).TryLock() ?? throw new ToolException(
            $"'{Path}' is in use by a running node; stop it first");

    /// <summary>The one group that a word means: the beginning of its id, its name, or the type of a machine.</summary>
    public GroupId Choose(string word)
    {
        var store = StoreId.From(word).ToString();
        return Groups.Where(id => GroupWord.Begins(id, word) || (AboutOf(id) is { } about
                && (about.Name == word || about.Label == word || about.Label.Contains(store, StringComparison.Ordinal))))
            .ToArray() switch
        {
            [var one] => one,
            [] => throw new ToolException($"'{Path}' has no group '{word}'; run 'mosaik group list' to see its groups"),
            var several => throw new ToolException(
                $"'{word}' matches several groups; use one of these ids: {string.Join(", ", several)}"),
        };
    }

    /// <summary>The description of a group; null when that cannot be read, which whoever reads the folder is told.</summary>
    public GroupFile? AboutOf(GroupId group)
    {
        try
        {
            using var folder = FrozenFolder.OfText(PathOf(group), StoredGroup.AboutName);
            return GroupFile.Read(folder);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    private static bool IsId(string text) => text.Length == 2 * UniqueId.Length && text.All(char.IsAsciiHexDigitLower);
}
