using System.Diagnostics;
using System.Security.Cryptography;
using System.Text;
using System.Text.RegularExpressions;

namespace Mosaik.EndToEnd.Tests.Csv;

/// <summary>
/// Compares today's exports of a table byte for byte with those of the releases. <c>eng/compat exports</c> sets <c>MOSAIK_RELEASED_EXPORTS</c> to one
/// line for each release: <c>COMMIT=PATH</c>, with the path of its CLI or of a directory with its exports.
/// </summary>
public sealed partial class ReleasedExportTests : IAsyncDisposable
{
    private const string List = "tests/compat/export-differences.txt";

    private static readonly Export[] Exports =
    [
        new("rows.jsonl", null, []),
        new("default.csv", ',', ["--csv"]),
        new("german.csv", ';', ["--csv", "--delimiter", ";", "--decimal", "comma"]),
        new("verbatim.csv", ',', ["--csv", "--verbatim"]),
    ];

    private readonly ImportFixture _fixture = new();

    public ValueTask DisposeAsync() => _fixture.DisposeAsync();

    [Fact(Explicit = true)]
    public async Task Exports_differ_from_those_of_the_releases_only_as_listed()
    {
        var releases = Environment.GetEnvironmentVariable("MOSAIK_RELEASED_EXPORTS")?.Split('\n').Select(static line => line.Split('=', 2)).ToList();
        Assert.NotNull(releases);
        var table = await _fixture.OpenAsync<long, Specimen>();
        await table.TransactAsync(transaction =>
        {
            foreach (var (i, row) in Specimen.Generate(30, tickStep: 1).Index())
                transaction.Set(i, row);
        });

        List<string> found = [];
        foreach (var export in Exports)
        {
            await _fixture.RunAsync(0, "export", export.File, export.Options);
            var today = await ReadAsync(_fixture.PathOf(export.File));
            foreach (var release in releases)
            {
                var file = Directory.Exists(release[1]) ? Path.Combine(release[1], export.File) : await ExportAsync(release[0], release[1], export);
                found.AddRange(FindDifferences(await ReadAsync(file), today, export.Delimiter).Select(difference => $"{release[0]} {export.File} {difference}"));
            }
        }

        var entries = (await File.ReadAllLinesAsync(Repository.PathOf(List))).Where(line => releases.Exists(release => line.StartsWith($"{release[0]} ", StringComparison.Ordinal))).ToList();
        Assert.All(entries, static entry => Assert.Matches(@" \| \S", entry));
        string[] problems =
        [
            .. found.ExceptBy(entries.Select(GetKey), GetKey, StringComparer.Ordinal).Select(static difference => $"not listed: {difference}"),
            .. entries.Select(GetKey).Except(found.Select(GetKey), StringComparer.Ordinal).Select(static entry => $"no longer true: {entry}"),
        ];
        Assert.True(problems is [], $"The exports do not match {List}. Restore the released format, or list the difference with its reason.\n{string.Join('\n', problems)}");

        static string GetKey(string line) => line.Split(" | ")[0];
    }

    [Theory]
    [InlineData("k,a\n1,2\n", null), InlineData("k,'a\n1,'2\n", "a 2 "), InlineData("k,a\n1,\"2,\n\"\n", "a 1 "), InlineData("k,a\n1,2\r\n", "a 1 ")]
    [InlineData("k,a\n1,2", "a 1 "), InlineData("\uFEFFk,a\n1,2\n", "k 1 "), InlineData("k,a\n1,2\n3,4\n", "file 1 "), InlineData("k,a\n1,2,\n", "file 1 ")]
    public void Every_changed_byte_belongs_to_a_column_or_to_the_file(string after, string? difference) =>
        Assert.Equal(difference, FindDifferences("k,a\n1,2\n", after, ',').SingleOrDefault()?[..(difference?.Length ?? 0)]);

    // This decoding keeps a byte order mark, and rejects invalid bytes.
    private static async Task<string> ReadAsync(string path) => new UTF8Encoding(false, throwOnInvalidBytes: true).GetString(await File.ReadAllBytesAsync(path));

    /// <summary>Describes each column that differs as "COLUMN CELLS DIGEST | EXAMPLE". A file that is not CSV, or has changed its shape, is one cell.</summary>
    private static IEnumerable<string> FindDifferences(string before, string after, char? delimiter)
    {
        var (former, current) = (Split(before), Split(after));
        var columns = Array.FindIndex(former, static cell => cell.EndsWith('\n')) + 1;
        var cells = delimiter is null || former.Length != current.Length
            ? [(Column: "file", Before: before, After: after)]
            : former.Select((cell, i) => (Column: string.Concat(former[i % columns].Where(char.IsAsciiLetter)), Before: cell, After: current[i]));
        return from cell in cells
               where cell.Before != cell.After
               group cell by cell.Column into column
               let digest = SHA256.HashData(Encoding.UTF8.GetBytes(string.Concat(column.Select(static cell => cell.After))))
               let last = column.Last()
               select $"{column.Key} {column.Count()} {Convert.ToHexStringLower(digest, 0, 4)} | {Quote(last.Before, last.After)} became {Quote(last.After, last.Before)}";

        // Each cell keeps its quotes and the delimiter or line break after it, so that the cells add up to the file.
        string[] Split(string text) => [.. (delimiter == ';' ? CellBeforeSemicolon() : CellBeforeComma()).Matches(text).Select(static match => match.Value).Where(static cell => cell != "")];

        static string Quote(string text, string other) =>
            $"<{string.Concat(text.Skip(text.AsSpan().CommonPrefixLength(other) - 30).Take(80)).ReplaceLineEndings(" ")}>";
    }

    [GeneratedRegex("""("[^"]*"|[^,\n])*[,\n]?""")]
    private static partial Regex CellBeforeComma();

    [GeneratedRegex("""("[^"]*"|[^;\n])*[;\n]?""")]
    private static partial Regex CellBeforeSemicolon();

    private async Task<string> ExportAsync(string release, string tool, Export export)
    {
        var file = _fixture.PathOf($"{release}-{export.File}");
        using var process = Process.Start(
            new ProcessStartInfo("dotnet", [tool, "table", "export", "main/rows", file, .. export.Options, .. _fixture.ConnectArguments]) { RedirectStandardError = true });
        Assert.NotNull(process);
        var errors = await process.StandardError.ReadToEndAsync().WaitAsync(BusyMachine.Timeout);
        await process.WaitForExitAsync();
        Assert.True(process.ExitCode == 0, errors);
        return file;
    }

    private sealed record Export(string File, char? Delimiter, string[] Options);
}
