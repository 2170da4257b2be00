using Mosaik.Hosting.Tests.Web;

/// <summary>
/// Runs instead of the tests when a test starts this assembly as a child process: a web server for <see cref="ServerProcessTests"/> until
/// stdin closes, or a short job for <see cref="ExitingJobTests"/>. The runtime requires this class to be in the global namespace.
/// </summary>
internal static class StartupHook
{
    public static void Initialize()
    {
        if (Environment.GetEnvironmentVariable(ExitingJobTests.PeerVariable) is { } peer)
        {
            ExitingJobTests.RunJobAsync(peer).GetAwaiter().GetResult();
            Environment.Exit(0);
        }

        var server = ChatServer.StartAsync(Environment.GetEnvironmentVariable(ServerProcessTests.PeerVariable) ?? "").GetAwaiter().GetResult();
        Console.WriteLine($"{server.Url} {server.NodeAddress}");
        Console.In.ReadToEnd();
        Environment.Exit(0);
    }
}
