using Mosaik.Storage.Driver.Apple;
using Mosaik.Storage.Driver.Linux;
using Mosaik.Storage.Driver.Windows;

namespace Mosaik.Storage.Driver;

/// <summary>Selects the file operations for the current operating system.</summary>
internal static class SystemFiles
{
    public static FileCalls Calls { get; } = OperatingSystem.IsWindows() ? new WindowsFiles()
        : OperatingSystem.IsMacOS() || OperatingSystem.IsIOS() ? new AppleFiles()
        : new LinuxFiles();
}
