using System.Runtime.InteropServices;
using System.Runtime.Versioning;
using Microsoft.Win32.SafeHandles;

namespace Mosaik.FileSystem.Driver;

/// <summary>File operations for Linux and macOS. Native calls ensure that fsync errors are reported and that locks cannot be disabled.</summary>
/// <remarks>
/// <see cref="RandomAccess.FlushToDisk"/> and <see cref="FileStream.Flush(bool)"/> return normally when fsync fails with a disk error (.NET
/// 10.0). The kernel may then mark the pages as clean and let the next fsync succeed, so the first error must not be missed. The runtime's
/// file locks are not sufficient either, because an environment variable disables them.
/// </remarks>
[UnsupportedOSPlatform("windows")]
internal abstract class UnixFiles : FileOperations
{
    /// <summary>EINVAL.</summary>
    protected const int InvalidArgument = 22;

    private const int Interrupted = 4; // EINTR
    private const int NoSpace = 28; // ENOSPC
    private const int ExclusiveNonBlockingLock = 2 | 4; // LOCK_EX | LOCK_NB
    private const UnixFileMode OwnerReadWrite = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>EWOULDBLOCK.</summary>
    protected abstract int WouldBlock { get; }

    /// <summary>EDQUOT.</summary>
    protected abstract int QuotaExceeded { get; }

    public override void CreateDirectory(string path) => Directory.CreateDirectory(path, OwnerReadWrite | UnixFileMode.UserExecute);

    public override void CreateFile(string path) => CreateOwnerOnlyFile(path, FileMode.Create);

    public override void Flush(SafeFileHandle file, string path)
    {
        while (SyncFile(file) < 0)
            ThrowUnlessInterrupted(path);
    }

    public override void FlushDirectory(string directory)
    {
        using var handle = OpenDirectory(directory);
        if (handle.IsInvalid)
            throw CreateExceptionFromErrno(directory);

        // Some file systems cannot fsync a directory and return EINVAL. They offer no other way to make its entries durable.
        while (SyncDirectory(handle) < 0 && Marshal.GetLastPInvokeError() != InvalidArgument)
            ThrowUnlessInterrupted(directory);
    }

    public override void Rename(string from, string to) => File.Move(from, to, overwrite: true);

    public override void Delete(string path) => File.Delete(path);

    public override SafeFileHandle? TryLock(string path)
    {
        SafeFileHandle handle;
        try
        {
            if (!File.Exists(path))
                CreateOwnerOnlyFile(path, FileMode.OpenOrCreate); // OpenHandle cannot set the mode
            handle = File.OpenHandle(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        }
        catch (IOException e) when (e.HResult == WouldBlock)
        {
            return null;
        }

        if (Lock(handle, ExclusiveNonBlockingLock) == 0)
            return handle;
        var error = CreateExceptionFromErrno(path);
        handle.Dispose();
        return error.HResult == WouldBlock ? null : throw error;
    }

    public override bool IsDiskFullError(IOException error) => error.HResult == NoSpace || error.HResult == QuotaExceeded;

    protected abstract SafeFileHandle OpenDirectory(string path);

    protected abstract int SyncFile(SafeFileHandle file);

    protected abstract int SyncDirectory(SafeFileHandle directory);

    protected abstract int Lock(SafeFileHandle file, int operation);

    private static void CreateOwnerOnlyFile(string path, FileMode mode) => File.Open(path, new FileStreamOptions
    {
        Mode = mode,
        Access = FileAccess.ReadWrite,
        Share = FileShare.ReadWrite | FileShare.Delete,
        UnixCreateMode = OwnerReadWrite,
        BufferSize = 0,
    }).Dispose();

    private static void ThrowUnlessInterrupted(string path)
    {
        if (Marshal.GetLastPInvokeError() != Interrupted)
            throw CreateExceptionFromErrno(path);
    }

    private static IOException CreateExceptionFromErrno(string path)
    {
        var code = Marshal.GetLastPInvokeError();
        return new($"{Marshal.GetPInvokeErrorMessage(code)}: '{path}'", code);
    }
}
