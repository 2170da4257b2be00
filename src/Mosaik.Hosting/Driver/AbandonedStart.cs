namespace Mosaik.Hosting.Driver;

/// <summary>Lets a program that is told to end while its host starts end as one that is told so later.</summary>
/// <remarks>
/// The host cancels its start then, the web server throws, and nothing in <c>app.Run()</c> catches that: the program would abort, with a core
/// dump. The start of a node comes before that of the server and makes the moment many times longer. By the time the exception leaves
/// <c>Main</c> the host is disposed, and the node has left.
/// </remarks>
internal static class AbandonedStart
{
    /// <summary>From now on the cancellation of just this start is no crash.</summary>
    public static void Excuse(CancellationToken start) => AppDomain.CurrentDomain.UnhandledException += (_, unhandled) =>
    {
        if (unhandled.ExceptionObject is OperationCanceledException cancelled && cancelled.CancellationToken == start)
            Environment.Exit(Environment.ExitCode);
    };
}
