namespace Mosaik.EndToEnd.Tests;

/// <summary>Reads and modifies collections that several processes share, from the command line.</summary>
[Slow]
public sealed class CollectionTests
{
    [Theory]
    [InlineData("map"), InlineData("queue")]
    public async Task Three_processes_agree_after_the_first_was_killed_and_came_back(string kind)
    {
        await using var first = Member(kind);
        await SetAsync(kind, "a", "1", first); // now it is the leader, so the others join it instead of bootstrapping
        await using var second = Member(kind, await first.AddressAsync());
        await using var third = Member(kind, await first.AddressAsync(), await second.AddressAsync());
        await WaitForLineAsync($"+ {Row(kind, "a", "1")}", first, second, third);
        await SetAsync(kind, "b", "2", second);
        await WaitForLineAsync($"+ {Row(kind, "b", "2")}", first, second, third);

        first.Kill();
        await using var again = Member(kind, await second.AddressAsync(), await third.AddressAsync());
        await WaitForLineAsync($"+ {Row(kind, "a", "1")}", again);
        await WaitForLineAsync($"+ {Row(kind, "b", "2")}", again);
        await SetAsync(kind, "a", "3", again);
        await RunAsync(0, kind, "remove", "shared", "b", "--wait", "300s", "--peer", await third.AddressAsync());
        await WaitForLineAsync($"* {Row(kind, "a", "3")}", second, third, again);
        await WaitForLineAsync($"- {Row(kind, "b", "2")}", second, third, again);
        foreach (var member in (ToolProcess[])[second, third, again])
        {
            var dump = await RunAsync(0, kind, "dump", "shared", "--wait", "300s", "--peer", await member.AddressAsync());
            Assert.Equal(Row(kind, "a", "3") + "\n", dump.Output);
        }

        var missing = await RunAsync(1, kind, "get", "shared", "b", "--wait", "300s", "--peer", await second.AddressAsync());
        Assert.Contains("does not contain 'b'", missing.Errors, StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_queue_is_written_by_one_process_and_read_by_another()
    {
        await using var member = Member("queue");
        var address = await member.AddressAsync();
        await RunAsync(0, "queue", "set", "shared", "20", "late", "x", "--wait", "300s", "--peer", address);
        await RunAsync(0, "queue", "set", "shared", "3", "soon", "y", "--wait", "300s", "--peer", address);
        var dump = await RunAsync(0, "queue", "dump", "shared", "--json", "--wait", "300s", "--peer", address);
        Assert.Equal(
            """
            {"priority":"3","key":"soon","value":"y"}
            {"priority":"20","key":"late","value":"x"}

            """.ReplaceLineEndings("\n"),
            dump.Output);
    }

    [Fact]
    public async Task A_value_is_exact_in_get_and_json_and_sanitized_in_text_listings()
    {
        const string Value = "one\ttwo\n+ three\e[2J\u009b2Jä";
        await using var member = Member("map");
        string[] through = ["--wait", "300s", "--peer", await member.AddressAsync()];
        await RunAsync(0, ["map", "set", "shared", "key", Value, .. through]);
        await member.OutputAsync(static text => text.Contains("+ key\tone�two�+ three�[2J�2Jä\n", StringComparison.Ordinal), "one line");
        Assert.Equal("key\tone�two�+ three�[2J�2Jä\n", (await RunAsync(0, ["map", "dump", "shared", .. through])).Output);
        Assert.Equal(Value + "\n", (await RunAsync(0, ["map", "get", "shared", "key", .. through])).Output);
        var json = (await RunAsync(0, ["map", "dump", "shared", "--json", .. through])).Output;
        Assert.DoesNotContain(json.TrimEnd('\n'), char.IsControl);
        using var entry = System.Text.Json.JsonDocument.Parse(json);
        Assert.Equal(Value, entry.RootElement.GetProperty("value").GetString());
    }

    [Fact]
    public async Task Setting_a_once_value_to_a_different_value_prints_a_warning()
    {
        await using var member = Member("once");
        string[] through = ["--wait", "60s", "--peer", await member.AddressAsync()];
        Assert.Empty((await RunAsync(0, ["once", "set", "shared", "first", .. through])).Errors);
        Assert.Empty((await RunAsync(0, ["once", "set", "shared", "first", .. through])).Errors);
        var late = await RunAsync(0, ["once", "set", "shared", "second", .. through]);
        Assert.Contains("a different value is already set", late.Errors, StringComparison.Ordinal);
        Assert.Equal("first\n", (await RunAsync(0, ["once", "get", "shared", .. through])).Output);
    }

    [Fact]
    public async Task A_collection_is_found_by_its_options()
    {
        string[] options = ["--safety", "majority:1", "--collection-secret", "@known to members", "--capacity", "2", "--wait", "300s"];
        await using var member = ToolProcess.Mosaik(["queue", "watch", "shared", "--member", .. options, .. Common("queue-options")]);
        var address = await member.AddressAsync();
        await RunAsync("set", "shared", "1", "low", "x");
        await RunAsync("set", "shared", "3", "@high", "x");
        await RunAsync("set", "shared", "2", "middle", "x");
        await member.OutputAsync(static text => text.Contains("- 1\tlow\tx\n", StringComparison.Ordinal), "the entry that has no place");
        Assert.Equal("2\tmiddle\tx\n3\t@high\tx\n", await RunAsync("dump", "shared"));

        async Task<string> RunAsync(params string[] arguments)
        {
            await using var tool = ToolProcess.Mosaik(["queue", .. arguments, .. options, "--peer", address, .. Common("queue-options")]);
            Assert.True(await tool.ExitAsync() == 0, tool.Errors);
            return tool.Output;
        }
    }

    [Theory]
    [InlineData("map get", "--network")]
    [InlineData("map set --network n m key", "VALUE")]
    [InlineData("map get --network n m key --value u63", "u63")]
    [InlineData("map get --network n m key --safety majority", "Majority:VOTERS")]
    [InlineData("map get --network n m key --safety majority:0", "Majority:VOTERS")]
    [InlineData("queue get --network n q key --capacity 0", "--capacity")]
    [InlineData("map set --network n m ETH 3812,5 --value f64", "'3812,5' is not a valid f64; expected a number such as 3812.5")]
    [InlineData("queue set --network n q -1 key value", "'-1' is not a valid u64; expected an integer from 0 to 18446744073709551615")]
    [InlineData("vec get --network n v first", "'first' is not a valid index")]
    public async Task Usage_errors_say_what_is_wrong_in_one_line(string arguments, string mentions)
    {
        var tool = await ToolCall.RunAsync(arguments.Split(' '));
        Assert.Equal(2, tool.ExitCode);
        Assert.DoesNotContain('\n', tool.Errors);
        Assert.Contains(mentions, tool.Errors, StringComparison.Ordinal);
    }

    private static ToolProcess Member(string kind, params string[] peers) => ToolProcess.Mosaik(
        [kind, "watch", "shared", "--member", "--wait", "300s", .. Common(kind), .. peers.SelectMany(p => new[] { "--peer", p })]);

    /// <summary>Sets a value from a new process that uses a member as its seed node.</summary>
    private static async Task SetAsync(string kind, string key, string value, ToolProcess through) => await RunAsync(
        0, [kind, "set", "shared", .. Row(kind, key, value).Split('\t'), "--wait", "300s", "--peer", await through.AddressAsync()]);

    private static async Task WaitForLineAsync(string line, params ToolProcess[] members)
    {
        foreach (var member in members)
            await member.OutputAsync(text => text.Contains(line + "\n", StringComparison.Ordinal), line);
    }

    /// <summary>Formats an entry as the CLI prints it. All queue entries have the same priority here.</summary>
    private static string Row(string kind, string key, string value) => kind == "map" ? $"{key}\t{value}" : $"7\t{key}\t{value}";

    private static async Task<ToolProcess> RunAsync(int exitCode, params string[] arguments)
    {
        var tool = ToolProcess.Mosaik([.. arguments, .. Common(arguments[0])]);
        var code = await tool.ExitAsync();
        Assert.True(code == exitCode, $"{string.Join(' ', arguments)} exits with {code}: {tool.Errors}");
        return tool;
    }

    private static string[] Common(string kind) => ["--network", $"e2e-{kind}", "--listen", "127.0.0.1:0"];
}
