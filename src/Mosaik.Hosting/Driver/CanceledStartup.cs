namespace Mosaik.Hosting.Driver;

/// <summary>Makes a process exit normally if it is asked to shut down while its host is still starting.</summary>
/// <remarks>
/// A shutdown request cancels the host's startup, which makes the web server throw. <c>app.Run()</c> does not catch that exception, so the
/// process would abort with a core dump. Mosaik makes this much more likely, because starting the node delays the web server's startup.
/// Exiting is safe: when the exception escapes <c>Main</c>, the host has been disposed and the node has left the network.
/// </remarks>
internal static class CanceledStartup
{
    /// <summary>Exits the process normally if canceling <paramref name="startupToken"/> causes an unhandled exception.</summary>
    public static void SuppressCrash(CancellationToken startupToken) => AppDomain.CurrentDomain.UnhandledException += (_, args) =>
    {
        if (args.ExceptionObject is OperationCanceledException cancellation && cancellation.CancellationToken == startupToken)
            Environment.Exit(Environment.ExitCode);
    };
}
