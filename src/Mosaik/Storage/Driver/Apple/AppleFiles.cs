using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using Microsoft.Win32.SafeHandles;

namespace Mosaik.Storage.Driver.Apple;

/// <summary>The calls of macOS.</summary>
[UnsupportedOSPlatform("windows")]
internal sealed partial class AppleFiles : UnixFiles
{
    private const int CloseOnExec = 0x1000000;

    // F_FULLFSYNC: fsync leaves it to the drive when to write (fsync(2)).
    private const int FullFsync = 51;

    // ENOTTY, ENOTSUP and EOPNOTSUPP.
    private const int NoSuchControl = 25, NotSupported = 45, OperationNotSupported = 102;

    protected override int WouldBlock => 35;

    protected override int OverQuota => 69;

    // The descriptor is an int: taken as a handle at once, -1 would not be seen as an error.
    protected override SafeFileHandle OpenFolder(string path) => Open(path, CloseOnExec) is >= 0 and var number
        ? new SafeFileHandle(number, ownsHandle: true)
        : new SafeFileHandle(-1, ownsHandle: false);

    protected override int FlushContent(SafeFileHandle file) => FlushFully(file);

    protected override int FlushFolder(SafeFileHandle folder) => FlushFully(folder);

    protected override int Lock(SafeFileHandle file, int operation) => LockFile(file, operation);

    /// <summary>
    /// Falls back to fsync on file systems that lack F_FULLFSYNC. It does not after an I/O error: a second flush may report success for
    /// data that is lost.
    /// </summary>
    private static int FlushFully(SafeFileHandle file)
    {
        var result = Control(file, FullFsync);
        return result < 0 && Marshal.GetLastPInvokeError() is InvalidArgument or NoSuchControl or NotSupported or OperationNotSupported
            ? Sync(file)
            : result;
    }

    [LibraryImport("libc", EntryPoint = "fsync", SetLastError = true)]
    private static partial int Sync(SafeFileHandle file);

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags);

    [LibraryImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    private static partial int Control(SafeFileHandle file, int command);

    [LibraryImport("libc", EntryPoint = "flock", SetLastError = true)]
    private static partial int LockFile(SafeFileHandle file, int operation);
}
