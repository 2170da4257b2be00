using System.Diagnostics;
using System.Net;
using System.Net.Sockets;
using System.Text.RegularExpressions;
using Microsoft.CodeAnalysis;

namespace Mosaik.Architecture.Tests;

/// <content>Runs the web services of the README and the quick start as real processes.</content>
public sealed partial class SnippetTests
{
    [Theory, InlineData("README.md", false), InlineData("docs/start/quick-start.md", true)]
    public async Task The_web_service_runs_without_settings_and_with_those_of_the_template(string page, bool hasOrders)
    {
        var template = Repository.PathOf("src", "Mosaik.Templates", "templates", "mosaik-service");
        var compose = await File.ReadAllTextAsync(Path.Combine(template, "compose.yaml"));
        var chart = await File.ReadAllTextAsync(Path.Combine(template, "chart", "templates", "statefulset.yaml"));
        using var program = new ReadmeProgram();
        Assert.True(SnippetCompiler.Create([SnippetCompiler.Snippets(Repository.PathOf(page)).Last().Code]).Emit(ReadmeProgram.Assembly).Success);

        var alone = await program.StartAsync(new() { ["ASPNETCORE_ENVIRONMENT"] = "Development", ["KUBERNETES_SERVICE_HOST"] = "" });
        await program.RestockAsync(alone, alone);
        Assert.Single(program.Output, static line => line.StartsWith("info: Mosaik", StringComparison.Ordinal));

        // The pods share loopback here, so each pod gets its own port and the Service's name becomes a list of those ports.
        int[] ports = [FindFreePort(), FindFreePort(), FindFreePort()];
        var pods = await Task.WhenAll(ports.Select(port =>
        {
            var variables = RecipeVariable().Matches(compose).ToDictionary(static match => match.Groups["name"].Value, match => match.Groups["value"].Value switch
            {
                ['$', ..] => "a key that only tests have",
                "0.0.0.0:7001" => $"127.0.0.1:{port}",
                "dns:nodes:7001" => string.Join(',', ports.Select(static peer => $"dns:127.0.0.1:{peer}")),
                ['/', ..] path => $"{port}{path}",
                var value => value,
            });
            variables["Mosaik__Allow"] = "TemporaryDirectory"; // the test itself may run in a container
            return program.StartAsync(variables);
        }));
        Assert.Equal(3, RecipeProbe().Count(chart));
        foreach (var probe in pods.SelectMany(pod => RecipeProbe().Matches(chart).Select(match => pod + match.Groups["path"].Value)))
            await program.WaitForAsync(probe, "Healthy");
        await program.RestockAsync(pods[0], pods[2]);
        if (!hasOrders)
            return;

        var order = $"orders/{Guid.NewGuid()}?item=apple";
        Assert.Equal(["already ordered", "already ordered", "ordered"], (await Task.WhenAll(pods.Select(pod => program.PutAsync($"{pod}/{order}")))).Order());
        Assert.Equal("sold out", await program.PutAsync($"{pods[1]}/orders/{Guid.NewGuid()}?item=pear"));
    }

    private static int FindFreePort()
    {
        using var socket = new UdpClient(new IPEndPoint(IPAddress.Loopback, 0));
        return Assert.IsType<IPEndPoint>(socket.Client.LocalEndPoint).Port;
    }

    [GeneratedRegex("""(?<name>Mosaik__\w+): "?(?<value>[^\s"#]+)""")]
    private static partial Regex RecipeVariable();

    [GeneratedRegex(@"httpGet: \{ path: (?<path>/\w+)")]
    private static partial Regex RecipeProbe();

    private sealed class ReadmeProgram : IDisposable
    {
        public static readonly string Assembly = Path.Combine(AppContext.BaseDirectory, "Snippet.dll");

        private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory();
        private readonly HttpClient _http = new(new SocketsHttpHandler { UseProxy = false });
        private readonly List<SnippetProcess> _processes = [];

        public IEnumerable<string> Output => _processes.SelectMany(static process => process.Output);

        /// <summary>Starts a process and returns its URL.</summary>
        public Task<string> StartAsync(Dictionary<string, string> variables)
        {
            _processes.Add(new(Assembly, ["--urls", "http://127.0.0.1:0"], _root.FullName, variables));
            return _processes[^1].GetUrlAsync();
        }

        /// <summary>Restocks an item on one replica, directly or through a job, and waits until another replica sees the row.</summary>
        public async Task RestockAsync(string writer, string reader)
        {
            using var response = await _http.PostAsync(new Uri($"{writer}/restock/apple"), null);
            response.EnsureSuccessStatusCode();
            await WaitForAsync($"{reader}/stock/apple", "100");
        }

        public async Task<string> PutAsync(string url)
        {
            using var response = await _http.PutAsync(new Uri(url), null);
            return await response.EnsureSuccessStatusCode().Content.ReadAsStringAsync();
        }

        public async Task WaitForAsync(string url, string expected)
        {
            for (var waited = Stopwatch.StartNew(); ; await Task.Delay(100))
            {
                using var response = await _http.GetAsync(new Uri(url));
                if (response.IsSuccessStatusCode && await response.Content.ReadAsStringAsync() == expected)
                    return;
                Assert.True(waited.Elapsed < BusyMachine.Timeout, $"{url}: {response.StatusCode}\n{string.Join('\n', Output.TakeLast(40))}");
            }
        }

        public void Dispose()
        {
            _processes.ForEach(static process => process.Dispose());
            _http.Dispose();
            _root.Delete(recursive: true);
            File.Delete(Assembly);
        }
    }
}
