using System.Runtime.InteropServices;

namespace Mosaik.Cli.Consoles;

/// <summary>Turns the signals that ask for an end into a token, so that the node says goodbye; the parser's own handling exits with 130.</summary>
internal static class StopSignals
{
    private static readonly CancellationTokenSource Stop = new();

    // Never disposed: Windows lets no handler be removed while one runs, and one may run until the process ends.
    private static readonly List<PosixSignalRegistration> Registrations = [];

    /// <summary>From now on, and as long as the process lives.</summary>
    public static CancellationToken Listen()
    {
        Registrations.AddRange(SystemConsole.Own.StopSignals.Select(static signal => PosixSignalRegistration.Create(signal, OnSignal)));
        return Stop.Token;
    }

    private static void OnSignal(PosixSignalContext context)
    {
        context.Cancel = true;
        Stop.Cancel();
        if (SystemConsole.Own.EndsAfterHandler(context.Signal))
            Thread.Sleep(Timeout.Infinite); // until Main returns, or the system loses its patience after some 5 s
    }
}
