using System.Net;
using Mosaik.Collections;

namespace Mosaik.EndToEnd.Tests;

/// <summary>The CLI runs with the environment variables of a replica, as after <c>kubectl exec</c>.</summary>
[Slow]
public sealed class ServiceSettingsTests : IAsyncLifetime
{
    private const string Key = "a key that only the replicas of this test have";

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("mosaik-settings-");
    private readonly Dictionary<string, string> _variables = [];
    private Network _node = null!; // set by InitializeAsync

    public async ValueTask InitializeAsync()
    {
        var options = new NetworkOptions { Key = Key, Replicas = 1, DataDirectory = _root.FullName, BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)] };
        _node = await ProtocolNode.StartAsync("e2e-settings", options);
        var address = _node.Local.Address.EndPoints.First();
        (_variables["Mosaik__Network"], _variables["MOSAIK__KEY"], _variables["Mosaik__Peers__0"]) = ("e2e-settings", Key, $"dns:{address}");
        (_variables["Mosaik__Listen"], _variables["Mosaik__DataDirectory"], _variables["Mosaik__Secret"]) = ($"{address}", _root.FullName, "the replica's identity");
    }

    public async ValueTask DisposeAsync()
    {
        await _node.DisposeAsync();
        _root.Delete(recursive: true);
    }

    [Fact]
    public async Task A_command_without_options_reaches_the_service()
    {
        var table = _node.Collections.Table<string, int>("stock");
        await table.When.Online();
        var call = await ToolCall.RunAsync(_variables, ["table", "set", "stock", "tea", "7", "--wait", "300s"]);
        Assert.Equal((0, ""), (call.ExitCode, call.Errors));
        Assert.Equal(7, (await table.GetAsync("tea"))?.Value);
    }

    [Fact]
    public async Task A_command_with_a_network_ignores_the_settings()
    {
        _variables["MOSAIK__KEY"] = "short";
        Assert.Contains("Mosaik__Key is invalid", (await ToolCall.RunAsync(_variables, ["status"])).Errors, StringComparison.Ordinal);
        var call = await ToolCall.RunAsync(_variables, ["sub", "--stream", "prices", "--network", "other", "--listen", "127.0.0.1:0"], isInterrupted: true);
        Assert.Equal(0, call.ExitCode);
    }

    [Fact]
    public async Task The_dashboard_answers_through_a_forwarded_port()
    {
        await using var tool = ToolProcess.Mosaik(_variables, "ui");
        await tool.LinesAsync(1);
        using var client = new HttpClient { Timeout = BusyMachine.Timeout, DefaultRequestHeaders = { Host = "localhost:9999" } };
        using var response = await client.GetAsync(new Uri(tool.Output.Trim() + "state.json"));
        Assert.Equal(HttpStatusCode.OK, response.StatusCode);
    }

    [Fact]
    public async Task A_download_that_may_not_fit_beside_the_replica_is_refused()
    {
        var database = _node.Collections.Database("main", static schema => new Files(schema), new CollectionOptions { WriteTimeout = BusyMachine.Timeout });
        await database.When.Online();
        for (var i = 0; i < 100; i++)
            await database.Contents.SetAsync(i, new string('x', 500_000));
        _variables["DOTNET_GCHeapHardLimit"] = "0x8000000"; // 128 MiB
        foreach (var command in (string[][])[["database", "show", "main"], ["table", "get", "main/contents", "1"]])
        {
            await using var tool = ToolProcess.Mosaik(_variables, [.. command, "--wait", "300s"]);
            Assert.Equal(1, await tool.ExitAsync());
            Assert.Contains("shares its memory limit with a replica", tool.Errors, StringComparison.Ordinal);
            Assert.Contains("kubectl create job", tool.Errors, StringComparison.Ordinal);
        }
    }

    [Fact]
    public async Task An_import_is_refused_only_if_the_data_that_it_adds_may_not_fit_beside_the_replica()
    {
        var database = _node.Collections.Database("main", static schema => new Files(schema), new CollectionOptions { WriteTimeout = BusyMachine.Timeout });
        await database.When.Online();
        var (file, text) = (Path.Combine(_root.FullName, "rows.jsonl"), new string('x', 500_000));
        _variables["DOTNET_GCTotalPhysicalMemory"] = "0x10000000"; // 256 MiB

        // The second file is as large as the first, but repeats its keys.
        foreach (var (keyCount, exitCode) in ((int, int)[])[(220, 1), (2, 0)])
        {
            await File.WriteAllLinesAsync(file, Enumerable.Range(0, 220).Select(i => $$"""{"key":{{i % keyCount}},"value":"{{text}}"}"""));
            await using var tool = ToolProcess.Mosaik(_variables, "table", "import", "main/contents", file, "--only-missing", "--wait", "300s");
            Assert.True(await tool.ExitAsync() == exitCode, tool.Errors);
            Assert.Equal(exitCode == 1, tool.Errors.Contains("shares its memory limit with a replica", StringComparison.Ordinal));
            Assert.Equal(exitCode == 1 ? 0 : keyCount, (await database.Contents.GetSnapshotAsync()).Count);
        }
    }

    [Fact]
    public async Task An_import_into_a_map_counts_the_stored_size_of_its_values()
    {
        var map = _node.Collections.Map<string, string>("texts");
        await map.When.Online();
        var file = Path.Combine(_root.FullName, "texts.jsonl");
        _variables["DOTNET_GCTotalPhysicalMemory"] = "0x10000000"; // 256 MiB

        // Both files have 110 MB, but the first spends most of them on padding and escapes.
        var escapes = string.Concat(Enumerable.Repeat(@"\u0416", 10_000));
        foreach (var (value, exitCode) in ((string, int)[])[($"\"{escapes}\"".PadLeft(500_000), 0), ($"\"{new string('x', 500_000)}\"", 1)])
        {
            await map.ClearAsync();
            await File.WriteAllLinesAsync(file, Enumerable.Range(0, 220).Select(i => $$"""{"key":"{{i}}","value":{{value}}}"""));
            await using var tool = ToolProcess.Mosaik(_variables, "map", "import", "texts", file, "--wait", "300s");
            Assert.True(await tool.ExitAsync() == exitCode, tool.Errors);
            Assert.Equal(exitCode == 1, tool.Errors.Contains("shares its memory limit with a replica", StringComparison.Ordinal));
        }
    }

    [Theory]
    [InlineData("map", """{"key":"TEXT","value":"PADDING"}""")]
    [InlineData("queue", """{"priority":1,"key":"TEXT","value":"PADDING"}""")]
    [InlineData("set", """{"element":"TEXTPADDING"}""")]
    public async Task An_import_counts_each_key_once(string kind, string line)
    {
        CollectionReader collection = kind switch
        {
            "map" => _node.Collections.Map<string, string>("texts"),
            "queue" => _node.Collections.PriorityQueue<long, string, string>("texts"),
            _ => _node.Collections.Set<string>("texts"),
        };
        await collection.When.Online();
        var file = Path.Combine(_root.FullName, "texts.jsonl");
        _variables["DOTNET_GCTotalPhysicalMemory"] = "0x10000000"; // 256 MiB

        // The second file is as large as the first, but repeats its keys.
        var padded = line.Replace("PADDING", new string('x', 500_000), StringComparison.Ordinal);
        foreach (var (keyCount, exitCode) in ((int, int)[])[(220, 1), (2, 0)])
        {
            await File.WriteAllLinesAsync(file, Enumerable.Range(0, 220).Select(i => padded.Replace("TEXT", $"{i % keyCount}", StringComparison.Ordinal)));
            await using var tool = ToolProcess.Mosaik(_variables, kind, "import", "texts", file, "--wait", "300s");
            Assert.True(await tool.ExitAsync() == exitCode, tool.Errors);
            Assert.Equal(exitCode == 1, tool.Errors.Contains("shares its memory limit with a replica", StringComparison.Ordinal));
        }
    }

    [Fact]
    public async Task Piped_input_without_a_temporary_directory_gets_a_message()
    {
        var file = Path.Combine(_root.FullName, "input");
        await File.WriteAllBytesAsync(file, new byte[64 << 20]);
        _variables["TMPDIR"] = _variables["TMP"] = Path.Combine(_root.FullName, "missing");
        await using var tool = ToolProcess.Mosaik(_variables, "map", "import", "texts", "-");
        await Assert.ThrowsAsync<IOException>(() => tool.FeedAsync(file)); // the command exits before it has read its input
        Assert.True(await tool.ExitAsync() == 1 && tool.Errors.Contains("set TMPDIR", StringComparison.Ordinal), tool.Errors);
    }

    private sealed class Files(DatabaseSchema schema) : Database(schema)
    {
        public Table<int, string> Contents { get; } = schema.Table<int, string>("contents");
    }
}
