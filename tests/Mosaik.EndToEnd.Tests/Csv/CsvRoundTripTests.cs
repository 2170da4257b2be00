using System.Diagnostics;
using Mosaik.Collections;
using Mosaik.Primitives;

namespace Mosaik.EndToEnd.Tests.Csv;

/// <summary>Rows keep their values through CSV files. The script eng/scenarios/csv runs the explicit tests, which need PostgreSQL and LibreOffice.</summary>
[Slow]
public sealed class CsvRoundTripTests : IAsyncDisposable
{
    private const string Columns = """
        key bigint primary key, text text, letter text, link text, code uuid, release text, flag boolean, tiny smallint, count integer, big bigint, huge numeric, wide numeric,
        price numeric, weight double precision, ratio real, numbered text, named text, allowed text, photo bytea, day date, clock time, length interval,
        wall timestamp, utc timestamptz, instant timestamptz, tags text[], prices numeric[], laps interval[], grid integer[][], scores jsonb, home jsonb
        """;

    private readonly ImportFixture _fixture = new();
    private Table<long, Specimen> _table = null!; // each test starts with FillAsync
    private Specimen[] _rows = [];

    public ValueTask DisposeAsync() => _fixture.DisposeAsync();

    [Theory, InlineData(false), InlineData(true)]
    public async Task Every_export_is_imported_as_unchanged(bool isPostcard)
    {
        await FillAsync(100, tickStep: 1, isPostcard);
        string[][] dialects = [[], ["--csv"], ["--csv", "--verbatim"], ["--csv", "--verbatim", "--arrays"], ["--csv", "--delimiter", ";"], ["--csv", "--delimiter", "tab", "--decimal", "comma"]];
        foreach (var (i, dialect) in dialects.Index())
        {
            await _fixture.RunAsync(0, "export", $"{i}", dialect);
            Assert.Contains("0 added, 0 changed, 100 unchanged", await _fixture.RunAsync(0, "import", $"{i}", [.. dialect.Take(1)]), StringComparison.Ordinal);
            await AssertRestoresAsync($"{i}", [.. dialect.Take(1)]);
        }
    }

    /// <summary>The files are unedited exports of the release 61998491.</summary>
    [Fact]
    public async Task The_exports_of_an_earlier_release_give_the_same_rows()
    {
        await FillAsync(30, tickStep: 1);
        var files = Directory.GetFiles(Repository.PathOf("tests", "compat", "exports"));
        Assert.Equal(4, files.Length);
        foreach (var file in files)
            await AssertRestoresAsync(file, Path.GetFileName(file) switch { "rows.jsonl" => [], "german.csv" => ["--csv", "--decimal", "comma"], _ => ["--csv"] });
    }

    [Theory(Explicit = true), InlineData(false), InlineData(true)]
    public async Task Rows_return_from_PostgreSQL(bool isPostcard)
    {
        await FillAsync(1000, tickStep: TimeSpan.TicksPerMicrosecond, isPostcard);
        Assert.Equal("exported 1000 items", await _fixture.RunAsync(0, "export", "out.csv", "--csv", "--verbatim", "--arrays"));
        var host = Environment.GetEnvironmentVariable("MOSAIK_POSTGRES")?.Split(';')[0]["Host=".Length..];
        Assert.NotNull(host);

        // The query shows that PostgreSQL has understood the values, and has not just kept their spelling.
        var columns = isPostcard ? Columns.Replace("wall timestamp", "wall timestamptz", StringComparison.Ordinal) : Columns;
        var answer = await RunAsync(
            "psql", "-XqAt", "-v", "ON_ERROR_STOP=1", "-h", host, "-U", "mosaik", "postgres", "-c", "set timezone = 'UTC'", "-c", $"create temporary table t ({columns})",
            "-c", @"\copy t FROM 'out.csv' (FORMAT csv, HEADER)",
            "-c", "update t set numbered = 'in_progress' where named = 'InProgress'", "-c", "update t set length = justify_hours(length) where key % 2 = 1",
            "-c", @"\copy t TO 'back.csv' (FORMAT csv, HEADER, FORCE_QUOTE *)",
            "-c", "select sum(octet_length(photo)), sum(cardinality(tags)), sum(extract(epoch from length))::numeric(30, 6) from t");
        Assert.Equal(
            FormattableString.Invariant(
                $"{_rows.Sum(static row => row.Photo?.Length)}|{_rows.Sum(static row => row.Tags.Count)}|{_rows.Sum(static row => (decimal)row.Length.Ticks) / TimeSpan.TicksPerSecond:F6}"),
            answer.Trim());
        await AssertRestoresAsync("back.csv", "--csv");
    }

    [Theory(Explicit = true)]
    [InlineData("en-US", 1033, ',', "point")]
    [InlineData("en-US", 1033, ';', "comma")]
    [InlineData("de-DE", 1031, ',', "point")]
    [InlineData("de-DE", 1031, ';', "comma")]
    public async Task Rows_return_from_LibreOffice(string locale, int language, char delimiter, string decimals)
    {
        await FillAsync(1000, tickStep: 1);
        await _fixture.RunAsync(0, "export", "out.csv", "--csv", "--protect-numbers", "--delimiter", $"{delimiter}", "--decimal", decimals);
        await File.WriteAllTextAsync(
            Path.Combine(Directory.CreateDirectory(_fixture.PathOf("profile/user")).FullName, "registrymodifications.xcu"),
            $"""
            <oor:items xmlns:oor="http://openoffice.org/2001/registry"><item oor:path="/org.openoffice.Setup/L10N">
            <prop oor:name="ooSetupSystemLocale"><value>{locale}</value></prop></item></oor:items>
            """);

        // With "detect special numbers", LibreOffice also converts Booleans and dates, as Excel does.
        foreach (var detects in (string[])["false", "true"])
        {
            var filter = $"Text - txt - csv (StarCalc):{(int)delimiter},34,76,1,";
            await RunAsync(
                "soffice", $"-env:UserInstallation={new Uri(_fixture.PathOf("profile")).AbsoluteUri}", "--headless", $"--infilter={filter},{language},false,{detects}",
                "--convert-to", $"csv:{filter},0,false,true,true", "--outdir", detects, "out.csv");
            await AssertRestoresAsync($"{detects}/out.csv", locale == "de-DE" && decimals == "comma" ? ["--csv", "--decimal", "comma"] : ["--csv"]);
        }

        // LibreOffice has respelled the number 1E-07, so it has used the language.
        Assert.Contains(locale == "de-DE" ? "0,0000001" : "0.0000001", await File.ReadAllTextAsync(_fixture.PathOf("false/out.csv")), StringComparison.Ordinal);
    }

    private async Task FillAsync(int count, long tickStep, bool isPostcard = false)
    {
        _table = await _fixture.OpenAsync<long, Specimen>(format: isPostcard ? DatumFormat.Postcard : null);
        await _table.TransactAsync(transaction =>
        {
            foreach (var (i, row) in Specimen.Generate(count, tickStep).Index())
                transaction.Set(i, isPostcard ? row with { Wall = row.Utc } : row); // postcard stores only times with a zone
        });
        _rows = [.. (await _table.GetSnapshotAsync()).Select(static row => row.Value)];
    }

    private async Task AssertRestoresAsync(string file, params string[] options)
    {
        await _table.ClearAsync();
        await _fixture.RunAsync(0, "import", file, options);
        var rows = await _table.GetSnapshotAsync();
        Assert.Equal(_rows.Length, rows.Count);
        var differences = rows.SelectMany(row => _rows[row.Key].FindDifferences(row.Value).Select(difference => $"row {row.Key}: {difference}")).ToList();
        Assert.True(differences is [], $"{file} has {differences.Count} differences:\n{string.Join('\n', differences.Take(20))}");
    }

    private async Task<string> RunAsync(string program, params string[] arguments)
    {
        using var process = Process.Start(new ProcessStartInfo(program, arguments) { WorkingDirectory = _fixture.PathOf(""), RedirectStandardOutput = true, RedirectStandardError = true });
        Assert.NotNull(process);
        var text = await Task.WhenAll(process.StandardOutput.ReadToEndAsync(), process.StandardError.ReadToEndAsync()).WaitAsync(BusyMachine.Timeout);
        await process.WaitForExitAsync();
        Assert.True(process.ExitCode == 0, string.Concat(text));
        return text[0];
    }
}
