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

    protected override int WouldBlock => 35;

    protected override int OverQuota => 69;

    // The descriptor is an int: taken as a handle at once, -1 would not be seen as an error.
    protected override SafeFileHandle OpenFolder(string path) => Open(path, CloseOnExec) is >= 0 and var number
        ? new SafeFileHandle(number, ownsHandle: true)
        : new SafeFileHandle(-1, ownsHandle: false);

    protected override int FlushContent(SafeFileHandle file) => Control(file, FullFsync);

    protected override int FlushFolder(SafeFileHandle folder) => Control(folder, FullFsync);

    protected override int Lock(SafeFileHandle file, int operation) => LockFile(file, operation);

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Open(string path, int flags);

    [LibraryImport("libc", EntryPoint = "fcntl", SetLastError = true)]
    private static partial int Control(SafeFileHandle file, int command);

    [LibraryImport("libc", EntryPoint = "flock", SetLastError = true)]
    private static partial int LockFile(SafeFileHandle file, int operation);
}
