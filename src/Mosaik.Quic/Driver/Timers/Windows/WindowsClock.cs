using System.Runtime.InteropServices;

namespace Mosaik.Quic.Driver.Timers.Windows;

/// <summary>The resolution of all timers and waits of this process. The system counts the requests.</summary>
internal sealed partial class WindowsClock : ICoarseClock
{
    private const uint Milliseconds = 1;

    /// <inheritdoc/>
    public void RequestFineTimers(bool isRequested)
    {
        try
        {
            // Both fail only for a period that the machine does not have, and then do nothing.
            _ = isRequested ? BeginPeriod(Milliseconds) : EndPeriod(Milliseconds);
        }
        catch (DllNotFoundException)
        {
            // An edition without the library. Timers stay coarse there, which is slower and no fault.
        }
    }

    [LibraryImport("winmm", EntryPoint = "timeBeginPeriod")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.System32)]
    private static partial uint BeginPeriod(uint milliseconds);

    [LibraryImport("winmm", EntryPoint = "timeEndPeriod")]
    [DefaultDllImportSearchPaths(DllImportSearchPath.System32)]
    private static partial uint EndPeriod(uint milliseconds);
}
