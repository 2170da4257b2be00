using Mosaik.FileSystem.Driver;
using Mosaik.Primitives;
using Mosaik.Storage.Driver;
using Mosaik.Storage.Protocol;
using Mosaik.Storage.Protocol.Redo;

namespace Mosaik.Cli.DataDirectories;

/// <summary>Inspects a node's data directory (docs/protocol/storage.md). Only <see cref="Lock"/> changes files.</summary>
/// <remarks>Each Raft group has a subdirectory. After a crash, a group's latest writes may be only in the redo log that all groups share.</remarks>
internal sealed record NodeDirectory(string Path, PeerId Peer, NetworkId Network)
{
    /// <summary>Whether the directory stores a generated identity key. Otherwise the key comes from the node's configuration.</summary>
    public bool HasIdentityKey => File.Exists(System.IO.Path.Combine(Path, "key"));

    /// <summary>Whether a process holds the directory's lock.</summary>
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

    /// <summary>The ids of the stored groups, in ascending order.</summary>
    public IReadOnlyList<GroupId> GroupIds => System.IO.Path.Combine(Path, NodeDataDirectory.GroupsDirectoryName) is var groups && Directory.Exists(groups)
        ? [.. Directory.EnumerateDirectories(groups).Select(System.IO.Path.GetFileName).OfType<string>().Where(IsId).Select(GroupId.From).Order()]
        : [];

    /// <summary>Opens a data directory or a machine directory for reading its groups. A machine directory names no node and no network.</summary>
    public static NodeDirectory OpenToRead(string path) => MachineDirectory.IsAt(path) ? new(path, Peer: default, Network: default) : Open(path);

    /// <summary>Opens a data directory. Throws if the path is not a data directory.</summary>
    public static NodeDirectory Open(string path) => Find(path) ?? throw new ToolException(Directory.Exists(path)
        ? $"'{path}' is not a data directory: it has no file named 'node'; use the directory that the node is started with"
        : $"the directory '{path}' does not exist");

    /// <summary>Opens a data directory, or returns null if no node has initialized it.</summary>
    public static NodeDirectory? Find(string path)
    {
        const string name = "node";
        using var directory = FrozenDirectory.CaptureTextFile(path, name);
        if (TextFile.Read(directory, name, "peer", "network") is not { } values)
            return null;
        return new NodeDirectory(
            path,
            PeerId.TryParse(values["peer"], out var peer) ? peer : throw TextFile.CreateInvalidLineError(name, "peer"),
            IsId(values["network"]) ? NetworkId.From(values["network"]) : throw TextFile.CreateInvalidLineError(name, "network"));
    }

    public string GetGroupPath(GroupId group) => System.IO.Path.Combine(Path, NodeDataDirectory.GroupsDirectoryName, group.ToString());

    /// <summary>Captures a read-only view of a group's files, including the writes that a crash has left in the redo log only.</summary>
    public FrozenDirectory CaptureGroup(GroupId group) => FrozenDirectory.Capture(GetGroupPath(group), ReadRedoLog().Where(record => record.Group == group));

    /// <summary>Prepares the directory for modification: locks it, which prevents the node from starting, and replays its redo log.</summary>
    public IDisposable Lock()
    {
        var root = new SystemDisk(Path);
        var directoryLock = root.TryLock() ?? throw new ToolException($"'{Path}' is in use by a running node; stop it first");
        try
        {
            RedoReplay.Recover(root, root.OpenDirectory(NodeDataDirectory.GroupsDirectoryName));
            return directoryLock;
        }
        catch
        {
            directoryLock.Dispose();
            throw;
        }
    }

    /// <summary>Returns the single group that matches an id prefix, a name or a state machine type.</summary>
    public GroupId ResolveGroup(string text)
    {
        return FindGroups(text) switch
        {
            [var match] => match,
            [] => throw new ToolException($"'{Path}' has no group '{text}'; run 'mosaik group list' to see its groups"),
            var matches => throw new ToolException($"'{text}' matches several groups; use one of these ids: {string.Join(", ", matches)}"),
        };
    }

    public GroupId[] FindGroups(string text)
    {
        var collectionId = StoreId.From(text).ToString();
        return [.. GroupIds.Where(id => GroupIdPrefix.Matches(id, text) || MatchesMetadata(id))];

        // The label is the state machine's type, or a description of a collection that contains the collection's id.
        bool MatchesMetadata(GroupId id) => TryReadMetadata(id) is { } metadata
            && (metadata.Name == text || metadata.Label == text || metadata.Label.Contains(collectionId, StringComparison.Ordinal));
    }

    /// <summary>Returns null if the metadata is unreadable. The error is reported when the caller reads the whole group.</summary>
    public GroupFile? TryReadMetadata(GroupId group)
    {
        try
        {
            using var directory = FrozenDirectory.CaptureTextFile(GetGroupPath(group), StoredGroup.MetadataFileName);
            return GroupFile.Read(directory);
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            return null;
        }
    }

    private List<RedoRecord> ReadRedoLog()
    {
        using var root = FrozenDirectory.CaptureTextFile(Path, RedoFence.NodeFileName);

        // The redo log is in effect only if the node's metadata file says so (RedoFence). A running node's log can be ignored too,
        // because that node also writes everything to the groups' files.
        if (!RedoFence.IsSet(root) || IsInUse)
            return [];
        var path = System.IO.Path.Combine(Path, RedoLog.FileName);
        using var file = File.Exists(path) ? new SystemFile(path, FileAccess.Read) : null;
        return RedoReplay.Read(file);
    }

    private static bool IsId(string text) => text.Length == 2 * UniqueId.Length && text.All(char.IsAsciiHexDigitLower);
}
