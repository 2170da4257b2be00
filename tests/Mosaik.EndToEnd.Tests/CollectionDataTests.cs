using System.Net;
using System.Text;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.EndToEnd.Tests;

/// <summary>The CLI reads, writes, exports and imports the collections of an application without being told their types.</summary>
[Slow]
public sealed class CollectionDataTests : IAsyncLifetime
{
    private const string AnnJson = """{"Name":"Änn \"A\"","Tier":"Gold","Points":7,"Email":null}""";

    private static readonly Customer Ann = new("Änn \"A\"", Tier.Gold, 7);
    private static readonly CollectionOptions Quorum = new() { Safety = Safety.Majority(1), WriteTimeout = BusyMachine.Timeout };

    private readonly DirectoryInfo _root = Directory.CreateTempSubdirectory("mosaik-data-");
    private Network? _node;

    private enum Tier
    {
        Basic,
        Gold,
    }

    private Network Node => _node!;

    private string[] ConnectArguments => ["--network", "e2e-data", "--listen", "127.0.0.1:0", "--wait", "300s", "--peer", Node.Local.Address.ToString()];

    public async ValueTask InitializeAsync() => _node = await StartAsync("data");

    public async ValueTask DisposeAsync()
    {
        await Node.DisposeAsync();
        _root.Delete(recursive: true);
    }

    [Fact]
    public async Task Records_are_read_and_written_as_json_without_options()
    {
        var (map, id) = (Node.Collections.Map<Guid, Customer>("customers", Quorum), Guid.NewGuid());
        await map.SetAsync(id, Ann);
        Assert.Equal(AnnJson + "\n", await PrintAsync("map", "get", "customers", $"{id}"));
        Assert.Equal($$"""{"key":"{{id}}","value":{{AnnJson}}}""" + "\n", await PrintAsync("map", "dump", "customers", "--json"));

        await SucceedAsync("map", "set", "customers", $"{Guid.Empty}", """{"name": "Bob", "tier": "basic", "points": -1}""");
        Assert.Equal(new Customer("Bob", Tier.Basic, -1), (await map.GetAsync(Guid.Empty)).Value);
        await FailAsync("Points: \"x\" is not a valid int", "map", "set", "customers", $"{id}", """{"Name":"","Tier":0,"Points":"x"}""");
        await FailAsync("is not a valid Guid", "map", "remove", "customers", "ann");
        await SucceedAsync("map", "remove", "customers", $"{id}");
        Assert.False((await map.GetAsync(id)).HasValue);
    }

    [Fact]
    public async Task Rows_are_found_by_prefix_and_text_and_printed_without_controls()
    {
        var shifts = Node.Collections.Table<(DayOfWeek, int), string>("shifts", Quorum);
        await shifts.SetAsync((DayOfWeek.Monday, -1), "ж");
        await shifts.SetAsync((DayOfWeek.Friday, -1), "ж\u009b\u202e");
        await shifts.SetAsync((DayOfWeek.Friday, 1), "other");
        const string Row = """{"key":{"Item1":"Friday","Item2":-1},"value":"ж\u009B\u202E""";

        Assert.Equal(Row + "\"}\n", (await SucceedAsync("table", "export", "shifts", "-", "--prefix", """["Friday", -1]""")).Output);
        var found = await PrintAsync("table", "dump", "shifts", "--prefix", "friday", "--search", "Ж", "--json");
        Assert.StartsWith(Row, Assert.Single(found.TrimEnd().Split('\n')), StringComparison.Ordinal);
    }

    [Fact]
    public async Task A_table_keeps_its_order_and_expiration_times_through_export_import_and_backup()
    {
        var (source, target) = (Node.Collections.Table<Place, int[]>("source", Quorum), Node.Collections.Table<Place, int[]>("target", Quorum));
        await source.SetAsync(new("x", 10), [1], RowLifetime.Until(new DateTimeOffset(2100, 1, 1, 0, 0, 0, TimeSpan.Zero)));
        await source.SetAsync(new("y", 1), [2], RowLifetime.ThisProcess);
        await SucceedAsync("table", "set", "source", """{"Site":"x","Shelf":-2}""", "[3]");
        const string Rows = """{"key":{"Site":"x","Shelf":-2},"value":[3]}""" + "\n"
            + """{"key":{"Site":"x","Shelf":10},"value":[1],"expiresAt":"2100-01-01T00:00:00.000Z"}""" + "\n";
        await SucceedAsync("table", "export", "source", PathOf("rows"));
        await SucceedAsync("table", "import", "target", PathOf("rows"));
        Assert.Equal(Rows, await File.ReadAllTextAsync(PathOf("rows")));
        Assert.Equal(2100, (await target.GetAsync(new("x", 10)))?.ExpiresAt?.Year);

        await File.WriteAllTextAsync(PathOf("edited"), Rows.Replace("2100", "2000", StringComparison.Ordinal).Replace("[3]", "[3.0]", StringComparison.Ordinal));
        Assert.Contains("imported 1 item, and skipped 1", (await SucceedAsync("table", "import", "target", PathOf("edited"))).Errors, StringComparison.Ordinal);

        await SucceedAsync("table", "set", "target", """{"Site":"z","Shelf":0}""", "[]", "--ttl", "1h");
        Assert.NotNull((await target.GetAsync(new("z", 0)))?.ExpiresAt);
        Assert.Equal(Rows, (await SucceedAsync("table", "export", "target", "-", "--prefix", "x")).Output);
        Assert.Equal("[1]\n", await PrintAsync("table", "get", "target", """{"Site":"x","Shelf":10}"""));
        var (browser, state, _) = Assert.NotNull(Node.Collections.Browse("target"));
        Assert.Equal("[3]", Assert.Single(browser.ReadPage(state, 0, "-2").Rows).Cells[1]);

        Assert.Equal(0, (await ToolCall.RunAsync("group", "backup", "source", PathOf("backup"), "--data", PathOf("data"))).ExitCode);
        Assert.Equal(0, (await ToolCall.RunAsync("group", "restore", PathOf("backup"), "--data", PathOf("restored"))).ExitCode);
        Assert.Equal(Rows, (await ToolCall.RunAsync("group", "export", "source", "-", "--data", PathOf("restored"))).Output);
        await using var restored = await StartAsync("restored");
        Assert.Equal(3, (await restored.Collections.Table<Place, int[]>("source", Quorum).GetAsync(new("x", -2)))?.Value[0]);
    }

    [Fact]
    public async Task Numbers_keep_their_form_when_their_type_is_found()
    {
        await Node.Collections.Map<int, double>("prices", Quorum).SetAsync(-1, 2.5);
        Assert.Equal("""{"key":"-1","value":"2.5"}""" + "\n", await PrintAsync("map", "dump", "prices", "--json"));
        Assert.Equal("""{"key":-1,"value":2.5}""" + "\n", (await SucceedAsync("map", "export", "prices", "-")).Output);
    }

    [Theory, InlineData("postcard"), InlineData("json"), InlineData("custom")]
    public async Task Export_and_import_give_the_same_content_live_and_from_the_directory(string format)
    {
        var options = Quorum with
        {
            Format = format == "json" ? DatumFormat.Json(new System.Text.Json.JsonSerializerOptions { WriteIndented = true })
                : format == "custom" ? DatumFormat.Of("mine", DatumCodec.Postcard<Customer>()) : null,
        };
        var (source, target) = (Node.Collections.Map<Place, Customer>("source", options), Node.Collections.Map<Place, Customer>("target", options));
        await source.SetManyAsync(Enumerable.Range(0, 3000).Select(static i => KeyValuePair.Create(new Place("x", i), Ann with { Email = new('e', i) })));
        await source.UpdateAsync(new("x", 1), static ann => ann! with { Points = 8 });
        await source.RemoveAsync(new("x", 2));
        await target.When.Online().WaitAsync(BusyMachine.Timeout);

        Assert.Equal("exported 2999 items", (await SucceedAsync("map", "export", "source", PathOf("live"))).Errors);
        Assert.Equal("imported 2999 items", (await SucceedAsync("map", "import", "target", PathOf("live"))).Errors);
        await target.CatchUpAsync();
        Assert.Equal(source.ToList(), target.ToList());
        Assert.Contains(format == "custom" ? "\"valueBase64\":" : "\"Points\":8", await File.ReadAllTextAsync(PathOf("live")), StringComparison.Ordinal);
        await FailAsync("never overwrites a file", "map", "export", "source", PathOf("live"));

        foreach (var name in (string[])["source", "target"])
        {
            Assert.Equal(0, (await ToolCall.RunAsync("group", "export", name, PathOf(name), "--data", PathOf("data"))).ExitCode);
            Assert.Equal(await File.ReadAllBytesAsync(PathOf("live")), await File.ReadAllBytesAsync(PathOf(name)));
        }
    }

    [Fact]
    public async Task A_directory_is_exported_from_its_snapshot_and_the_entries_after_it()
    {
        var map = Node.Collections.Map<int, string>("large", Quorum);
        for (var i = 0; !Directory.EnumerateFiles(PathOf("data"), "*.state", SearchOption.AllDirectories).Any(); i++)
            await map.SetAsync(0, new string((char)('a' + (i % 26)), 1 << 20));
        await map.SetAsync(1, "after");
        var export = await ToolCall.RunAsync("group", "export", "large", "-", "--data", PathOf("data"));
        Assert.Equal($"{{\"key\":0,\"value\":\"{map[0]}\"}}\n{{\"key\":1,\"value\":\"after\"}}\n", export.Output);
    }

    [Theory]
    [InlineData("set", """{"element":{"Site":"a","Shelf":1}}""")]
    [InlineData("vec", """{"element":"Gold"}|{"element":"Basic"}""")]
    [InlineData("register", """{"value":[1,2]}""")]
    [InlineData("once", """{"value":"2026-01-02"}""")]
    [InlineData("queue", """{"priority":-1,"key":"b","value":"Gold"}|{"priority":2,"key":"a","value":"Basic"}""")]
    public async Task Every_kind_is_imported_and_exported(string kind, string lines)
    {
        CollectionReader collection = kind switch
        {
            "set" => Node.Collections.Set<Place>("items"),
            "vec" => Node.Collections.Vec<Tier>("items"),
            "register" => Node.Collections.Register<List<int>>("items"),
            "once" => Node.Collections.Once<DateOnly>("items"),
            _ => Node.Collections.PriorityQueue<int, string, Tier>("items"),
        };
        await collection.When.Online().WaitAsync(BusyMachine.Timeout);
        var content = lines.Replace('|', '\n') + "\n";
        await File.WriteAllTextAsync(PathOf("in"), content);
        await SucceedAsync(kind, "import", "items", PathOf("in"));
        Assert.Equal(content, (await SucceedAsync(kind, "export", "items", "-")).Output);
        if (kind is "vec" or "once")
            await FailAsync("nothing was imported", kind, "import", "items", PathOf("in"));

        await Node.DisposeAsync(); // without a quorum the disk is written later
        var stored = await ToolCall.RunAsync("group", "export", "items", "-", "--data", PathOf("data"));
        Assert.Equal(kind == "queue" ? (1, "") : (0, content), (stored.ExitCode, stored.Output));
    }

    [Fact]
    public async Task Import_refuses_a_file_beyond_its_limit()
    {
        await using (var file = File.Create(PathOf("huge")))
            file.SetLength((1L << 30) + 1);

        await FailAsync("larger than 1 GiB", "map", "import", "items", PathOf("huge"));
    }

    [Fact]
    public async Task Import_accepts_files_as_editors_save_them_and_imports_nothing_of_a_bad_one()
    {
        var map = Node.Collections.Map<string, Customer>("customers", Quorum);
        await map.When.Online().WaitAsync(BusyMachine.Timeout);
        var good = $"\r\n{{\"key\":\"ä\",\"value\":{AnnJson}}}\r\n \t\r\n";
        (byte[] Line, string Problem)[] bad =
        [
            ("{\"key\":\"b\",\"value\":{\"Name\":\"\"}}"u8.ToArray(), "in 'value': Tier: this member is required"),
            ("{\"key\":\"b\""u8.ToArray(), "the text is not valid JSON"),
            ("{\"key\":\"b\",\"Value\":1}"u8.ToArray(), "the field 'Value' is unknown"),
            ([(byte)'"', 0xe4, (byte)'"'], "the text is not valid UTF-8"),
            (" ["u8.ToArray(), "expected one JSON object per line, not an array"),
            ("{\"key\":\"b\",}"u8.ToArray(), "the text is not valid JSON: The JSON object contains a trailing comma at the end; nothing"),
        ];
        foreach (var (line, problem) in bad)
        {
            await File.WriteAllBytesAsync(PathOf("in"), [.. Encoding.UTF8.GetBytes(good), .. line]);
            await FailAsync($"line 4 of '{PathOf("in")}': {problem}", "map", "import", "customers", PathOf("in"));
        }

        await map.CatchUpAsync();
        Assert.Empty(map);
        foreach (var encoding in (Encoding[])[Encoding.UTF8, Encoding.Unicode, Encoding.BigEndianUnicode])
        {
            await File.WriteAllTextAsync(PathOf("in"), good, encoding);
            await SucceedAsync("map", "import", "customers", PathOf("in"));
            Assert.Equal(Ann, (await map.GetAsync("ä")).Value);
            await map.ClearAsync();
        }

        await File.WriteAllTextAsync(PathOf("in"), (good + good.Replace('ä', 'b')).ReplaceLineEndings("\r"));
        await SucceedAsync("map", "import", "customers", PathOf("in"));
        Assert.Equal(Ann, (await map.GetAsync("b")).Value);
    }

    [Fact]
    public async Task A_key_that_the_members_cannot_decode_does_not_reach_the_log()
    {
        var map = Node.Collections.Map<Place, int>("stock", Quorum);
        await map.SetAsync(new("a", 1), 1);
        Assert.Equal(1, (await ToolCall.RunAsync(["map", "set", "stock", "base64:/w==", "2", .. ConnectArguments])).ExitCode);
        await map.SetAsync(new("a", 2), 2);
        Assert.Equal(2, map.Count);
    }

    [Fact]
    public async Task Types_that_are_named_must_be_those_of_the_members()
    {
        await Node.Collections.Map<string, Customer>("customers", Quorum).SetAsync("ann", Ann);
        using var patience = new CancellationTokenSource(BusyMachine.Timeout);
        string[] words = ["map", "set", "customers", "ann", "1", "--value", "u64", .. ConnectArguments.Select(static word => word == "300s" ? "2s" : word)];
        ToolCall call;
        do
        {
            call = await ToolCall.RunAsync(words);
            Assert.Equal((1, false), (call.ExitCode, patience.IsCancellationRequested));
        }
        while (!call.Errors.Contains("but a map of string, shop::Customer", StringComparison.Ordinal));
    }

    [Fact]
    public async Task One_command_backs_up_all_groups_under_their_names()
    {
        await Node.Collections.Map<string, Customer>("../kunden ä", Quorum).SetAsync("ann", Ann);
        await Node.Collections.Register<int>("limit", Quorum).WriteAsync(5);
        var list = await ToolCall.RunAsync("group", "list", "--data", PathOf("data"), "--json");
        Assert.Contains("\"name\":\"../kunden ä\"", list.Output, StringComparison.Ordinal);

        string[] backup = ["group", "backup-all", PathOf("all"), "--data", PathOf("data")];
        Assert.Equal(0, (await ToolCall.RunAsync(backup)).ExitCode);
        Assert.Contains("is not empty", (await ToolCall.RunAsync(backup)).Errors, StringComparison.Ordinal);
        var files = Directory.GetFiles(PathOf("all")).Order(StringComparer.Ordinal).ToList();
        Assert.Equal(["___kunden__", "limit"], files.Select(static file => Path.GetFileName(file).Split('-')[0]), StringComparer.Ordinal);
        foreach (var file in files)
            Assert.Equal(0, (await ToolCall.RunAsync("group", "restore", file, "--data", PathOf("restored"))).ExitCode);

        // The layout is part of a backup.
        var export = await ToolCall.RunAsync("group", "export", "../kunden ä", "-", "--data", PathOf("restored"));
        Assert.Equal($"{{\"key\":\"ann\",\"value\":{AnnJson}}}\n", export.Output);
    }

    private string PathOf(string name) => Path.Combine(_root.FullName, name);

    private ValueTask<Network> StartAsync(string directory) =>
        ProtocolNode.StartAsync("e2e-data", new NetworkOptions { DataDirectory = PathOf(directory), BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)] });

    private async Task<string> PrintAsync(params string[] words)
    {
        await using var tool = ToolProcess.Mosaik([.. words, .. ConnectArguments]);
        Assert.True(await tool.ExitAsync() == 0, tool.Errors);
        return tool.Output;
    }

    private async Task<ToolCall> SucceedAsync(params string[] words)
    {
        var call = await ToolCall.RunAsync([.. words, .. ConnectArguments]);
        Assert.True(call.ExitCode == 0, call.Errors);
        return call;
    }

    private async Task FailAsync(string problem, params string[] words)
    {
        var call = await ToolCall.RunAsync([.. words, .. ConnectArguments]);
        Assert.Contains(problem, call.Errors, StringComparison.Ordinal);
        Assert.Equal(1, call.ExitCode);
    }

    [WireName("shop::Customer")]
    private sealed record Customer(string Name, Tier Tier, int Points, string? Email = null);

    private sealed record Place(string Site, int Shelf);
}
