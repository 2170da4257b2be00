using Mosaik.FileSystem.Driver.Apple;
using Mosaik.FileSystem.Driver.Linux;
using Mosaik.FileSystem.Driver.Windows;

namespace Mosaik.FileSystem.Driver;

/// <summary>Selects the file operations for the current operating system.</summary>
internal static class SystemFiles
{
    public static FileOperations Operations { get; } = OperatingSystem.IsWindows() ? new WindowsFiles()
        : OperatingSystem.IsMacOS() || OperatingSystem.IsIOS() ? new AppleFiles()
        : new LinuxFiles();
}
