using System.Globalization;
using System.Text.RegularExpressions;

namespace Mosaik.EndToEnd.Tests.Tutorials;

/// <summary>
/// Executes a tutorial from top to bottom: saves its files, runs its commands, and waits for the output that it shows. An
/// unknown command or listing fails the test.
/// </summary>
/// <remarks>
/// The tutorial's ports are mapped to free ports, and its files to a temporary directory. The shop tutorial calls the leader replica 1, so
/// the runner swaps that number with the number of the actual leader, as the page tells its reader to do.
/// </remarks>
internal sealed partial class TutorialRunner : IAsyncDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("mosaik-tutorial-");
    private readonly Dictionary<string, string> _placeholders = new(StringComparer.Ordinal);
    private readonly Dictionary<string, Project> _projects = new(StringComparer.Ordinal);
    private readonly Dictionary<string, Terminal> _terminals = new(StringComparer.Ordinal);
    private readonly List<Terminal> _running = [];
    private readonly int _udp = FreePorts.Udp(3), _tcp = FreePorts.Tcp(4) + 1;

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

    public async ValueTask DisposeAsync()
    {
        foreach (var terminal in _running)
            await terminal.DisposeAsync();
        _folder.Delete(recursive: true);
    }

    private void Save(string caption, string[] lines, bool isDiff)
    {
        Assert.Matches("^`.+/.+`:$", caption);
        var path = caption[1..^2].Split('/', 3);
        var project = _projects[$"{path[0]}/{path[1]}"];
        project.Write(path[2], FillPlaceholders(isDiff ? Patch(File.ReadAllText(Path.Combine(project.Folder, path[2])), lines) : string.Join('\n', lines)));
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
            await RunAsync(terminal, [.. line[2..].Split(' ').Select(static word => word.Trim('"'))]);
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

    private async Task RunAsync(string terminal, string[] command)
    {
        if (_terminals.Remove(terminal, out var last) && _running.Contains(last))
            await last.WaitForExitAsync();
        switch (command)
        {
            case ["dotnet", "new", ("console" or "web") and var template, "-o", var folder]:
                _projects.Add(folder, new Project(Path.Combine(_folder.FullName, Path.GetFileName(folder)), template == "web"));
                break;
            case ["dotnet", "add", var folder, "reference", .. var libraries] when libraries.All(static library => Directory.Exists(Repository.PathOf(library))):
                foreach (var library in libraries)
                    _projects[folder].AddReference(Path.GetFileName(library));
                break;
            case ["dotnet", "run", "--project", var folder, .. var options]:
                var arguments = GetProgramArguments(_projects[folder], options);
                Start(terminal, ["dotnet", _projects[folder].Build(), .. arguments], _projects[folder].Folder);
                break;
            case ["cp", var file, var folder]:
                _projects[folder].Write(Path.GetFileName(file), await File.ReadAllTextAsync(Repository.PathOf(file)));
                break;
            case ["mosaik", .. var rest]:
                Start(terminal, ["dotnet", Programs.Tool, .. rest, "--listen", "127.0.0.1:0", "--wait", "300s"]); // a busy machine exceeds the default
                break;
            case ["curl", .. var rest]:
                // The page tells its reader to repeat only the readiness probe. Every other request must succeed the first time.
                var retries = rest[^1].EndsWith("/ready", StringComparison.Ordinal) ? "600" : "0";
                Start(terminal, ["curl", "-sSf", "--noproxy", "*", "--retry", retries, "--retry-delay", "1", "--retry-connrefused", .. rest]);
                break;
            case ["kill", "-9", var id]:
                await KillAsync(_running.Single(running => running.Id == int.Parse(id, CultureInfo.InvariantCulture)));
                break;
            default:
                Assert.Fail("This command is not known.");
                break;
        }
    }

    private static string[] GetProgramArguments(Project project, string[] options) => options switch
    {
        [] => [],
        ["--", .. var arguments] => arguments,
        ["-lp", var profile, .. var rest] => [.. project.ReadProfileArguments(profile), .. GetProgramArguments(project, rest)],
        ["-c", "Release", .. var rest] => GetProgramArguments(project, rest),
        ["--no-build", .. var rest] when project.IsBuilt => GetProgramArguments(project, rest),
        _ => throw new InvalidOperationException($"The option {options[0]} is not valid here."),
    };

    private void Start(string terminal, string[] command, string? directory = null) =>
        _running.Add(_terminals[terminal] = new Terminal(command, directory ?? _folder.FullName, new Dictionary<string, string>
        {
            ["ASPNETCORE_ENVIRONMENT"] = "Development", // the default launch profile sets this variable, and --environment overrides it
            ["Mosaik__Allow"] = "TemporaryDirectory",
            ["HOME"] = _folder.FullName, // keeps simultaneous runs with Reach.ThisMachine apart
        }));

    private async Task KillAsync(Terminal terminal)
    {
        Assert.True(_running.Remove(terminal));
        await terminal.DisposeAsync();
    }

    private string SwapLeader(string text) => _placeholders.TryGetValue("leader", out var leader)
        ? ReplicaNumber().Replace(text, number => number.Value == "1" ? leader : number.Value == leader ? "1" : number.Value)
        : text;

    private string FillPlaceholders(string text)
    {
        text = Port().Replace(text, port => FormattableString.Invariant($"{(port.Value[0] == '5' ? _tcp : _udp) + port.Value[^1] - '0'}"));
        text = ProcessId().Replace(text, word => _placeholders.GetValueOrDefault(word.Value, word.Value));
        return text.Replace("file:///tmp", new Uri(_folder.FullName).AbsoluteUri, StringComparison.Ordinal);
    }

    [GeneratedRegex("(?<=Terminal |-lp |:508|PID)[123]")]
    private static partial Regex ReplicaNumber();

    [GeneratedRegex("(?<=:)[57]08[0-3]")]
    private static partial Regex Port();

    [GeneratedRegex(@"PID\d")]
    private static partial Regex ProcessId();
}
