using System.Net;
using System.Text.Json;
using System.Text.Json.Serialization;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.EndToEnd.Tests.Csv;

/// <summary>A replica decodes the items of an import or a single write with the application's types before the first write.</summary>
[Slow]
public sealed class ReplicaCheckTests : IAsyncDisposable
{
    private static readonly CollectionOptions Json = new() { Format = DatumFormat.Json(), WriteTimeout = BusyMachine.Timeout };

    private readonly ImportFixture _fixture = new();
    private readonly List<Network> _nodes = [];

    private string[] ConnectArguments => ["--network", ImportFixture.NetworkName, "--listen", "127.0.0.1:0", "--wait", "300s", "--peer", $"{_nodes[0].Local.Address}"];

    public async ValueTask DisposeAsync()
    {
        foreach (var node in _nodes)
            await node.DisposeAsync();
        await _fixture.DisposeAsync();
    }

    [Fact]
    public async Task A_number_is_not_stored_for_a_converter_that_reads_text()
    {
        var table = await _fixture.OpenAsync<long, Address>();
        Assert.Matches("line 3 of .*'10115' is ambiguous.*--text Code ", await _fixture.ImportAsync(1, "key,Code\n1,SW1A\n2,10115", "--csv"));
        Assert.Matches(@"line 2 of .*cannot read the item: .*\$\.Code; .*--text MEMBER.*nothing was imported$", await _fixture.ImportAsync(1, "key,Code\n2,10115", "--csv"));
        await _fixture.ImportAsync(1, """{"key":2,"value":{"Code":10115}}""");
        Assert.Empty(await table.GetSnapshotAsync());

        await _fixture.ImportAsync(0, "key,Code\n1,SW1A\n2,10115", "--csv", "--text", "code");
        await _fixture.RunAsync(0, "export", "out.csv", "--csv");
        await table.ClearAsync();
        await _fixture.RunAsync(0, "import", "out.csv", "--csv");
        Assert.Equal(["SW1A", "10115"], (await table.GetSnapshotAsync()).Select(static row => row.Value.Code.Text));
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_constructor_refuses_a_key_or_value_in_a_late_batch_before_the_first_write(bool isPostcard)
    {
        var table = await _fixture.OpenAsync<Positive, Positive>(format: isPostcard ? DatumFormat.Postcard : null);
        var rows = "key.Number,Number\n" + string.Concat(Enumerable.Range(1, 30_000).Select(static i => $"{i},{i}\n"));
        foreach (var row in (string[])["30001,-1", "-1,1"])
            Assert.Matches("line 30002 of .*must be positive.*--unchecked.*; nothing was imported$", await _fixture.ImportAsync(1, rows + row, "--csv"));
        Assert.Empty(await table.GetSnapshotAsync());
    }

    [Theory]
    [InlineData("""{"Name":null,"Lines":[]}""", "value.Name")]
    [InlineData("""{"Lines":[]}""", "value.Name")]
    [InlineData("""{"Name":"a","Lines":[],"Label":null}""", "value.Label")]
    [InlineData("""{"Name":"a","Lines":[{"Name":"b","Lines":[]},{"Name":"c"}]}""", "value.Lines[1].Lines")]
    [InlineData("""{"Name":"a","Lines":[],"Shapes":{"x":{"$type":"text"}}}""", "value.Shapes[0].Text")]
    [InlineData("""{"Name":"a","Lines":[],"Shapes":null}""", null)]
    public async Task Null_is_refused_exactly_where_the_application_would_read_it_in_a_member_that_is_not_nullable(string value, string? path)
    {
        var table = await _fixture.OpenAsync<int, Order>();
        var message = await _fixture.ImportAsync(path is null ? 0 : 1, $$"""{"key":1,"value":{{value}}}""");
        Assert.Contains(path is null ? "imported 1 item" : $"{path} would be null, but is not nullable; correct the line, or pass --unchecked", message, StringComparison.Ordinal);
        Assert.Equal(path is null ? 1 : 0, (await table.GetSnapshotAsync()).Count);
    }

    [Theory]
    [InlineData("map", """{"key":"a","value":{"Number":N}}""")]
    [InlineData("set", """{"element":{"Number":N}}""")]
    [InlineData("vec", """{"element":{"Number":N}}""")]
    [InlineData("register", """{"value":{"Number":N}}""")]
    [InlineData("queue", """{"priority":1,"key":{"Number":N},"value":"a"}""")]
    public async Task Every_kind_of_collection_is_checked(string kind, string line)
    {
        var collections = (await StartAsync()).Collections;
        CollectionReader collection = kind switch
        {
            "map" => collections.Map<string, Positive>("items", Json),
            "set" => collections.Set<Positive>("items"),
            "vec" => collections.Vec<Positive>("items"),
            "register" => collections.Register<Positive>("items", Json),
            _ => collections.PriorityQueue<int, Positive, string>("items"),
        };
        await collection.When.Online().WaitAsync(BusyMachine.Timeout);
        Assert.Matches("line 2 of .*must be positive.*nothing was imported$", await ImportAsync(1, kind, "\n" + line.Replace(":N", ":-1", StringComparison.Ordinal)));
        Assert.Equal("imported 1 item", await ImportAsync(0, kind, line.Replace(":N", ":1", StringComparison.Ordinal)));

        await WriteAsync(1, kind, """{"Number":-1}""");
        await WriteAsync(0, kind, """{"Number":2}""");
    }

    [Fact]
    public async Task A_single_row_is_checked_like_an_import()
    {
        var table = (await StartAsync()).Collections.Table<string, Positive>("items", Json with { Safety = Safety.Majority(1) });
        await table.When.Online().WaitAsync(BusyMachine.Timeout);
        await WriteAsync(1, "table", """{"Number":-1}""");
        Assert.Empty(await table.GetSnapshotAsync());
        await WriteAsync(0, "table", """{"Number":-1}""", "--unchecked");
        await WriteAsync(0, "table", """{"Number":2}""");
        Assert.Equal(2, (await table.GetAsync("a"))?.Value.Number);
    }

    [Fact]
    public async Task An_import_is_refused_until_a_replica_can_check_it()
    {
        const string Row = """{"key":"a","value":{"Number":1}}""";

        // The first member is the CLI, which has no types, and the second member does not answer an operator's requests.
        var (options, silent) = (Json with { Safety = Safety.Majority(1), Role = GroupRole.Learner, Secret = UniqueId.From("s") }, await StartAsync(sharesStatus: false));
        string[] common = ["--collection-secret", "s", "--safety", "majority:1"];
        await using var member = ToolProcess.Mosaik(["table", "watch", "items", "--member", .. common, .. ConnectArguments]);
        var table = silent.Collections.Table<string, Positive>("items", options);
        await table.When.Online().WaitAsync(BusyMachine.Timeout);
        Assert.Matches("no replica can check .*0.4 or later.*--unchecked.*; nothing was imported$", await ImportAsync(1, "table", Row, common));
        Assert.Empty(await table.GetSnapshotAsync());
        await ImportAsync(0, "table", Row, [.. common, "--unchecked"]);

        var replica = await StartAsync();
        await replica.Collections.Table<string, Positive>("items", options).When.Online().WaitAsync(BusyMachine.Timeout);
        await BusyMachine.UntilAsync(() => silent.Discovery.Catalog.PeersOf(table.SharedInstance.Group.Id).Any(peer => peer.Id == replica.Local.Id));
        Assert.Contains("must be positive", await ImportAsync(1, "table", Row.Replace("1", "-1", StringComparison.Ordinal), common), StringComparison.Ordinal);
        await ImportAsync(0, "table", Row.Replace('1', '2'), common);
        Assert.Equal(2, (await table.GetAsync("a"))?.Value.Number);
    }

    private async Task<Network> StartAsync(bool sharesStatus = true)
    {
        _nodes.Add(await ProtocolNode.StartAsync(ImportFixture.NetworkName, new()
        {
            BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)],
            Peers = [.. _nodes.Select(static node => $"{node.Local.Address}")],
            SharesStatus = sharesStatus,
        }));
        return _nodes[^1];
    }

    private async Task WriteAsync(int exitCode, string kind, string value, params string[] options)
    {
        string[] command = kind switch
        {
            "set" => ["add", "items", value],
            "vec" => ["push", "items", value],
            "register" => ["set", "items", value],
            "queue" => ["set", "items", "1", value, "a"],
            _ => ["set", "items", "a", value],
        };
        var call = await ToolCall.RunAsync([kind, .. command, .. options, .. ConnectArguments]);
        Assert.True(call.ExitCode == exitCode, call.ToString());
        if (exitCode != 0)
            Assert.Matches("must be positive.*--unchecked.*; nothing was written$", call.Errors);
    }

    private async Task<string> ImportAsync(int exitCode, string kind, string content, params string[] options)
    {
        await File.WriteAllTextAsync(_fixture.PathOf("in"), content);
        var call = await ToolCall.RunAsync([kind, "import", "items", _fixture.PathOf("in"), .. options, .. ConnectArguments]);
        Assert.True(call.ExitCode == exitCode, call.ToString());
        return call.Errors;
    }

    private sealed record Positive(int Number)
    {
        public int Number { get; } = Number >= 0 ? Number : throw new ArgumentException("The number must be positive.", nameof(Number));
    }

    private sealed record Order(string Name, Order[] Lines, Dictionary<string, Shape>? Shapes)
    {
        public string Label { get; init; } = "none";
    }

    [JsonDerivedType(typeof(Caption), "text")]
    private record Shape;

    private sealed record Caption(string Text) : Shape;

    private sealed record Address(PostalCode Code);

    [JsonConverter(typeof(PostalCodeConverter))]
    private sealed record PostalCode(string Text);

    private sealed class PostalCodeConverter : JsonConverter<PostalCode>
    {
        public override PostalCode Read(ref Utf8JsonReader reader, Type typeToConvert, JsonSerializerOptions options) => new(reader.GetString() ?? "");

        public override void Write(Utf8JsonWriter writer, PostalCode value, JsonSerializerOptions options) => writer.WriteStringValue(value.Text);
    }
}
