using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Mosaik.FileSystem.Driver.Windows;

/// <summary>File operations for Windows. Files inherit the permissions of their directory.</summary>
internal sealed partial class WindowsFiles : FileOperations
{
    // MOVEFILE_REPLACE_EXISTING and MOVEFILE_WRITE_THROUGH.
    private const int ReplaceAndWriteThrough = 0x1 | 0x8;
    private const int AccessDenied = unchecked((int)0x80070005);
    private const int SharingViolation = unchecked((int)0x80070020);
    private const int HandleDiskFull = unchecked((int)0x80070027);
    private const int DiskFull = unchecked((int)0x80070070);

    /// <summary>How long a rename or a deletion waits for a program that has the file open, such as a virus scanner.</summary>
    private static readonly TimeSpan SharingTimeout = TimeSpan.FromSeconds(5);

    public override void CreateDirectory(string path) => Directory.CreateDirectory(path);

    public override void CreateFile(string path) =>
        File.OpenHandle(path, FileMode.Create, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete).Dispose();

    public override void Flush(SafeFileHandle file, string path) => RandomAccess.FlushToDisk(file);

    public override void FlushDirectory(string directory)
    {
        // Windows cannot flush a directory. Instead, every file that must be durable gets its final name through a write-through rename.
    }

    public override void Rename(string from, string to)
    {
        var (source, target) = (ToExtendedPath(from), ToExtendedPath(to));
        var (error, hresult) = (0, 0);
        SpinWait.SpinUntil(MoveUnlessInUse, SharingTimeout);
        if (error != 0)
            throw new IOException($"{Marshal.GetPInvokeErrorMessage(error)}: '{to}'", hresult);

        // Returns false if the file is in use and the move should be retried; true after success or any other error.
        bool MoveUnlessInUse()
        {
            (error, hresult) = MoveFile(source, target, ReplaceAndWriteThrough) ? (0, 0) : (Marshal.GetLastPInvokeError(), Marshal.GetHRForLastWin32Error());
            return hresult is not (AccessDenied or SharingViolation);
        }
    }

    public override void Delete(string path)
    {
        // If the retries time out, a final attempt lets the exception propagate.
        if (!SpinWait.SpinUntil(TryDelete, SharingTimeout))
            File.Delete(path);

        bool TryDelete()
        {
            try
            {
                File.Delete(path);
                return true;
            }
            catch (Exception error) when (error.HResult is AccessDenied or SharingViolation)
            {
                return false;
            }
        }
    }

    public override SafeFileHandle? TryLock(string path)
    {
        try
        {
            return File.OpenHandle(path, FileMode.OpenOrCreate, FileAccess.ReadWrite, FileShare.None);
        }
        catch (IOException e) when (e.HResult == SharingViolation)
        {
            return null;
        }
    }

    public override bool IsDiskFullError(IOException error) => error.HResult is DiskFull or HandleDiskFull;

    /// <summary>Adds the prefix that allows a full path to exceed 260 characters, as the base class library does for its own calls.</summary>
    private static string ToExtendedPath(string path) => path switch
    {
        ['\\', '\\', '?' or '.', '\\', ..] => path,
        ['\\', '\\', .. var share] => @"\\?\UNC\" + share,
        _ => @"\\?\" + path,
    };

    [LibraryImport("kernel32", EntryPoint = "MoveFileExW", SetLastError = true, StringMarshalling = StringMarshalling.Utf16)]
    [return: MarshalAs(UnmanagedType.Bool)]
    private static partial bool MoveFile(string from, string to, int flags);
}
