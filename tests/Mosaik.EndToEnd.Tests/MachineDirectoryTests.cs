using System.Diagnostics;
using System.Globalization;

namespace Mosaik.EndToEnd.Tests;

/// <summary>Real processes that have only a network name share a machine directory.</summary>
[Collection("many processes")] // two cores can run only one such test at a time
[Slow]
public sealed class MachineDirectoryTests : IAsyncDisposable
{
    private const string Member = "Mosaik.EndToEnd.Member";

    private readonly DirectoryInfo _home = Directory.CreateTempSubdirectory();
    private readonly string _name = $"machine-{Guid.NewGuid()}";
    private readonly List<ToolProcess> _started = [];

    public MachineDirectoryTests() => Assert.SkipWhen(
        OperatingSystem.IsWindows() && Environment.GetEnvironmentVariable("WINEPREFIX") is null, "Windows cannot give a process another home directory.");

    private Dictionary<string, string> Variables => new(StringComparer.Ordinal) { ["HOME"] = _home.FullName, [ToolCall.RustCompatibleVariable] = "false" };

    public async ValueTask DisposeAsync()
    {
        foreach (var process in _started)
            await process.DisposeAsync();
        _home.Delete(recursive: true);
    }

    [Fact]
    public async Task No_acknowledged_write_is_lost_while_five_writers_are_killed_paused_and_restarted()
    {
        var writes = OperatingSystem.IsWindows() ? 5000 : 100_000;
        var (random, batch) = (new Random(1), writes / 80);
        var running = Enumerable.Range(0, 5).Select(_ => StartWriter()).ToList();
        var (faults, watch) = (0, Stopwatch.StartNew());
        for (; GetAcknowledged().Count < writes; faults++)
        {
            // All processes are connected before a round, so that a fault meets writes in flight. The oldest one most likely holds the lock.
            await Task.WhenAll(running.Select(process => WriteAsync(process, 1)));
            var victim = running[random.Next(2) == 0 ? 0 : random.Next(running.Count)];
            var (lines, ends) = (victim.Lines, running.ConvertAll(process => process.Lines + batch));
            await Task.WhenAll(running.Select(process => process.WriteLineAsync($"{batch}")));
            await victim.LinesAsync(lines + random.Next(1, batch / 2));
            var stopped = await InjectFaultAsync(faults == 8 ? running : [victim], faults == 8 ? 0 : random.Next(5), random);
            await Task.WhenAll(running.Zip(ends).Where(run => !stopped.Contains(run.First)).Select(static run => run.First.LinesAsync(run.Second)));
            running = [.. running.Except(stopped), .. stopped.Select(_ => StartWriter())];
        }

        await InjectFaultAsync(running, kind: 0, random);
        var acknowledged = GetAcknowledged();
        var stored = await ReadAsync();

        TestContext.Current.TestOutputHelper?.WriteLine($"{acknowledged.Count} writes and {faults} faults in {watch.Elapsed.TotalSeconds:F0} s");
        Assert.InRange(faults, 15, 30); // more rounds mean that many writes have failed
        Assert.Empty(acknowledged.Except(stored));
        Assert.Equal(stored.Count, stored.Distinct().Count());
    }

    [Fact]
    public async Task The_cli_inspects_and_changes_the_data_and_resets_it_only_when_it_is_unused()
    {
        var writer = StartWriter();
        await WriteAsync(writer, 1);
        await writer.ErrorsContainAsync("stores its data in");
        var path = writer.Errors.Split('\'')[1];
        string[] network = ["--network", _name];
        await RunToolAsync(0, ["status", .. network]);
        await RunToolAsync(0, ["vec", "push", "numbers", "7", .. network]);
        Assert.Matches(@"^0\s+1000001\s+1\s+7\s*$", (await RunToolAsync(0, ["vec", "dump", "numbers", .. network])).Output);
        Assert.Contains("uses the data of", (await RunToolAsync(1, "reset", _name)).Errors, StringComparison.Ordinal);
        writer.CloseInput();
        Assert.Equal(0, await writer.ExitAsync());

        Assert.Contains(7, await ReadAsync());
        Assert.Contains("numbers", (await RunToolAsync(0, "group", "list", "--data", path)).Output, StringComparison.Ordinal);
        var export = Path.Combine(_home.FullName, "numbers.jsonl");
        await RunToolAsync(0, "group", "export", "numbers", export, "--data", path);
        Assert.NotEmpty(await File.ReadAllLinesAsync(export));
        Assert.Contains(path, (await RunToolAsync(0, "reset", _name)).Output, StringComparison.Ordinal);
        Assert.False(Directory.Exists(path));
        Assert.Empty(await ReadAsync());
    }

    private static long Parse(string text) => long.Parse(text, CultureInfo.InvariantCulture);

    private static async Task WriteAsync(ToolProcess writer, int count)
    {
        var end = writer.Lines + count;
        await writer.WriteLineAsync($"{count}");
        await writer.LinesAsync(end);
    }

    /// <summary>Kills (kinds 0 and 1), pauses (2 and 3) or stops the processes, and returns those that have exited.</summary>
    private static async Task<List<ToolProcess>> InjectFaultAsync(List<ToolProcess> victims, int kind, Random random)
    {
        if (kind is 2 or 3 && !OperatingSystem.IsWindows())
        {
            await victims[0].SignalAsync("STOP");
            await Task.Delay(random.Next(2500)); // the length of the fault
            await victims[0].SignalAsync("CONT");
            return [];
        }

        victims.ForEach(kind == 4 ? static process => process.CloseInput() : static process => process.Kill());
        var exitCodes = await Task.WhenAll(victims.Select(static process => process.ExitAsync()));
        Assert.True(kind != 4 || exitCodes is [0], victims[0].Errors);
        return victims;
    }

    // The last line of a killed process may be incomplete.
    private List<long> GetAcknowledged() =>
        [.. _started.SelectMany(static process => process.Output.Split('\n').SkipLast(1).Select(Parse)).Where(static number => number > 0)];

    private ToolProcess StartWriter()
    {
        _started.Add(ToolProcess.Sample(Variables, Member, "machine", _name, $"{(_started.Count + 1) * 1_000_000}"));
        return _started[^1];
    }

    private async Task<List<long>> ReadAsync()
    {
        await using var reader = ToolProcess.Sample(Variables, Member, "machine", _name);
        Assert.True(await reader.ExitAsync() == 0, reader.Errors);
        return [.. reader.Output.Split(' ', StringSplitOptions.RemoveEmptyEntries | StringSplitOptions.TrimEntries).Select(Parse)];
    }

    private async Task<(string Output, string Errors)> RunToolAsync(int exitCode, params string[] arguments)
    {
        await using var tool = ToolProcess.Mosaik(Variables, arguments);
        Assert.True(await tool.ExitAsync() == exitCode, $"{string.Join(' ', arguments)}: {tool.Output}\n{tool.Errors}");
        return (tool.Output, tool.Errors);
    }
}
