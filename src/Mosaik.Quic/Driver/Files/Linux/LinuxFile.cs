using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Mosaik.Quic.Driver.Files.Linux;

/// <summary>Opens files for atomic appends by several processes, which the base class library does not support.</summary>
/// <remarks>
/// <see cref="FileMode.Append"/> seeks to the end only once and then tracks its own position, so two processes overwrite each other's
/// lines. With O_APPEND, the kernel appends every write regardless of its offset (pwrite(2), "BUGS").
/// </remarks>
internal static partial class LinuxFile
{
    private const int WriteOnly = 1;
    private const int Create = 0x40;
    private const int Append = 0x400;
    private const int CloseOnExec = 0x80000;

    /// <summary>Mode 0600, because the file contains secrets.</summary>
    private const int OwnerReadWriteMode = 0x180;

    /// <summary>Opens or creates a file with O_APPEND.</summary>
    /// <exception cref="IOException">The file cannot be opened.</exception>
    public static SafeFileHandle OpenToAppend(string path)
    {
        var handle = Open(path, WriteOnly | Create | Append | CloseOnExec, OwnerReadWriteMode);
        if (!handle.IsInvalid)
            return handle;
        var error = Marshal.GetLastPInvokeError();
        handle.Dispose();
        throw new IOException($"{Marshal.GetPInvokeErrorMessage(error)}: '{path}'");
    }

    [LibraryImport("libc", EntryPoint = "open", SetLastError = true, StringMarshalling = StringMarshalling.Utf8)]
    private static partial SafeFileHandle Open(string path, int flags, int mode);
}
