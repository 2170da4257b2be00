using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using Microsoft.Win32.SafeHandles;

namespace Mosaik.FileSystem.Driver.Linux;

/// <summary>The Linux system calls that the storage layer uses to flush and lock files.</summary>
[UnsupportedOSPlatform("windows")]
internal sealed partial class LinuxFiles : UnixFiles
{
    private const int CloseOnExec = 0x80000; // O_CLOEXEC

    protected override int WouldBlock => 11; // EWOULDBLOCK

    protected override int QuotaExceeded => 122; // EDQUOT

    // open returns an int. If it were marshaled directly as a handle, -1 would not be recognized as an error.
    protected override SafeFileHandle OpenDirectory(string path) => Open(path, CloseOnExec) is >= 0 and var descriptor
        ? new SafeFileHandle(descriptor, ownsHandle: true)
        : new SafeFileHandle(-1, ownsHandle: false);

    protected override int SyncFile(SafeFileHandle file) => Fdatasync(file);

    protected override int SyncDirectory(SafeFileHandle directory) => Fsync(directory);

    protected override int Lock(SafeFileHandle file, int operation) => Flock(file, operation);

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags);

    [LibraryImport("libc", EntryPoint = "fdatasync", SetLastError = true)]
    private static partial int Fdatasync(SafeFileHandle file);

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    private static partial int Fsync(SafeFileHandle file);

    [LibraryImport("libc", EntryPoint = "flock", SetLastError = true)]
    private static partial int Flock(SafeFileHandle file, int operation);
}
