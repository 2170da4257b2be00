using System.ComponentModel;
using System.Diagnostics;
using System.Runtime.InteropServices;

namespace Mosaik.Bench.Contracts;

/// <summary>Freezes and resumes a process on Linux. Its sockets stay open meanwhile, so its peers notice only silence.</summary>
public static partial class Signals
{
    private const int Continue = 18, Stop = 19;

    public static void Freeze(Process process) => Send(process, Stop);

    public static void Resume(Process process) => Send(process, Continue);

    private static void Send(Process process, int signal)
    {
        ArgumentNullException.ThrowIfNull(process);
        if (!OperatingSystem.IsLinux())
            throw new PlatformNotSupportedException("Freezing a process requires Linux.");
        if (Kill(process.Id, signal) != 0)
            throw new Win32Exception(Marshal.GetLastPInvokeError());
    }

    [LibraryImport("libc", EntryPoint = "kill", SetLastError = true)]
    private static partial int Kill(int process, int signal);
}
