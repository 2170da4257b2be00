using Microsoft.Extensions.Logging;
using Mosaik.FileSystem;
using Mosaik.Groups;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Groups.Protocol.Definitions;

namespace Mosaik.Storage.Driver;

/// <summary>
/// Stores a node's groups in the machine directory (docs/protocol/machine-directory.md). Other processes use the same directory, so it has
/// none of the files that belong to one node, such as an identity, a cluster id or a redo log.
/// </summary>
internal sealed class MachineStorage(GroupsContext context, MachineDirectory directories, string name, DiskOverrides overrides) : INodeStorage
{
    private readonly Lock _lock = new();
    private NodeDataDirectory? _dataDirectory;
    private int _hasLoggedPath;

    /// <summary>The level at which the first write logs the path. The default logger prints only warnings.</summary>
    public required LogLevel PathLogLevel { get; init; }

    /// <summary>How the messages of other processes name this one.</summary>
    public required string ProcessName { get; init; }

    /// <summary>The directory, or null until it exists, so that a node without groups creates no files.</summary>
    public NodeDataDirectory? DataDirectory =>
        Volatile.Read(ref _dataDirectory) ?? (directories.List().Contains(name, StringComparer.Ordinal) ? Open() : null);

    public IClusterIdStore? ClusterIds => null;

    /// <summary>Returns the directory, and creates it if necessary.</summary>
    /// <exception cref="StorageException">The directory cannot be created.</exception>
    public NodeDataDirectory Open()
    {
        lock (_lock)
            return _dataDirectory ??= NodeDataDirectory.OpenShared(Create(), overrides, context.Random, context.Scheduler, context.TimeProvider, context.Logger);
    }

    public void LogPath()
    {
        if (Interlocked.Exchange(ref _hasLoggedPath, 1) != 0)
            return;
        var path = directories.GetPath(name);
        StorageLog.StoresOnMachine(context.Logger, PathLogLevel, path);
    }

    public bool TryAnnounceStoredGroups() => false; // the peers read the same directory

    public Task AnnounceClosedGroupsAsync(CancellationToken cancellationToken) => Task.CompletedTask;

    public void RememberRenames(IEnumerable<NameRecord> records)
    {
        // Only a host's own data directory records which names its releases have registered.
    }

    public IDirectoryLock CreateLock(GroupContext group, Func<bool> isLeaving) => new DirectoryLock(group, this, isLeaving);

    public IMemberStorage CreateMemberStorage(GroupContext group, Func<bool> isLeaving)
    {
        _ = Create(); // 'mosaik reset' may have deleted the directory while this node had no group open
        return new MemberStorage(group, Open(), isLeaving);
    }

    public Task StopAsync()
    {
        Volatile.Read(ref _dataDirectory)?.Dispose();
        return Task.CompletedTask;
    }

    private IDisk Create()
    {
        try
        {
            var disk = directories.Open(name);
            _ = disk.OpenDirectory(NodeDataDirectory.GroupsDirectoryName);
            return disk;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw new StorageException(directories.GetPath(name), StorageProblem.Failed, error, "Make the directory writable, or set DataDirectory.");
        }
    }
}
