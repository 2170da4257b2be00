using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using Microsoft.Win32.SafeHandles;

namespace Mosaik.FileSystem.Driver.Apple;

/// <summary>The macOS system calls that the storage layer uses to flush and lock files.</summary>
[UnsupportedOSPlatform("windows")]
internal sealed partial class AppleFiles : UnixFiles
{
    private const int CloseOnExec = 0x1000000;

    // F_FULLFSYNC is needed because fsync does not flush the drive's write cache (see fsync(2)).
    private const int FullFsync = 51;

    // ENOTTY, ENOTSUP and EOPNOTSUPP.
    private const int InappropriateIoctl = 25, NotSupported = 45, OperationNotSupported = 102;

    protected override int WouldBlock => 35;

    protected override int QuotaExceeded => 69;

    // open returns an int. If it were marshaled directly as a handle, -1 would not be recognized as an error.
    protected override SafeFileHandle OpenDirectory(string path) => Open(path, CloseOnExec) is >= 0 and var descriptor
        ? new SafeFileHandle(descriptor, ownsHandle: true)
        : new SafeFileHandle(-1, ownsHandle: false);

    protected override int SyncFile(SafeFileHandle file) => FlushFully(file);

    protected override int SyncDirectory(SafeFileHandle directory) => FlushFully(directory);

    protected override int Lock(SafeFileHandle file, int operation) => Flock(file, operation);

    /// <summary>
    /// Uses F_FULLFSYNC, or fsync on file systems that lack it. There is no fallback after an I/O error, because a second flush may report
    /// success for lost data.
    /// </summary>
    private static int FlushFully(SafeFileHandle file)
    {
        var result = Fcntl(file, FullFsync);
        return result < 0 && Marshal.GetLastPInvokeError() is InvalidArgument or InappropriateIoctl or NotSupported or OperationNotSupported
            ? Fsync(file)
            : result;
    }

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    private static partial int Fsync(SafeFileHandle file);

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags);

    [LibraryImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    private static partial int Fcntl(SafeFileHandle file, int command);

    [LibraryImport("libc", EntryPoint = "flock", SetLastError = true)]
    private static partial int Flock(SafeFileHandle file, int operation);
}
