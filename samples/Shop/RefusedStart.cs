using Mosaik.Primitives;

/// <summary>
/// Until it is disposed, turns an unhandled exception into a message and exit code 78. The runtime would abort instead, which looks like a
/// crash, and like a segmentation fault if the service is PID 1 of a container.
/// </summary>
/// <remarks>A catch block in Program.cs would hide the exception from tests that use WebApplicationFactory.</remarks>
internal sealed class RefusedStart : IDisposable
{
    private const int ExitCode = 78; // EX_CONFIG in sysexits.h

    public RefusedStart() => AppDomain.CurrentDomain.UnhandledException += Exit;

    public void Dispose() => AppDomain.CurrentDomain.UnhandledException -= Exit;

    private void Exit(object sender, UnhandledExceptionEventArgs args)
    {
        if (args.ExceptionObject is OperationCanceledException)
            return; // a request to stop has canceled the start, and Mosaik then exits with 0

        // Mosaik's messages say what to do. Any other exception may be a bug, which needs its stack trace.
        Console.Error.WriteLine($"The service cannot start. {(args.ExceptionObject as MosaikException)?.Message ?? args.ExceptionObject}");
        Environment.Exit(ExitCode);
    }
}
