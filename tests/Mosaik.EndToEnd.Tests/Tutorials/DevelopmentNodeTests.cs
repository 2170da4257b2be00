using System.CommandLine;
using Mosaik.Cli.Commands;

namespace Mosaik.EndToEnd.Tests.Tutorials;

/// <summary>The service template's program as a developer first runs it.</summary>
public sealed class DevelopmentNodeTests : IDisposable
{
    private readonly DirectoryInfo _solution = Directory.CreateTempSubdirectory();

    public void Dispose() => _solution.Delete(recursive: true);

    [Fact, Slow]
    public async Task The_CLI_finds_a_running_node_from_its_solution_or_project()
    {
        var project = _solution.CreateSubdirectory("src/Shop");
        await using var shop = ToolProcess.Sample("Shop", "--environment", "Development", "--urls", "http://127.0.0.1:0", "--contentRoot", project.FullName);
        await shop.OutputAsync(static output => output.Contains("development node", StringComparison.Ordinal), "the startup message");

        var found = GetArguments(_solution);
        Assert.Equal(found, GetArguments(project.CreateSubdirectory("Pages")));
        await using var cli = ToolProcess.Mosaik(["jobs", "list", .. found]);
        await cli.OutputAsync(static output => output.Contains("deliveries", StringComparison.Ordinal), "the queue");

        Assert.Empty(GetArguments(project, "--network", "other"));
        Assert.Empty(GetArguments(project, "--peer", "dns:127.0.0.1:1"));
        shop.Kill();
        await shop.ExitAsync();
        Assert.Empty(GetArguments(project));
    }

    [Fact, Slow]
    public async Task The_CLI_finds_a_single_node_from_above_and_inside_its_data_directory()
    {
        var data = _solution.CreateSubdirectory("src/App/bin/Debug/net11.0/data/single");
        await File.WriteAllTextAsync(Path.Combine(_solution.CreateSubdirectory("letters").FullName, "address"), $"{Environment.ProcessId}\nMain Street\nTown\nCountry\n");
        var options = NetworkOptions.SafeDefaults with { Replicas = 1, DataDirectory = data.FullName, Allow = Allowances.TemporaryDirectory };
        await using (var node = await Network.StartAsync("app", options))
        {
            await using var queue = node.Jobs.WorkQueue<int>("deliveries");
            await queue.EnqueueAsync(1);
            var found = GetArguments(_solution);
            Assert.Equal(found, GetArguments(data));
            await using var cli = ToolProcess.Mosaik(["jobs", "list", .. found]);
            await cli.OutputAsync(static output => output.Contains("deliveries", StringComparison.Ordinal), "the queue");
        }

        Assert.Empty(GetArguments(_solution));
    }

    private static string[] GetArguments(DirectoryInfo directory, params string[] given) =>
        DevelopmentNodes.GetArguments(new Command("status") { NodeOptions.Network, NodeOptions.Peers }.Parse(given), directory.FullName);
}
