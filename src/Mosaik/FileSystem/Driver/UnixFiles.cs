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
internal abstract class UnixFiles : FileCalls
{
    /// <summary>EINVAL.</summary>
    protected const int InvalidArgument = 22;

    private const int Interrupted = 4;
    private const int NoSpace = 28;
    private const int ExclusiveWithoutWaiting = 2 | 4;
    private const UnixFileMode Owner = UnixFileMode.UserRead | UnixFileMode.UserWrite;

    /// <summary>EWOULDBLOCK.</summary>
    protected abstract int WouldBlock { get; }

    /// <summary>EDQUOT.</summary>
    protected abstract int OverQuota { get; }

    public override void CreateFolder(string path) => Directory.CreateDirectory(path, Owner | UnixFileMode.UserExecute);

    public override void CreateFile(string path) => CreatePrivate(path, FileMode.Create);

    public override void Flush(SafeFileHandle file, string path)
    {
        while (FlushContent(file) < 0)
            ThrowUnlessInterrupted(path);
    }

    public override void FlushDirectory(string folder)
    {
        using var handle = OpenFolder(folder);
        if (handle.IsInvalid)
            throw Error(folder);

        // Some file systems cannot fsync a directory and return EINVAL. They offer no other way to make its entries durable.
        while (SyncDirectory(handle) < 0 && Marshal.GetLastPInvokeError() != InvalidArgument)
            ThrowUnlessInterrupted(folder);
    }

    public override void Rename(string from, string to) => File.Move(from, to, overwrite: true);

    public override void Delete(string path) => File.Delete(path);

    public override SafeFileHandle? TryLock(string path)
    {
        SafeFileHandle handle;
        try
        {
            if (!File.Exists(path))
                CreatePrivate(path, FileMode.OpenOrCreate); // OpenHandle cannot set the mode
            handle = File.OpenHandle(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        }
        catch (IOException e) when (e.HResult == WouldBlock)
        {
            return null;
        }

        if (Lock(handle, ExclusiveWithoutWaiting) == 0)
            return handle;
        var error = Error(path);
        handle.Dispose();
        return error.HResult == WouldBlock ? null : throw error;
    }

    public override bool IsFull(IOException error) => error.HResult == NoSpace || error.HResult == OverQuota;

    protected abstract SafeFileHandle OpenFolder(string path);

    protected abstract int FlushContent(SafeFileHandle file);

    protected abstract int SyncDirectory(SafeFileHandle folder);

    protected abstract int Lock(SafeFileHandle file, int operation);

    private static void CreatePrivate(string path, FileMode mode) => File.Open(path, new FileStreamOptions
    {
        Mode = mode,
        Access = FileAccess.ReadWrite,
        Share = FileShare.ReadWrite | FileShare.Delete,
        UnixCreateMode = Owner,
        BufferSize = 0,
    }).Dispose();

    private static void ThrowUnlessInterrupted(string path)
    {
        if (Marshal.GetLastPInvokeError() != Interrupted)
            throw Error(path);
    }

    private static IOException Error(string path)
    {
        var code = Marshal.GetLastPInvokeError();
        return new($"{Marshal.GetPInvokeErrorMessage(code)}: '{path}'", code);
    }
}
