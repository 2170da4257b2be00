using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using Microsoft.Win32.SafeHandles;

namespace Mosaik.FileSystem.Driver.Linux;

/// <summary>The Linux system calls that the storage layer uses to flush and lock files.</summary>
[UnsupportedOSPlatform("windows")]
internal sealed partial class LinuxFiles : UnixFiles
{
    private const int CloseOnExec = 0x80000;

    protected override int WouldBlock => 11;

    protected override int OverQuota => 122;

    // open returns an int. If it were marshaled directly as a handle, -1 would not be recognized as an error.
    protected override SafeFileHandle OpenFolder(string path) => Open(path, CloseOnExec) is >= 0 and var number
        ? new SafeFileHandle(number, ownsHandle: true)
        : new SafeFileHandle(-1, ownsHandle: false);

    protected override int FlushContent(SafeFileHandle file) => SyncData(file);

    protected override int SyncDirectory(SafeFileHandle folder) => Sync(folder);

    protected override int Lock(SafeFileHandle file, int operation) => LockFile(file, operation);

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags);

    [LibraryImport("libc", EntryPoint = "fdatasync", SetLastError = true)]
    private static partial int SyncData(SafeFileHandle file);

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    private static partial int Sync(SafeFileHandle file);

    [LibraryImport("libc", EntryPoint = "flock", SetLastError = true)]
    private static partial int LockFile(SafeFileHandle file, int operation);
}
