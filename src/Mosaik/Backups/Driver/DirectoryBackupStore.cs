using System.Runtime.CompilerServices;
using Mosaik.Backups.Protocol;
using Mosaik.FileSystem.Driver;
using Mosaik.Storage.Driver;

namespace Mosaik.Backups.Driver;

/// <summary>
/// Stores each object as a file. The parent of the directory plays the role of a bucket and is never created, so that a missing volume
/// does not look like an empty backup.
/// </summary>
internal sealed class DirectoryBackupStore(string path, TaskScheduler scheduler) : BackupStore
{
    private const string MarkerFile = "mosaik-backup", StagingDirectory = "tmp";
    private const int MaxPendingRequests = 1024;

    private static readonly TimeSpan MaxTemporaryFileAge = TimeSpan.FromDays(1);

    private readonly string _root = Path.TrimEndingDirectorySeparator(Path.GetFullPath(path));

    // The store has its own threads, so that a hung backup volume cannot delay the write-ahead logs.
    private readonly DiskWorkers _workers = new(scheduler, latency: null);
    private readonly Lock _createLock = new();
    private int _pendingRequestCount;
    private bool _hasRemovedAbandonedFiles;

    /// <summary>Whether requests fail while the directory looks like a mount point without its volume.</summary>
    public bool ChecksMount { get; set; }

    /// <summary>The node's data directory, or null. A new backup whose parent contains that directory has no separate volume.</summary>
    public string? DataDirectory { get; set; }

    public override Task<bool> TryCreateAsync(string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken) => RunAsync(
        () =>
        {
            // File.Move checks for an existing file in a separate step on Unix, so only a lock makes the creation exclusive.
            // The first lock excludes other threads, and the directory's lock file excludes other processes.
            lock (_createLock)
            {
                _ = new SystemDisk(GetPath(StagingDirectory)); // a root with only the lock file would look like an unused mount point
                using var directoryLock = new SystemDisk(_root).TryLock() ?? throw new IOException($"Another process is creating an object in '{_root}'.");
                return !File.Exists(GetPath(name)) && Write(name, content.Span);
            }
        },
        cancellationToken);

    public override Task WriteAsync(string name, ReadOnlyMemory<byte> content, CancellationToken cancellationToken) =>
        RunAsync(() => Write(name, content.Span), cancellationToken);

    public override Task<byte[]?> ReadAsync(string name, CancellationToken cancellationToken) => RunAsync(
        () => IgnoreMissing(() =>
        {
            using var file = new SystemFile(GetPath(name), FileAccess.Read);
            if (file.Length > MaxObjectBytes)
                throw new IOException($"'{GetPath(name)}' is too large for a backup object.");
            var bytes = new byte[file.Length];
            file.Read(0, bytes);
            return bytes;
        }),
        cancellationToken);

    public override async IAsyncEnumerable<StoredObject> ListAsync(string prefix, [EnumeratorCancellation] CancellationToken cancellationToken)
    {
        foreach (var entry in await RunAsync(() => IgnoreMissing(() => ListDirectory(prefix)), cancellationToken).ConfigureAwait(false) ?? [])
        {
            if (!entry.Name.EndsWith('/'))
            {
                yield return entry;
                continue;
            }

            await foreach (var nestedEntry in ListAsync(entry.Name, cancellationToken).ConfigureAwait(false))
                yield return nestedEntry;
        }
    }

    public override Task DeleteAsync(string name, CancellationToken cancellationToken) => RunAsync(
        () => IgnoreMissing(() =>
        {
            var file = new FileInfo(GetPath(name));
            file.Delete();
            // Also delete the parent directories below the root that have become empty.
            var directory = file.Directory;
            while (directory is not null && directory.FullName.Length > _root.Length && !directory.EnumerateFileSystemInfos().Any())
            {
                directory.Delete();
                directory = directory.Parent;
            }

            return file; // unused, but IgnoreMissing needs a result
        }),
        cancellationToken);

    public override void Dispose() => _workers.Close();

    private static bool HasBackup(string directory) =>
        File.Exists(Path.Combine(directory, BackupNames.OwnerObject)) || Directory.Exists(Path.Combine(directory, BackupNames.IndexRootPrefix));

    private bool IsBackupVolume(string directory) => File.Exists(Path.Combine(directory, MarkerFile)) || Directory.EnumerateDirectories(directory).Any(HasBackup)
        || (DataDirectory is { Length: > 0 } data && directory != Path.GetPathRoot(directory)
            && Path.GetFullPath(data).StartsWith(directory + Path.DirectorySeparatorChar, StringComparison.Ordinal));

    // File.Exists and Directory.Exists cannot be used instead, because they also return false if access is denied.
    private static T? IgnoreMissing<T>(Func<T> request)
        where T : class
    {
        try
        {
            return request();
        }
        catch (IOException error) when (error is FileNotFoundException or DirectoryNotFoundException)
        {
            return null;
        }
    }

    /// <summary>
    /// Only a backup proves that its volume is mounted. A new volume looks like an unused mount point, so the operator must mark it.
    /// The mount table cannot decide this, because a container also mounts a host directory whose own volume is missing.
    /// </summary>
    private string? FindMountDoubt()
    {
        var hasRoot = Directory.Exists(_root);
        var directory = hasRoot ? _root : Path.GetDirectoryName(_root) ?? _root;
        var marker = Path.Combine(directory, MarkerFile);

        // The staging directory is the first part of a backup. An unrelated directory may have that name, so the volume's marker must exist too.
        var isNewBackup = hasRoot && Directory.Exists(GetPath(StagingDirectory));
        return File.Exists(marker) || HasBackup(directory) || ((isNewBackup || !hasRoot) && IsBackupVolume(Path.GetDirectoryName(_root) ?? _root))
            ? null
            : $"'{directory}' looks like a mount point without its volume; mount the backup volume, or create the empty file '{marker}' if the volume is new";
    }

    private string GetPath(string name) => Path.GetFullPath(Path.Combine(_root, name));

    private StoredObject[] ListDirectory(string prefix) =>
    [
        .. new DirectoryInfo(GetPath(prefix)).EnumerateFileSystemInfos()
            .Where(static entry => entry.Exists) // another process may have deleted the entry during the listing
            .Select(entry => entry is FileInfo file ? new StoredObject(prefix + file.Name, file.Length) : new StoredObject($"{prefix}{entry.Name}/", 0))
            .OrderBy(static entry => entry.Name, StringComparer.Ordinal),
    ];

    /// <summary>Writes atomically by renaming a temporary file. Always returns true, because the callers need a result.</summary>
    private bool Write(string name, ReadOnlySpan<byte> content)
    {
        var staging = new SystemDisk(GetPath(StagingDirectory)); // a SystemDisk opens one directory, and creates it if it is missing
        var temporaryName = Path.GetRandomFileName();
        try
        {
            using (var file = staging.CreateFile(temporaryName))
            {
                file.Write(0, content);
                file.Flush();
            }

            RemoveAbandonedFiles(staging.Path);
            var directory = new SystemDisk(GetPath(name + "/.."));
            SystemFiles.Operations.Rename(Path.Combine(staging.Path, temporaryName), GetPath(name));
            directory.FlushDirectory();
            return true;
        }
        finally
        {
            staging.Delete(temporaryName);
        }
    }

    /// <summary>Deletes the temporary files of killed processes. The age is measured with the file system's own clock.</summary>
    private void RemoveAbandonedFiles(string staging)
    {
        if (Interlocked.Exchange(ref _hasRemovedAbandonedFiles, true))
            return;
        var directory = new DirectoryInfo(staging);
        foreach (var file in directory.EnumerateFiles().Where(file => directory.LastWriteTimeUtc - file.LastWriteTimeUtc > MaxTemporaryFileAge))
            file.Delete();
    }

    private async Task<T> RunAsync<T>(Func<T> request, CancellationToken cancellationToken)
    {
        try
        {
            if (Interlocked.Increment(ref _pendingRequestCount) > MaxPendingRequests)
                throw new IOException($"Too many requests are waiting for '{_root}'.");
            T result = default!; // the job assigns the result or throws
            await _workers.RunAsync(() =>
            {
                cancellationToken.ThrowIfCancellationRequested();
                if (Path.GetDirectoryName(_root) is { } parent && !Directory.Exists(parent))
                    throw new DirectoryNotFoundException($"The directory '{parent}' does not exist. Create it, or mount the backup volume there.");
                if (ChecksMount && FindMountDoubt() is { } doubt)
                    throw new BackupException(BackupProblem.Unreachable, doubt);
                result = request();
            }).ConfigureAwait(false);
            return result;
        }
        finally
        {
            Interlocked.Decrement(ref _pendingRequestCount);
        }
    }
}
