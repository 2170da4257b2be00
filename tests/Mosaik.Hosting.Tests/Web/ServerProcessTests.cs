using System.Diagnostics;

namespace Mosaik.Hosting.Tests.Web;

/// <summary>Three web servers in separate processes.</summary>
[Slow]
public sealed class ServerProcessTests : IDisposable
{
    /// <summary>The environment variable that makes this program run as a server. Its value is the peer address.</summary>
    internal const string PeerVariable = "MOSAIK_TEST_CHAT_PEER";

    private readonly List<Process> _processes = [];
    private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false }) { Timeout = BusyMachine.Timeout };

    public void Dispose()
    {
        _http.Dispose();
        foreach (var process in _processes)
        {
            process.Kill();
            process.Dispose();
        }
    }

    [Fact]
    public async Task The_hub_and_the_rate_limit_counts_survive_a_killed_leader()
    {
        var first = await StartAsync("");
        await _http.GetStringAsync(new Uri(first.Url, "/met?others=0")); // it leads
        Uri[] urls = [first.Url, .. (await Task.WhenAll(StartAsync(first.Node), StartAsync(first.Node))).Select(static server => server.Url)];
        await WaitForLeaderAsync(urls);
        await using var one = await ChatClient.ConnectAsync(urls[1]);
        await using var other = await ChatClient.ConnectAsync(urls[2]);
        await using (var doomed = await ChatClient.ConnectAsync(urls[0]))
            await doomed.SayAsync("before");
        Assert.Equal(["before", "before"], [await one.NextAsync(), await other.NextAsync()]);
        Assert.Equal(6, await CountAdmittedAsync(6, urls[0]));

        _processes[0].Kill();
        await one.SayAsync("after");
        Assert.Equal(["after", "after"], [await one.NextAsync(), await other.NextAsync()]);
        await WaitForLeaderAsync(urls[1..]);
        Assert.Equal(4, await CountAdmittedAsync(20, urls[1..]));
    }

    /// <summary>Waits until the servers are connected and agree on a leader. After a stall of seconds, several can briefly be leaders.</summary>
    private Task WaitForLeaderAsync(Uri[] urls) => BusyMachine.UntilAsync(async () =>
    {
        await AskAsync(urls, $"/met?others={urls.Length - 1}");
        return (await AskAsync(urls, "/leader")).Distinct().ToArray() is [not ""];
    });

    private Task<string[]> AskAsync(Uri[] urls, string path) => Task.WhenAll(urls.Select(url => _http.GetStringAsync(new Uri(url, path))));

    private async Task<int> CountAdmittedAsync(int requests, params Uri[] urls) =>
        (await Task.WhenAll(Enumerable.Range(0, requests).Select(i => _http.GetAsync(new Uri(urls[i % urls.Length], "/tokens?user=ann")))))
        .Count(static answer => answer.IsSuccessStatusCode);

    private async Task<(Uri Url, string Node)> StartAsync(string peer)
    {
        var program = typeof(ServerProcessTests).Assembly.Location;
        var process = Process.Start(new ProcessStartInfo(Environment.GetEnvironmentVariable("DOTNET_HOST_PATH") ?? "dotnet", [program])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            Environment = { ["DOTNET_STARTUP_HOOKS"] = program, [PeerVariable] = peer, ["DOTNET_TieredPGO"] = "0" },
        })!;
        _processes.Add(process);
        var words = (await process.StandardOutput.ReadLineAsync().WaitAsync(BusyMachine.Timeout))?.Split(' ');
        Assert.NotNull(words);
        return (new Uri(words[0]), words[1]);
    }
}
