using System.Runtime.InteropServices;

namespace Mosaik.Cli.Consoles;

/// <summary>
/// Converts termination signals to a cancellation token, so that the node shuts down gracefully. The command-line parser's built-in signal
/// handling is not used, because it exits with code 130.
/// </summary>
internal static class StopSignals
{
    private static readonly CancellationTokenSource StopSource = new();

    // Never disposed: Windows cannot remove a handler while one is running, and a handler may run until the process exits.
    private static readonly List<PosixSignalRegistration> Registrations = [];

    /// <summary>Registers the handlers for the lifetime of the process.</summary>
    public static CancellationToken Register()
    {
        Registrations.AddRange(SystemConsole.Current.StopSignals.Select(static signal => PosixSignalRegistration.Create(signal, OnSignal)));
        return StopSource.Token;
    }

    private static void OnSignal(PosixSignalContext context)
    {
        context.Cancel = true;
        StopSource.Cancel();
        if (SystemConsole.Current.TerminatesAfterHandler(context.Signal))
            Thread.Sleep(Timeout.Infinite); // until Main returns, or the OS kills the process after about 5 s
    }
}
