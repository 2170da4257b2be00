using Mosaik.Hosting.Tests.Web;

/// <summary>
/// What the runtime calls in place of the tests where <see cref="ServerProcessTests"/> has started this program: a web server, until its input
/// ends. For <see cref="ExitingJobTests"/> it runs a short job. The runtime wants it outside any namespace.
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
