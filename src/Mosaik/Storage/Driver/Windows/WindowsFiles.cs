using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Mosaik.Storage.Driver.Windows;

/// <summary>The calls of Windows. Files have the rights of their folder.</summary>
internal sealed partial class WindowsFiles : FileCalls
{
    // MOVEFILE_REPLACE_EXISTING and MOVEFILE_WRITE_THROUGH.
    private const int ReplaceAndWriteThrough = 0x1 | 0x8;
    private const int SharingViolation = unchecked((int)0x80070020);
    private const int HandleDiskFull = unchecked((int)0x80070027);
    private const int DiskFull = unchecked((int)0x80070070);

    public override void CreateFolder(string path) => Directory.CreateDirectory(path);

    public override void CreateFile(string path) =>
        File.OpenHandle(path, FileMode.Create, FileAccess.ReadWrite, FileShare.ReadWrite | FileShare.Delete).Dispose();

    public override void Flush(SafeFileHandle file, string path) => RandomAccess.FlushToDisk(file);

    public override void FlushNames(string folder)
    {
        // Folders cannot be flushed. Every name that counts is given by a rename, which is written through.
    }

    public override void Rename(string from, string to)
    {
        if (!MoveFile(from, to, ReplaceAndWriteThrough))
            throw new IOException($"{Marshal.GetLastPInvokeErrorMessage()}: '{to}'", Marshal.GetHRForLastWin32Error());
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

    public override bool IsFull(IOException error) => error.HResult is DiskFull or HandleDiskFull;

    [LibraryImport("kernel32", EntryPoint = "MoveFileExW", SetLastError = true, StringMarshalling = StringMarshalling.Utf16)]
    [return: MarshalAs(UnmanagedType.Bool)]
    private static partial bool MoveFile(string from, string to, int flags);
}
