namespace Mosaik.Hosting.Driver;

/// <summary>Makes a process exit normally if it is asked to shut down while its host is still starting.</summary>
/// <remarks>
/// The host then cancels its startup, the web server throws, and nothing in <c>app.Run()</c> catches the exception, so the process would
/// abort with a core dump. A node starts before the server and makes this window many times longer. By the time the exception leaves
/// <c>Main</c>, the host is disposed and the node has left the network.
/// </remarks>
internal static class CanceledStartup
{
    /// <summary>Turns an unhandled cancellation by the token <paramref name="startupToken"/> into a normal exit.</summary>
    public static void SuppressCrash(CancellationToken startupToken) => AppDomain.CurrentDomain.UnhandledException += (_, unhandled) =>
    {
        if (unhandled.ExceptionObject is OperationCanceledException cancelled && cancelled.CancellationToken == startupToken)
            Environment.Exit(Environment.ExitCode);
    };
}
