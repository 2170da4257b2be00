namespace Mosaik.EndToEnd.Tests;

/// <summary>
/// The CLI opens the data directories and backup files that the CLI of a release has written (tests/vectors/README.md). Change a command line
/// only by an upgrade step of the changelog.
/// </summary>
public sealed class FrozenCliTests : IDisposable
{
    private static readonly string[] Node = ["--network", "frozen", "--listen", "127.0.0.1:0"];

    private readonly string _root = Directory.CreateTempSubdirectory("mosaik-frozen-").FullName;

    public static TheoryData<string> Directories => [.. FrozenSample.All.Where(static sample => sample.IsFromCli).Select(static sample => sample.Name)];

    public static TheoryData<string> BackupFiles =>
        [.. FrozenSample.All.Where(static sample => sample is { IsFromCli: true, Form: not "cli-bootstrap" }).Select(static sample => sample.Name)];

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory, Slow, MemberData(nameof(Directories))]
    public async Task A_data_directory_opens_whole(string name)
    {
        var sample = new FrozenSample(name);
        sample.ExtractTo(_root);
        await using var server = Serve(sample, "data");
        Assert.Equal(sample.ReadExpected()[0], (await server.AddressAsync()).Split('@')[0]);
        if (sample.Form != "cli-bootstrap")
            await CheckItemsAsync(sample, server);
    }

    [Theory, Slow, MemberData(nameof(BackupFiles))]
    public async Task A_backup_file_is_restored_whole(string name)
    {
        var sample = new FrozenSample(name);
        sample.ExtractTo(_root);
        var restore = await ToolCall.RunAsync("group", "restore", Path.Combine(_root, "prices.backup"), "--data", Path.Combine(_root, "restored"));
        Assert.True(restore.ExitCode == 0, restore.Errors);
        await using var server = Serve(sample, "restored");
        await CheckItemsAsync(sample, server);
    }

    /// <summary>A watch prints the whole collection before any change, so the line of a new write ends that content.</summary>
    private static async Task CheckItemsAsync(FrozenSample sample, ToolProcess server)
    {
        await server.LinesAsync(1);
        var write = await ToolCall.RunAsync(
            [sample.Form[FrozenSample.CliPrefix.Length..], "set", "prices", "quince", "78", "--wait", "300s", "--peer", await server.AddressAsync(), .. Node]);
        Assert.True(write.ExitCode == 0, write.Errors);
        await server.OutputAsync(static text => text.Contains("quince", StringComparison.Ordinal) && text.EndsWith('\n'), "the new item");

        // The watch of a table starts with the line "reset", and has the revision in a third column.
        var lines = server.Output.TrimEnd('\n').Split('\n').SkipWhile(static line => line == "reset").Select(static line => string.Join('\t', line.Split('\t').Take(2)));
        Assert.Equal(sample.ReadExpected().Skip(1).Append("quince\t78").Select(static item => $"+ {item}"), lines.Order(StringComparer.Ordinal));
    }

    private ToolProcess Serve(FrozenSample sample, string directory)
    {
        string[] command = sample.Form switch
        {
            "cli-map" => ["map", "watch", "prices", "--member", "--wait", "300s"],
            "cli-table" => ["table", "watch", "prices", "--member", "--safety", "majority:1", "--wait", "300s"],
            _ => ["bootstrap"],
        };
        return ToolProcess.Mosaik([.. command, "--data", Path.Combine(_root, directory), .. Node]);
    }
}
