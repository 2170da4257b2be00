using System.ComponentModel;
using System.Diagnostics;
using System.Runtime.InteropServices;
using Microsoft.Win32.SafeHandles;

namespace Mosaik.EndToEnd.Tests;

/// <summary>The control events that Windows sends to console programs.</summary>
public enum ConsoleEvent
{
    ControlC = 0,
    ControlBreak = 1,
    WindowClosed = 2,
    Shutdown = 6,
}

/// <summary>
/// Sends a console event to one child process. The Windows API sends only key events, and only to all programs of a console, so this class
/// imitates the system: it starts a thread in the process that runs the handlers.
/// </summary>
internal static class ConsoleEvents
{
    /// <summary>Returns the thread, which is signalled when the handlers have returned or the process has ended.</summary>
    public static WaitHandle Raise(Process child, ConsoleEvent what)
    {
        // System libraries have the same address in all processes.
        var routine = NativeLibrary.GetExport(NativeLibrary.Load("kernelbase.dll"), "CtrlRoutine");
        var thread = CreateRemoteThread(child.SafeHandle, 0, 0, routine, (nint)what, 0, 0);
        return thread.IsInvalid ? throw new Win32Exception() : new ManualResetEvent(false) { SafeWaitHandle = thread };
    }

    [DllImport("kernel32", SetLastError = true)]
    private static extern SafeWaitHandle CreateRemoteThread(
        SafeProcessHandle process, nint attributes, nuint stackSize, nint routine, nint argument, uint flags, nint id);
}
