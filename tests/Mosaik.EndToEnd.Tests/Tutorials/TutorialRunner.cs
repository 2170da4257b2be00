using System.Globalization;
using System.Text.RegularExpressions;

namespace Mosaik.EndToEnd.Tests.Tutorials;

/// <summary>
/// Executes a tutorial from top to bottom: saves its files, gives its commands to a shell, and waits for the output that it shows. An
/// unknown listing fails the test.
/// </summary>
/// <remarks>
/// The runner changes only what the page tells its reader to change. The shop tutorial calls the leader replica 1, so the runner swaps that
/// number with the number of the actual leader, and fills in process ids.
/// </remarks>
internal sealed partial class TutorialRunner : IAsyncDisposable
{
    private const int KilledExitCode = 137;

    private readonly Dictionary<string, string> _placeholders = new(StringComparer.Ordinal);
    private readonly Dictionary<string, Terminal> _terminals = new(StringComparer.Ordinal);
    private readonly List<Terminal> _started = [];
    private readonly List<string> _projects = [];
    private bool _hasKilled;

    /// <returns>The number of verified output lines.</returns>
    public async Task<int> FollowAsync(string page)
    {
        var seen = 0;
        var lines = await File.ReadAllLinesAsync(page);
        for (var i = 0; i < lines.Length; i++)
        {
            if (!lines[i].StartsWith("```", StringComparison.Ordinal))
                continue;
            var (caption, first, end) = (lines[i - 2], i + 1, Array.IndexOf(lines, "```", i + 1));
            try
            {
                if (lines[i] == "```console")
                {
                    Assert.StartsWith("**Terminal ", caption, StringComparison.Ordinal);
                    while (++i < end)
                        seen += await DoAsync(SwapLeader(caption), FillPlaceholders(SwapLeader(lines[i]))) ? 1 : 0;
                }
                else if (caption.Split('`') is ["The template's ", var created, ":"])
                {
                    Assert.Equal(lines[first..end], await File.ReadAllLinesAsync(Repository.PathOf(created)));
                }
                else if (lines[i] != "```mermaid")
                {
                    Save(caption, lines[first..end], isDiff: lines[i] == "```diff");
                }
            }
            catch (Exception e)
            {
                throw new InvalidOperationException(string.Create(CultureInfo.InvariantCulture, $"{Path.GetFileName(page)}:{i + 1}: {e.Message}"), e);
            }

            i = end;
        }

        return seen;
    }

    /// <returns>The lines that the command has printed.</returns>
    public Task<List<string>> RunToEndAsync(string command) => Start(command).WaitForExitAsync();

    public async ValueTask DisposeAsync()
    {
        foreach (var terminal in _started)
            await terminal.DisposeAsync();
        foreach (var project in _projects.Where(Directory.Exists))
            Directory.Delete(project, recursive: true);
    }

    private void Save(string caption, string[] lines, bool isDiff)
    {
        Assert.Matches("^`.+/.+`:$", caption);
        var path = Repository.PathOf(caption[1..^2]);
        File.WriteAllText(path, FillPlaceholders(isDiff ? Patch(File.ReadAllText(path), lines) : string.Join('\n', lines) + '\n'));
    }

    /// <summary>Applies one hunk that only adds lines.</summary>
    private static string Patch(string text, string[] diff)
    {
        var around = text.Split(Join(diff.Where(static line => !line.StartsWith('+'))));
        Assert.True(around.Length == 2, "The unchanged lines of the listing must occur once in the file.");
        return string.Join(Join(diff), around);

        static string Join(IEnumerable<string> lines) => string.Concat(lines.Select(static line => line.Length == 0 ? "\n" : $"{line[1..]}\n"));
    }

    /// <returns>Whether the line was expected output.</returns>
    private async Task<bool> DoAsync(string terminal, string line)
    {
        if (line.StartsWith("$ ", StringComparison.Ordinal))
            await RunAsync(terminal, line[2..]);
        else if (line.StartsWith("> ", StringComparison.Ordinal))
            await _terminals[terminal].TypeAsync(line[2..]);
        else if (line == "^C")
            await _terminals[terminal].InterruptAsync();
        else
            return await ExpectLineAsync(_terminals[terminal], line);
        return false;
    }

    private async Task<bool> ExpectLineAsync(Terminal terminal, string line)
    {
        var pattern = ProcessId().Replace(Regex.Escape(line), @"(?<$0>\d+)")
            .Replace("…", ".*", StringComparison.Ordinal)
            .Replace("replica-1", "replica-(?<leader>[123])", StringComparison.Ordinal);
        var match = await terminal.ExpectAsync(new Regex($"^{pattern}$", RegexOptions.None, BusyMachine.Timeout));
        foreach (var word in match.Groups.Values.Skip(1))
            _placeholders.Add(word.Name, word.Value);
        return true;
    }

    private async Task RunAsync(string terminal, string command)
    {
        if (_terminals.Remove(terminal, out var last))
            await last.WaitForExitAsync(alsoAllowed: _hasKilled ? KilledExitCode : 0);
        _hasKilled |= command.StartsWith("kill -9 ", StringComparison.Ordinal);

        // The page tells its reader to repeat only the readiness probe. Every other request must succeed the first time.
        if (command.EndsWith("/ready", StringComparison.Ordinal))
            await BusyMachine.UntilAsync(async () => (await RunToEndAsync($"{command} || true")).Contains("Healthy"), command);
        _terminals[terminal] = Start(command);
    }

    private Terminal Start(string command)
    {
        if (command.Split(' ') is ["dotnet", "new", _, "-o", var project])
        {
            Assert.False(Directory.Exists(Repository.PathOf(project)), $"The test would overwrite {project}.");
            _projects.Add(Repository.PathOf(project));
        }

        _started.Add(new Terminal(command));
        return _started[^1];
    }

    private string SwapLeader(string text) => _placeholders.TryGetValue("leader", out var leader)
        ? ReplicaNumber().Replace(text, number => number.Value == "1" ? leader : number.Value == leader ? "1" : number.Value)
        : text;

    private string FillPlaceholders(string text) => ProcessId().Replace(text, word => _placeholders.GetValueOrDefault(word.Value, word.Value));

    [GeneratedRegex("(?<=Terminal |-lp |:508|PID)[123]")]
    private static partial Regex ReplicaNumber();

    [GeneratedRegex(@"PID\d")]
    private static partial Regex ProcessId();
}
