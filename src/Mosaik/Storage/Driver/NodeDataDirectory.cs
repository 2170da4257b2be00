using Microsoft.Extensions.Logging;
using Microsoft.Extensions.Logging.Abstractions;
using Mosaik.Diagnostics;
using Mosaik.FileSystem;
using Mosaik.FileSystem.Driver;
using Mosaik.Groups;
using Mosaik.Networking;
using Mosaik.Primitives;
using Mosaik.Quic;
using Mosaik.Storage.Protocol;
using Mosaik.Storage.Protocol.Redo;
using Mosaik.Waiting;

namespace Mosaik.Storage.Driver;

/// <summary>The data directory of a node: its lock, its identity, and its groups' directories (docs/protocol/storage.md). Thread-safe.</summary>
internal sealed class NodeDataDirectory(
    IDisk groupsDirectory, IDisposable? directoryLock, SecretKey? key, JournalLimits limits, TaskScheduler scheduler) : IDisposable
{
    public const string GroupsDirectoryName = "groups";

    private const string OptionName = "NetworkOptions.DataDirectory";
    private const string KeyFileName = "key";
    private const string NodeFileName = RedoFence.NodeFileName; // records the node and the network to which the directory belongs

    private readonly Lock _lock = new();

    // The latest reservation of each group's directory. The value completes when that reservation is released.
    private readonly Dictionary<GroupId, Completion> _reservations = [];
    private bool _isDisposed;

    /// <summary>The node's identity key, or null in the machine directory.</summary>
    public SecretKey? Key { get; } = key;

    public required IDisk Root { get; init; }

    public IDisk GroupsDirectory { get; } = groupsDirectory;

    public GroupFileIndex GroupFiles { get; } = new(groupsDirectory);

    public required DiskWorkers Workers { get; init; }

    public required SharedFlusher Flusher { get; init; }

    public JournalLimits Limits { get; } = limits;

    /// <summary>
    /// Locks the data directory, and reads or creates the node's identity. Returns null if the node has no data directory. If
    /// <paramref name="key"/> is null, the directory's key is used, or a new key is created. Only tests set <paramref name="overrides"/>.
    /// </summary>
    /// <exception cref="MosaikConfigurationException">The directory is in use, or belongs to another node or network.</exception>
    /// <exception cref="StorageException">The directory cannot be read or written.</exception>
    public static NodeDataDirectory? Open(
        string? path, DiskOverrides overrides, NetworkId network, SecretKey? key, RandomSource random, TaskScheduler scheduler,
        TimeProvider? time = null, ILoggerFactory? loggers = null)
    {
        IDisposable? directoryLock = null;
        var disk = overrides.Disk;
        try
        {
            disk ??= path is null ? null : new SystemDisk(path);
            if (disk is null)
                return null;
            directoryLock = disk.TryLock() ?? throw new MosaikConfigurationException(
                OptionName, $"'{disk.Path}' is in use by another node; give each node its own data directory")
            {
                LockedDirectory = disk.Path,
            };
            key = LoadOrCreateIdentity(disk, network, key, random);
            var groupsDirectory = disk.OpenDirectory(GroupsDirectoryName);

            // After a crash, the latest writes may be only in the redo log that all groups share, so copy them into the groups' own logs.
            // This also fsyncs the directory, which a killed process may have changed without an fsync.
            var logger = new GuardedLogger(loggers?.CreateLogger("Mosaik.Groups") ?? NullLogger.Instance);
            ReplayOrRepairRedoLog(disk, groupsDirectory, key.PeerId, logger);
            var workers = new DiskWorkers(scheduler, overrides.Latency);
            var flusher = new SharedFlusher(disk, overrides.Limits, workers.Start, time ?? TimeProvider.System, random, logger);
            var directory = new NodeDataDirectory(groupsDirectory, directoryLock, key, overrides.Limits, scheduler)
            {
                Root = disk,
                Workers = workers,
                Flusher = flusher,
            };
            directoryLock = null; // the new object owns the lock now
            return directory;
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            var problem = error is JournalDamagedException ? StorageProblem.Damaged : StorageProblem.Failed;
            if (error is IOException io && disk is not null && disk.IsDiskFullError(io))
                problem = StorageProblem.Full;
            throw new StorageException(disk?.Path ?? path!, problem, error, SuggestFix(disk?.Path ?? path!, error)); // disk or path is set
        }
        finally
        {
            directoryLock?.Dispose();
        }
    }

    /// <summary>Opens a directory that several processes use. It stores no identity, and its groups never share a redo log.</summary>
    public static NodeDataDirectory OpenShared(IDisk disk, DiskOverrides overrides, RandomSource random, TaskScheduler scheduler, TimeProvider time, ILogger logger)
    {
        var workers = new DiskWorkers(scheduler, overrides.Latency);
        return new(disk.OpenDirectory(GroupsDirectoryName), directoryLock: null, key: null, overrides.Limits, scheduler)
        {
            Root = disk,
            Workers = workers,
            Flusher = new SharedFlusher(disk, overrides.Limits with { SharedFlushThreshold = int.MaxValue }, workers.Start, time, random, logger),
        };
    }

    /// <summary>Reserves a group's directory for exclusive use. An earlier instance of the group may still be writing to it.</summary>
    /// <returns>A task that completes when the directory is free, and the action that releases the reservation.</returns>
    public (Task Free, Action Release) Reserve(GroupId group)
    {
        var reservation = new Completion(scheduler);
        lock (_lock)
        {
            var availableTask = _reservations.TryGetValue(group, out var previous) ? previous.WaitAsync().AsTask() : Task.CompletedTask;
            _reservations[group] = reservation;
            return (availableTask, () => Release(group, reservation));
        }
    }

    public string GetGroupPath(GroupId group) => Path.Combine(GroupsDirectory.Path, $"{group}");

    public StorageException ToStorageException(string path, Exception error) => new(path, error switch
    {
        JournalDamagedException => StorageProblem.Damaged,
        JournalFormatException => StorageProblem.NewerFormat,
        StaleCopyException => StorageProblem.OldCopy,
        IOException io when GroupsDirectory.IsDiskFullError(io) => StorageProblem.Full,
        _ => StorageProblem.Failed,
    }, error, SuggestFix(path, error));

    /// <summary>Releases the directory's lock as soon as no group has a reservation.</summary>
    public void Dispose()
    {
        lock (_lock)
        {
            _isDisposed = true;
            CloseIfUnused();
        }
    }

    private static void ReplayOrRepairRedoLog(IDisk disk, IDisk groupsDirectory, PeerId localId, ILogger logger)
    {
        try
        {
            RedoReplay.Recover(disk, groupsDirectory);
        }
        catch (JournalDamagedException damage)
        {
            if (RedoRepair.Run(disk, groupsDirectory, localId) is [_, ..] soleCopies)
            {
                var names = string.Join(", ", soleCopies.Take(3).Select(static name => $"'{SettingText.Visible(name)}'")) + (soleCopies.Count > 3 ? " and others" : "");
                throw new StorageException(disk.Path, StorageProblem.Damaged, damage,
                    $"No other voter has the data of {names}, so this node cannot copy it. Either restore a backup into an empty data directory, or "
                    + "accept the loss of the last seconds before the crash: keep a copy of the directory, rename its file 'node.unfenced' to 'node', and restart. "
                    + "The node then copies all other groups from their voters.");
            }

            StorageLog.RedoLogLost(logger, disk.Path);
        }
    }

    // A directory that could not be created is explained by its nearest existing ancestor.
    private static string? SuggestFix(string path, Exception error)
    {
        if (error is not UnauthorizedAccessException)
            return null;
        var directory = new DirectoryInfo(path);
        while (directory is { Exists: false, Parent: { } parent })
            directory = parent;
        return $"{SystemFiles.Operations.DescribeAccess(directory.FullName)}. "
            + "Make the directory and its files writable for that user (chown, or fsGroup in Kubernetes), and restart.";
    }

    private static SecretKey LoadOrCreateIdentity(IDisk disk, NetworkId network, SecretKey? configuredKey, RandomSource random)
    {
        var nodeFile = TextFile.Read(disk, NodeFileName, "peer", "network");
        var key = configuredKey ?? ReadKey(disk);
        if (key is null && nodeFile is not null)
            throw CreateConfigurationError(disk, $"belongs to node {nodeFile["peer"]} but "
                + "does not contain its key; set NetworkOptions.SecretKey to the key that was used before");
        if (key is null)
        {
            key = SecretKey.Random(random);
            TextFile.WriteText(disk, KeyFileName, key.ToSecretText() + "\n");
        }

        if (nodeFile is null)
            TextFile.Write(disk, NodeFileName, ("peer", $"{key.PeerId}"), ("network", $"{network}"));
        else if (nodeFile["peer"] != $"{key.PeerId}")
            throw CreateConfigurationError(disk, $"belongs to node {nodeFile["peer"]}, "
                + $"but this node is {key.PeerId}; use that node's SecretKey or another data directory");
        else if (nodeFile["network"] != $"{network}")
            throw CreateConfigurationError(disk, $"belongs to network {nodeFile["network"]}, "
                + $"but this node is in network {network}; if the network's name has changed, for example with the name of the application, "
                + "restore it (Mosaik:Network), and otherwise give each network its own data directory");
        return key;
    }

    private static SecretKey? ReadKey(IDisk disk) => TextFile.ReadText(disk, KeyFileName) switch
    {
        null => null,
        var text when SecretKey.TryParse(text.Trim(), out var key) => key,
        _ => throw new IOException($"The file '{KeyFileName}' is corrupted: it does not contain a valid secret key."),
    };

    private static MosaikConfigurationException CreateConfigurationError(IDisk disk, string problem) => new(OptionName, $"'{disk.Path}' {problem}");

    private void Release(GroupId group, Completion reservation)
    {
        try
        {
            lock (_lock)
            {
                if (_reservations.GetValueOrDefault(group) == reservation)
                    _reservations.Remove(group);
                CloseIfUnused();
            }
        }
        finally
        {
            reservation.TrySetResult();
        }
    }

    private void CloseIfUnused()
    {
        if (!_isDisposed || _reservations.Count > 0)
            return;
        Workers.Close();
        directoryLock?.Dispose();
    }
}
