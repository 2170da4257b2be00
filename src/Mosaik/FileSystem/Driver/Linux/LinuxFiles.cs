using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using Microsoft.Win32.SafeHandles;

namespace Mosaik.FileSystem.Driver.Linux;

/// <summary>The Linux system calls that the storage layer uses to flush and lock files.</summary>
[UnsupportedOSPlatform("windows")]
internal sealed partial class LinuxFiles : UnixFiles
{
    private const int CloseOnExec = 0x80000; // O_CLOEXEC
    private const int WorkingDirectory = -100; // AT_FDCWD
    private const uint ModeAndOwner = 0x1a; // STATX_MODE | STATX_UID | STATX_GID

    protected override int WouldBlock => 11; // EWOULDBLOCK

    protected override int QuotaExceeded => 122; // EDQUOT

    public override string DescribeAccess(string path)
    {
        var user = $"The process runs as uid {GetEffectiveUser()}{(Environment.UserName is [_, ..] name ? $" ({name})" : "")}";
        Span<uint> status = stackalloc uint[64]; // struct statx is the same on all architectures, unlike struct stat
        try
        {
            return Statx(WorkingDirectory, path, flags: 0, ModeAndOwner, status) == 0
                ? $"{user}, and '{path}' belongs to uid {status[5]} and gid {status[6]} with mode {Convert.ToString(status[7] & 0xfff, 8)}"
                : user;
        }
        catch (EntryPointNotFoundException)
        {
            return user; // musl before 1.2.5
        }
    }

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

    [LibraryImport("libc", EntryPoint = "geteuid")]
    private static partial uint GetEffectiveUser();

    [LibraryImport("libc", EntryPoint = "statx", StringMarshalling = StringMarshalling.Utf8)]
    private static partial int Statx(int directory, string path, int flags, uint mask, Span<uint> status);
}
