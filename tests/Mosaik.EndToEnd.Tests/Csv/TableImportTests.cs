using System.Net;
using System.Text;
using Mosaik.Collections;
using Mosaik.Groups;
using Mosaik.Primitives;

namespace Mosaik.EndToEnd.Tests.Csv;

/// <summary>An import says what it does, writes nothing if it can foresee a refusal, and survives other writers and failures.</summary>
[Slow]
public sealed class TableImportTests : IAsyncDisposable
{
    private const string Header = "key,Email,Credit\n";

    private readonly ImportFixture _fixture = new();

    public ValueTask DisposeAsync() => _fixture.DisposeAsync();

    [Fact]
    public async Task Deleted_rows_are_recovered_without_reverting_other_rows()
    {
        var table = await OpenAsync();
        await _fixture.ImportAsync(0, Header + "1,ann,250\n2,bob,7\n", "--csv");
        var zoe = await table.SetAsync(3, new("zoë", 1)); // the application escapes this name, but the CLI does not
        await _fixture.RunAsync(0, "export", "backup");
        await table.RemoveAsync(2);
        var revision = await table.SetAsync(1, new("ann", 40));

        Assert.Equal("1 added, 1 changed, 1 unchanged\nwould import 3 items; nothing was written", await _fixture.RunAsync(0, "import", "backup", "--dry-run"));
        Assert.Equal(revision, (await table.GetSnapshotAsync()).Max(static row => row.Revision));
        Assert.Equal("1 added, 0 changed, 1 unchanged, 1 kept although the file differs\nimported 2 items", await _fixture.RunAsync(0, "import", "backup", "--only-missing"));
        Assert.Equal([40, 7, 1], (await table.GetSnapshotAsync()).Select(static row => row.Value.Credit));
        Assert.Equal("0 added, 1 changed, 2 unchanged\nimported 3 items", await _fixture.RunAsync(0, "import", "backup"));
        Assert.Equal((250, zoe), ((await table.GetAsync(1))?.Value.Credit, (await table.GetAsync(3))?.Revision));

        await table.TouchAsync(3, TimeSpan.FromDays(1));
        Assert.StartsWith("0 added, 1 changed", await _fixture.RunAsync(0, "import", "backup"), StringComparison.Ordinal);
        Assert.Null((await table.GetAsync(3))?.ExpiresAt);
    }

    [Fact]
    public async Task A_violation_of_a_unique_index_names_both_rows_and_imports_nothing()
    {
        var table = await OpenAsync();
        await table.SetAsync(0, new("ann", 0));
        var rows = Header + CreateRows(12_000);
        Assert.EndsWith(
            "the row with the key 12001 has the same Email \"u17\" as line 18, which a unique index forbids; change or remove one of the two rows; nothing was imported",
            await _fixture.ImportAsync(1, rows + "12001,u17,0", "--csv"), StringComparison.Ordinal);
        Assert.Contains("same Email \"ann\" as the stored row with the key 0", await _fixture.ImportAsync(1, rows + "12001,ann,0", "--csv", "--dry-run"), StringComparison.Ordinal);
        Assert.Contains("as the stored row", await _fixture.ImportAsync(1, Header + "0,eve,0\n1,ann,0", "--csv", "--only-missing"), StringComparison.Ordinal);
        Assert.Single(await table.GetSnapshotAsync());

        // An earlier transaction frees a value, two rows swap their values, and null is not a duplicate.
        await _fixture.ImportAsync(0, Header + "0,eve,0\n" + CreateRows(12_000) + "12001,ann,0", "--csv");
        await _fixture.ImportAsync(0, Header + "1,u2,0\n2,u1,0\n3,,0\n4,,0", "--csv", "--unchecked");
        Assert.Equal("u1", (await table.GetAsync(2))?.Value.Email);
    }

    [Fact]
    public async Task The_last_line_for_a_repeated_key_wins()
    {
        var table = await OpenAsync();
        await table.SetAsync(1, new("ann", 0));
        await _fixture.ImportAsync(0, Line(1, "bob") + Line(2, "bob") + Line(1, "ann"));
        Assert.Equal(["ann", "bob"], (await table.GetSnapshotAsync()).Select(static row => row.Value.Email));

        static string Line(int key, string email) => $$$"""{"key":{{{key}}},"value":{"Email":"{{{email}}}","Credit":0}}""" + "\n";
    }

    [Fact]
    public async Task Only_missing_never_replaces_the_row_of_a_concurrent_writer()
    {
        const int Count = 30_000;
        var table = await OpenAsync();
        var import = _fixture.ImportAsync(0, Header + CreateRows(Count), "--csv", "--only-missing");
        List<long> added = [];

        // The writer adds rows of the transaction that the import is about to send.
        for (var i = 1; !import.IsCompleted; i++)
        {
            var key = (table.Count - added.Count) + 1L + (i % 5000);
            if (key <= Count && await table.TryAddAsync(key, new($"w{key}", -1)))
                added.Add(key);
            else
                await Task.WhenAny(import, table.CatchUpAsync().AsTask());
            if (added.Count == 3000)
                break;
        }

        Assert.Contains($"{Count - added.Count} added, 0 changed, 0 unchanged, {added.Count} kept", await import, StringComparison.Ordinal);
        Assert.Equal(added.Order(), (await table.GetSnapshotAsync()).Where(static row => row.Value.Credit < 0).Select(static row => row.Key));
    }

    [Fact]
    public async Task The_rows_of_another_release_and_nulls_are_imported_from_their_export()
    {
        var table = await OpenAsync();
        const string Rows = """
            {"key":1,"value":{"Email":null,"Credit":1,"Legacy":2.5}}
            {"key":2,"value":{"Email":"renamed","Balance":5}}

            """;
        Assert.Contains("--unchecked", await _fixture.ImportAsync(1, Rows), StringComparison.Ordinal);
        await _fixture.ImportAsync(0, Rows, "--unchecked");
        await _fixture.RunAsync(0, "export", "out.csv", "--csv");
        await table.ClearAsync();
        await _fixture.RunAsync(0, "import", "out.csv", "--csv", "--unchecked");
        await _fixture.RunAsync(0, "export", "out");
        Assert.Equal(Rows, await File.ReadAllTextAsync(_fixture.PathOf("out")));
    }

    [Fact]
    public async Task Oversized_input_and_other_encodings_get_a_short_message_with_the_fix()
    {
        var table = await OpenAsync();
        (string Row, string Problem)[] cases =
        [
            ($"1,{new string('x', 3 << 20)},0", "at most 2,097,152 bytes in a value"),
            ($"1,a,{new string('7', 9 << 20)}", "at most 2 MiB"),
            ($"1,\"{new string('x', 33 << 20)}", "starts a row of more than 32 MiB"),
            ($"1,a,0{new string(',', 1 << 20)}", "more than 16384 cells"),
        ];
        foreach (var (row, problem) in cases)
        {
            var message = await _fixture.ImportAsync(1, Header + row, "--csv");
            Assert.True(message.Length < 1000 && message.Contains("line 2 of", StringComparison.Ordinal) && message.Contains(problem, StringComparison.Ordinal), message);
        }

        await File.WriteAllBytesAsync(_fixture.PathOf("excel"), [.. Encoding.Latin1.GetBytes("key;Email;Credit\r\n1;Kä\u0080;3\r\n")]);
        Assert.Matches("line 2 of .*--encoding windows-1252", await _fixture.RunAsync(1, "import", "excel", "--csv"));
        await _fixture.RunAsync(2, "import", "excel", "--csv", "--encoding", "ansi");
        await _fixture.RunAsync(0, "import", "excel", "--csv", "--encoding", "windows-1252");
        Assert.Equal("Kä€", (await table.GetAsync(1))?.Value.Email);
    }

    [Fact]
    public async Task A_killed_import_is_completed_by_repeating_it()
    {
        const int Count = 120_000;
        var table = await OpenAsync();
        await File.WriteAllTextAsync(_fixture.PathOf("in"), Header + CreateRows(Count));
        await using (var process = ToolProcess.Mosaik(["table", "import", "main/rows", _fixture.PathOf("in"), "--csv", .. _fixture.ConnectArguments]))
        {
            await table.WatchAsync().FirstAsync(static change => change.Row is not null).AsTask().WaitAsync(BusyMachine.Timeout);
            process.Kill();
        }

        Assert.Matches(@"^checked \d+ items\n(processed \d+ of 120000 items\n)?[1-9]\d* added, 0 changed, [1-9]\d* unchanged\nimported 120000 items$", await _fixture.RunAsync(0, "import", "in", "--csv"));
        Assert.Equal(Count, (await table.GetSnapshotAsync()).Count(static row => row.Value == new Account($"u{row.Key}", (int)row.Key)));
    }

    [Fact]
    public async Task An_import_continues_after_the_leader_is_killed()
    {
        const int Count = 60_000;
        await using var node = await ProtocolNode.StartAsync(ImportFixture.NetworkName, new() { BindAddresses = [new IPEndPoint(IPAddress.Loopback, 0)] });
        string[] connect = ["--network", ImportFixture.NetworkName, "--listen", "127.0.0.1:0", "--wait", "300s", "--peer", $"{node.Local.Address}"];
        string[] member = ["table", "watch", "rows", "--member", "--safety", "majority:3", "--key", "i64", "--value", "string", .. connect];
        await using ToolProcess first = ToolProcess.Mosaik(member), second = ToolProcess.Mosaik(member), third = ToolProcess.Mosaik(member);
        ToolProcess[] members = [first, second, third];
        var addresses = await Task.WhenAll(members.Select(static process => process.AddressAsync()));
        var table = node.Collections.Table<long, string>(
            "rows", new CollectionOptions { Safety = Safety.Majority(3), Role = GroupRole.Learner, Format = DatumFormat.Postcard, WriteTimeout = BusyMachine.Timeout });
        await Task.WhenAll(members.Select(static process => process.LinesAsync(1)));
        await BusyMachine.UntilAsync(() => table.HasSettled);
        await File.WriteAllTextAsync(_fixture.PathOf("in"), "key,value\n" + string.Concat(Enumerable.Range(1, Count).Select(static i => $"{i},u{i}\n")));

        var import = ToolCall.RunAsync(["table", "import", "rows", _fixture.PathOf("in"), "--csv", "--only-missing", .. connect]);
        await table.WatchAsync().FirstAsync(static change => change.Row is not null).AsTask().WaitAsync(BusyMachine.Timeout);
        var leader = -1;
        await BusyMachine.UntilAsync(() => (leader = Array.FindIndex(addresses, address => address.StartsWith($"{table.SharedInstance.Group.Leader}@", StringComparison.Ordinal))) >= 0);
        members[leader].Kill();

        // A transaction that is sent again is applied once, so the import does not mistake its own rows for existing ones.
        Assert.EndsWith($"{Count} added, 0 changed, 0 unchanged, 0 kept although the file differs\nimported {Count} items", (await import).Errors, StringComparison.Ordinal);
        Assert.Equal(Count, (await table.GetSnapshotAsync()).Count(static row => row.Value == $"u{row.Key}"));
    }

    /// <summary>Checks the bound that docs/operations/cli.md states. The script eng/scenarios/csv runs this test.</summary>
    [Fact(Explicit = true)]
    public async Task A_million_rows_are_imported_with_a_heap_of_512_MiB()
    {
        const int Count = 1_000_000;
        var table = await OpenAsync();
        await File.WriteAllLinesAsync(_fixture.PathOf("in"), Enumerable.Range(1, Count).Select(static i => $"{i},customer.number.{i}@mail.example.org,{i}").Prepend(Header));
        foreach (var expected in (string[])[$"{Count} added", $"{Count} unchanged"])
        {
            await using var process = ToolProcess.Mosaik(
                new Dictionary<string, string> { ["DOTNET_GCHeapHardLimit"] = "0x20000000" }, ["table", "import", "main/rows", _fixture.PathOf("in"), "--csv", .. _fixture.ConnectArguments]);

            // Each line of progress has its own time limit, which a busy machine meets.
            foreach (var line in Enumerable.Range(0, 18).Select(static i => $"{(i < 9 ? "checked" : "processed")} {(i % 9) + 1}"))
                await process.ErrorsContainAsync(line);
            Assert.True(await process.ExitAsync() == 0 && process.Errors.Contains(expected, StringComparison.Ordinal), process.Errors);
        }

        Assert.Equal(Count, (await table.GetSnapshotAsync()).Count);
    }

    private static string CreateRows(int count) => string.Concat(Enumerable.Range(1, count).Select(static i => $"{i},u{i},{i}\n"));

    private Task<Table<long, Account>> OpenAsync() => _fixture.OpenAsync<long, Account>(static (schema, table) => schema.UniqueIndex(table, account => account.Email));

    private sealed record Account(string Email, int Credit);
}
