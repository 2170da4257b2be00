using Mosaik.Storage.Driver.Apple;
using Mosaik.Storage.Driver.Linux;
using Mosaik.Storage.Driver.Windows;

namespace Mosaik.Storage.Driver;

/// <summary>Chooses the calls of the system that this process runs on.</summary>
internal static class SystemFiles
{
    public static FileCalls Calls { get; } = OperatingSystem.IsWindows() ? new WindowsFiles()
        : OperatingSystem.IsMacOS() || OperatingSystem.IsIOS() ? new AppleFiles()
        : new LinuxFiles();
}
