using System.Globalization;

namespace Mosaik.EndToEnd.Tests.Csv;

/// <summary>An import stores what the application can read, writes each difference that the application can observe, and reports a lack of memory.</summary>
[Slow]
public sealed class ImportedValueTests : IAsyncDisposable
{
    private readonly ImportFixture _fixture = new();

    private enum Stage { New, Paid }

    public ValueTask DisposeAsync() => _fixture.DisposeAsync();

    [Fact]
    public async Task An_empty_cell_does_not_put_null_into_a_member_that_is_not_nullable()
    {
        var table = await _fixture.OpenAsync<int, Article>();
        await _fixture.ImportAsync(0, "key,Name,Price\n1,tea,2.5\n2,milk,1.5", "--csv");
        string[] files =
        [
            "key,name,price\n1,tea,9\n2,,9", // a supplier's file
            "key,Name,Price\n1,tea,9\n3,,9",
            "key,Name,Price\n\n3,,9",
            "\ufeffkey,Name,Price\n1,tea,9\n3,,9", // a spreadsheet
            "key,name,price\n1,\"tea\",9\n3,,9", // PostgreSQL
            "\ufeffkey,Name,Price\n1,\"tea\",9\n2,,9", // an edited export
            "key,Name,Price\n1,\"tea\",9\n3,,9",
        ];
        foreach (var file in files)
        {
            Assert.Matches("line 3 of .*: value.Name would be null, but is not nullable; .*--null NULL.*--unchecked.*; nothing was imported$", await _fixture.ImportAsync(1, file, "--csv"));
            Assert.Equal([new("tea", 2.5m), new Article("milk", 1.5m)], (await table.GetSnapshotAsync()).Select(static row => row.Value));
        }

        await _fixture.ImportAsync(1, files[0], "--csv", "--dry-run");
        await _fixture.ImportAsync(0, files[0], "--csv", "--only-missing");
        await _fixture.ImportAsync(0, files[0], "--csv", "--unchecked");
        Assert.Equal(new Article(null!, 9), (await table.GetAsync(2))?.Value); // the null is the subject of the test
    }

    [Theory, InlineData(false), InlineData(true)]
    public async Task A_null_that_the_application_has_stored_is_kept_but_written_only_without_the_check(bool isVerbatim)
    {
        var table = await _fixture.OpenAsync<int, Article>();
        Article[] rows = [new(null!, 1), new("tea", 2)]; // a request has omitted the name
        foreach (var (key, row) in rows.Index())
            await table.SetAsync(key, row);
        await _fixture.RunAsync(0, "export", "out.csv", isVerbatim ? ["--csv", "--verbatim"] : ["--csv"]);
        Assert.Contains("0 added, 0 changed, 2 unchanged", await _fixture.RunAsync(0, "import", "out.csv", "--csv"), StringComparison.Ordinal);
        await _fixture.ImportAsync(1, "key,name,price\n0,,5\n1,tea,2", "--csv");
        await table.ClearAsync();
        await _fixture.RunAsync(1, "import", "out.csv", "--csv");
        await _fixture.RunAsync(0, "import", "out.csv", "--csv", "--unchecked");
        Assert.Equal(rows, (await table.GetSnapshotAsync()).Select(static row => row.Value));
    }

    [Fact]
    public async Task Another_scale_or_order_is_written_but_another_escape_is_not()
    {
        var table = await _fixture.OpenAsync<int, Dictionary<string, decimal>>();
        for (var key = 1; key <= 3; key++)
            await table.SetAsync(key, new() { ["é"] = 19.9m, ["b"] = 1 });
        const string Rows = """
            {"key":1,"value":{"é":19.90,"b":1}}
            {"key":2,"value":{"b":1,"é":19.9}}
            {"key":3,"value":{"é":19.9,"b":1}}
            """;
        Assert.StartsWith("0 added, 2 changed, 1 unchanged", await _fixture.ImportAsync(0, Rows), StringComparison.Ordinal);
        Assert.Equal(("19.90", "b"), ((await table.GetAsync(1))?.Value["é"].ToString(CultureInfo.InvariantCulture), (await table.GetAsync(2))?.Value.Keys.First()));
    }

    [Fact]
    public async Task Another_order_of_the_columns_changes_no_row()
    {
        var table = await _fixture.OpenAsync<int, Article>();
        await table.SetAsync(1, new("tea", 19.9m));
        await table.SetAsync(2, new("milk", 1.5m));
        Assert.StartsWith("0 added, 1 changed, 1 unchanged", await _fixture.ImportAsync(0, "Price,Name,key\n19.9,tea,1\n1.50,milk,2", "--csv"), StringComparison.Ordinal);
    }

    [Fact]
    public async Task An_undeclared_enum_number_is_stored_with_a_warning_unless_it_may_not_fit_the_type()
    {
        var table = await _fixture.OpenAsync<int, Order>();
        Assert.DoesNotContain("warning", await _fixture.ImportAsync(0, "key,Stage,Parts\n1,1,{}", "--csv"), StringComparison.Ordinal);
        Assert.Contains("warning: value.Stage has the number 7", await _fixture.ImportAsync(0, "key,Stage,Parts\n1,7,{}", "--csv"), StringComparison.Ordinal);
        Assert.Contains("--unchecked", await _fixture.ImportAsync(1, "key,Stage,Parts\n1,700,{}", "--csv"), StringComparison.Ordinal);
        Assert.Equal((Stage)7, (await table.GetAsync(1))?.Value.Stage);
    }

    [Theory]
    [InlineData(600_000, 0, "0x3000000", "ran out of memory")]
    [InlineData(1, 3_000_000, "0x10000000", "has more than 2097152 elements")]
    public async Task A_file_that_exceeds_the_heap_gets_a_message_with_its_line(int rowCount, int elementCount, string heapLimit, string problem)
    {
        await _fixture.OpenAsync<int, Order>();
        var parts = string.Join(',', Enumerable.Repeat(1, elementCount));
        await File.WriteAllLinesAsync(_fixture.PathOf("in"), Enumerable.Range(1, rowCount).Select(i => $"{i},1,\"{{{parts}}}\"").Prepend("key,Stage,Parts"));
        await using var process = ToolProcess.Mosaik(
            new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = heapLimit }, ["table", "import", "main/rows", _fixture.PathOf("in"), "--csv", .. _fixture.ConnectArguments]);
        Assert.True(await process.ExitAsync() == 1 && process.Errors.Contains(problem, StringComparison.Ordinal), process.Errors);
        Assert.Matches(@"line \d+ of .*; nothing was imported", process.Errors);
    }

    private sealed record Article(string Name, decimal Price);

    private sealed record Order(Stage Stage, int[] Parts);
}
