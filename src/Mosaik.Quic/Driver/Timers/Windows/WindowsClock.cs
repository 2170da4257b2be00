using System.Runtime.InteropServices;

namespace Mosaik.Quic.Driver.Timers.Windows;

/// <summary>Controls the process-wide timer resolution on Windows. The OS reference-counts the requests.</summary>
internal sealed partial class WindowsClock : ICoarseClock
{
    private const uint ResolutionMilliseconds = 1;

    public void RequestHighResolution(bool isRequested)
    {
        try
        {
            // Both calls fail only for an unsupported period, and then have no effect.
            _ = isRequested ? BeginPeriod(ResolutionMilliseconds) : EndPeriod(ResolutionMilliseconds);
        }
        catch (DllNotFoundException)
        {
            // Some Windows editions lack winmm. Timers keep their low resolution, which only affects performance.
        }
    }

    [LibraryImport("winmm", EntryPoint = "timeBeginPeriod")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.System32)]
    private static partial uint BeginPeriod(uint milliseconds);

    [LibraryImport("winmm", EntryPoint = "timeEndPeriod")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.System32)]
    private static partial uint EndPeriod(uint milliseconds);
}
