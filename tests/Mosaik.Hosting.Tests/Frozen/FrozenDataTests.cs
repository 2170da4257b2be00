using Xunit.Sdk;

namespace Mosaik.Hosting.Tests.Frozen;

/// <summary>
/// The stored data of every release opens whole (tests/vectors/README.md). Never write a sample again, and never edit its expected content: if a
/// test fails, fix the library.
/// </summary>
public sealed class FrozenDataTests : IDisposable
{
    private static readonly FrozenSample[] Samples = [.. FrozenSample.All.Where(static sample => !sample.IsFromCli)];

    private readonly string _root = Directory.CreateTempSubdirectory("mosaik-frozen-").FullName;

    public static TheoryData<string> Directories => [.. Samples.Select(static sample => sample.Name)];

    /// <summary>Only a graceful stop completes a backup.</summary>
    public static TheoryData<string> Backups =>
    [
        .. from sample in Samples
           where SampleProgram.FormsWithBackup.Contains(sample.Form) && sample.Name.EndsWith(".stopped", StringComparison.Ordinal)
           select sample.Name,
    ];

    public void Dispose() => Directory.Delete(_root, recursive: true);

    [Theory, MemberData(nameof(Directories))]
    public async Task A_data_directory_opens_whole(string name)
    {
        var sample = Extract(name);
        var backup = SampleProgram.FormsWithBackup.Contains(sample.Form) ? SampleProgram.PrepareBackup(_root, "backup") : null;
        await CheckAsync(sample.Form, sample.ReadExpected(), options => options with { Backup = backup });
    }

    [Theory, MemberData(nameof(Backups))]
    public async Task A_continuous_backup_is_restored_whole(string name)
    {
        var sample = Extract(name);
        Directory.Delete(Path.Combine(_root, "data"), recursive: true);
        var source = SampleProgram.PrepareBackup(_root, "backup");
        await CheckAsync(sample.Form, sample.ReadExpected(), options => options with { RestoreFrom = source });
    }

    [Theory, InlineData("42ea42db/safe-3.stopped"), InlineData("42ea42db/production.killed")]
    public async Task Indexes_are_rebuilt_without_their_file_of_keys(string name)
    {
        var sample = Extract(name);
        var files = Directory.GetFiles(_root, "keys.tmp", SearchOption.AllDirectories);
        Assert.NotEmpty(files);
        Array.ForEach(files, File.Delete);
        await CheckAsync(sample.Form, sample.ReadExpected());
    }

    /// <summary>A host would declare a lost recurring job again. A console program declares none, so it shows what was stored.</summary>
    [Fact]
    public Task A_recurring_job_of_feature_level_1_is_read_from_the_directory() => CheckAsync("safe-3", Extract("42ea42db/production.stopped").ReadExpected());

    [Fact]
    public async Task One_changed_byte_of_an_expected_value_is_noticed()
    {
        var sample = Extract("42ea42db/safe-3.stopped");
        var expected = sample.ReadExpected();
        var index = Array.FindIndex(expected, static line => line.StartsWith("shop/orders ", StringComparison.Ordinal));
        expected[index] = expected[index][..^1] + '6';
        await Assert.ThrowsAsync<EqualException>(() => CheckAsync(sample.Form, expected));
    }

    /// <summary>The next release needs the generator, so it must keep working.</summary>
    [Fact, Slow]
    public async Task A_sample_of_this_version_opens_whole()
    {
        string[] expected = [];
        await Freezer.WriteAsync(_root, "production", lines => Task.FromResult(expected = lines));
        await CheckAsync("production", expected);
    }

    [Fact]
    public void Every_start_form_has_samples_of_a_stop_and_of_a_kill() => Assert.Empty(
        from form in SampleProgram.Forms.Concat(CliFreezer.Forms)
        from ending in (string[])["stopped", "killed"]
        where !FrozenSample.All.Any(sample => sample.Name.EndsWith($"/{form}.{ending}", StringComparison.Ordinal))
        select $"{form}.{ending}");

    private FrozenSample Extract(string name)
    {
        var sample = new FrozenSample(name);
        sample.ExtractTo(_root);
        return sample;
    }

    /// <summary>Starts the program, and compares the whole content of each node, before and after new writes to every object.</summary>
    private async Task CheckAsync(string form, string[] expected, Func<NetworkOptions, NetworkOptions>? adjust = null)
    {
        await using var program = new SampleProgram(_root) { Adjust = adjust ?? (static options => options) };
        var nodes = await program.StartAsync(form);
        foreach (var node in nodes)
            Assert.Equal(expected, await ContentReader.ReadAsync(node));

        var writer = new ContentWriter(expected);
        await writer.WriteAsync(nodes[0], round: 3);
        Assert.Equal(writer.Lines, await ContentReader.ReadAsync(nodes[^1]));
    }
}
