using System.Text;
using Mosaik.FileSystem;
using Mosaik.Groups.Driver;
using Mosaik.Groups.Driver.Ports;
using Mosaik.Primitives;
using Mosaik.Storage.Protocol;
using Mosaik.Waiting;

namespace Mosaik.Storage.Driver;

/// <summary>
/// Locks one group's directory in the machine directory (docs/protocol/machine-directory.md#the-lock). The holder writes a file that names
/// its process. That file also shows the holder whether somebody has deleted the directory, and with it the locked file.
/// </summary>
internal sealed class DirectoryLock(GroupContext context, MachineStorage storage, Func<bool> isLeaving) : IDirectoryLock
{
    private const string HolderFileName = "holder";
    private const int MaxHolderBytes = 512;

    private readonly DiskJobTracker _jobs = new(context, storage.Open().Workers, isLeaving);
    private readonly Lock _lock = new(); // orders a release against an attempt that is running on a disk thread
    private volatile Hold? _hold;
    private int _releaseCount;
    private DiskJob? _probe;

    public bool IsHeld => _hold?.Group == context.GroupId;

    public string? Obstacle { get => Volatile.Read(ref field); private set => Volatile.Write(ref field, value); }

    /// <summary>Returns the description of the process that has last locked a group's directory.</summary>
    public static string DescribeHolder(IDisk directory) =>
        ReadHolder(directory).Split('\n') is [{ Length: > 0 } process, _] ? SettingText.Visible(process) : "another process";

    public async Task TryAcquireAsync()
    {
        while (_probe is not null)
        {
            Advance();
            if (_probe is not null)
                await _jobs.WaitAsync(Timeout.InfiniteTimeSpan).ConfigureAwait(false);
        }

        if (IsHeld)
            return;
        Release(); // the lock of another group id
        await _jobs.RunAsync(CreateProbe(), opensGroup: true).ConfigureAwait(false);
    }

    public void StartProbe()
    {
        if (_probe is null)
            _jobs.Start(_probe = new DiskJob(CreateProbe()));
    }

    public void Advance()
    {
        _jobs.ProcessCompleted();
        if (_probe is not { IsDone: true } probe)
            return;
        _probe = null;
        if (probe.Error is { } error)
            throw error is IOException ? storage.Open().ToStorageException(storage.Open().GetGroupPath(context.GroupId), error) : error;
    }

    public void Verify()
    {
        if (_hold is { } hold && !string.Equals(ReadHolder(hold.Directory), hold.Text, StringComparison.Ordinal))
            throw new IOException("The directory was deleted while this process was using it. Stop all processes of the network before you delete its data.");
    }

    public void OnFirstWrite() => storage.LogPath();

    public void Release()
    {
        Hold? hold;
        lock (_lock)
        {
            (hold, _hold) = (_hold, null);
            _releaseCount++;
        }

        if (hold is null)
            return;

        // A journal whose disk hangs is closed in the background, and no other process may open its files before that.
        var (free, endReservation) = storage.Open().Reserve(hold.Group);
        context.Scheduler.Post(async () =>
        {
            await free.ConfigureAwait(false);
            hold.Handle.Dispose();
            endReservation();
        });
    }

    // Returns an empty text if there is no file. A reader may also see a part of the file, because it is not replaced atomically.
    private static string ReadHolder(IDisk directory)
    {
        try
        {
            using var file = directory.OpenFile(HolderFileName);
            Span<byte> bytes = stackalloc byte[MaxHolderBytes];
            file.Read(0, bytes);
            return Encoding.UTF8.GetString(bytes.TrimEnd((byte)0));
        }
        catch (IOException error) when (error is FileNotFoundException or DirectoryNotFoundException)
        {
            return "";
        }
    }

    private Action CreateProbe()
    {
        var (group, releaseCount) = (context.GroupId, _releaseCount);
        return IsHeld ? static () => { } : () => Acquire(group, releaseCount); // every job starts with Verify
    }

    private void Acquire(GroupId group, int releaseCount)
    {
        var data = storage.Open();
        IDisposable? handle = null;
        try
        {
            var directory = data.GroupsDirectory.OpenDirectory($"{group}");

            // A member that may not create the group must not keep another process from creating it.
            if (!context.Options.AllowBootstrap && (GroupFile.Read(directory) is not { } file || !DirectoryProbe.Run(directory, file).HasEntries))
                return;
            handle = directory.TryLock();
            Obstacle = handle is null ? $"{DescribeHolder(directory)} holds its directory but does not answer; resume or stop that process" : null;
            if (handle is null)
                return;
            var text = FormattableString.Invariant($"process {storage.ProcessName}\n{context.LocalId}");
            using (var holderFile = directory.CreateFile(HolderFileName))
                holderFile.Write(0, Encoding.UTF8.GetBytes(text));
            lock (_lock)
            {
                if (_releaseCount == releaseCount)
                    (_hold, handle) = (new Hold(group, directory, handle, text), null);
            }
        }
        catch (IOException error) when (data.GroupsDirectory.IsDiskFullError(error))
        {
            Obstacle = $"the disk of '{data.GroupsDirectory.Path}' is full; free some space";
        }
        catch (Exception error) when (error is IOException or UnauthorizedAccessException)
        {
            throw data.ToStorageException(data.GetGroupPath(group), error);
        }
        finally
        {
            handle?.Dispose();
        }
    }

    private sealed record Hold(GroupId Group, IDisk Directory, IDisposable Handle, string Text);
}
