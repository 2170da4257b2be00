using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.Json;

namespace Mosaik.Workloads.Comparing;

/// <summary>A build of this program against one library, which runs workloads in a child process.</summary>
/// <param name="name">The commit of a release, or <see cref="Today"/>.</param>
/// <param name="directory">The build's directory. It also keeps a release's outcomes, because they never change.</param>
/// <param name="firstNetworkSeed">The number that is added to each network seed.</param>
internal sealed class Library(string name, string directory, int firstNetworkSeed) : IDisposable
{
    public const string Today = "today";

    private static readonly TimeSpan HangLimit = TimeSpan.FromMinutes(15);

    private readonly Lock _lock = new();
    private readonly ConcurrentDictionary<string, RunOutcome> _outcomes = new(StringComparer.Ordinal);
    private Process? _process;

    public string Name => name;

    public RunOutcome Run(int seed, int networkSeed, bool injectsFault = false) =>
        _outcomes.GetOrAdd($"{seed}-{firstNetworkSeed + networkSeed}-{(injectsFault ? "fault" : "load")}", Load);

    public void Dispose()
    {
        _process?.Kill();
        _process?.Dispose();
        _process = null;
    }

    private RunOutcome Load(string request)
    {
        var path = Path.Combine(directory, "outcomes", $"{request}.json");
        var isCached = File.Exists(path);
        var json = isCached ? File.ReadAllText(path) : Ask(request);
        if (json is null || JsonSerializer.Deserialize<RunOutcome>(json) is not { } outcome)
            return new([], $"The process crashed, or did not answer within {HangLimit.TotalMinutes} minutes.");
        if (!isCached && name != Today && outcome.Error is null)
        {
            // Other comparisons may read the directory at the same time.
            Directory.CreateDirectory(Path.Combine(directory, "outcomes"));
            var temporary = $"{path}.{Guid.NewGuid():N}";
            File.WriteAllText(temporary, json);
            File.Move(temporary, path, overwrite: true);
        }

        return outcome;
    }

    private string? Ask(string request)
    {
        lock (_lock)
        {
            var start = new ProcessStartInfo("dotnet", [Path.Combine(directory, "Mosaik.Workloads.dll"), "serve"]) { RedirectStandardInput = true, RedirectStandardOutput = true };
            var process = _process ??= Process.Start(start) ?? throw new InvalidOperationException("dotnet did not start.");
            using var watchdog = new Timer(_ => process.Kill(), null, HangLimit, Timeout.InfiniteTimeSpan);
            process.StandardInput.WriteLine(request);
            var answer = process.StandardOutput.ReadLine();
            if (answer is null)
                Dispose();
            return answer;
        }
    }
}
