using System.Globalization;
using System.Text.RegularExpressions;

namespace Mosaik.EndToEnd.Tests.Tutorials;

/// <summary>
/// Executes a tutorial from top to bottom: saves its files, runs its commands, types its input, and waits for the output that it shows. An
/// unknown command or listing fails the test.
/// </summary>
/// <remarks>
/// The tutorial's server is mapped to free loopback ports. systemd is emulated by running the unit's <c>ExecStart</c> command.
/// </remarks>
internal sealed partial class TutorialRunner : IAsyncDisposable
{
    private readonly DirectoryInfo _folder = Directory.CreateTempSubdirectory("mosaik-tutorial-");
    private readonly Dictionary<string, string> _placeholders = new(StringComparer.Ordinal);
    private readonly Dictionary<string, string> _files = new(StringComparer.Ordinal);
    private readonly Dictionary<string, Project> _projects = new(StringComparer.Ordinal);
    private readonly Dictionary<string, Terminal> _terminals = new(StringComparer.Ordinal);
    private readonly List<Terminal> _running = [];
    private readonly int _udp = FreePorts.Udp(1) + 1, _tcp = FreePorts.Tcp(1) + 1;
    private Terminal? _service;

    /// <returns>The number of verified output lines in each numbered step.</returns>
    public async Task<List<int>> FollowAsync(string page)
    {
        List<int> seen = [];
        var lines = await File.ReadAllLinesAsync(page);
        for (var i = 0; i < lines.Length; i++)
        {
            if (Step().IsMatch(lines[i]))
                seen.Add(0);
            if (!lines[i].StartsWith("```", StringComparison.Ordinal))
                continue;
            var (caption, first, end) = (lines[i - 2], i + 1, Array.IndexOf(lines, "```", i + 1));
            try
            {
                if (lines[i] != "```console")
                    Save(caption, string.Join('\n', lines[first..end]));
                else if (!caption.StartsWith("**", StringComparison.Ordinal))
                    Assert.Fail("The listing names no terminal.");
                else
                    while (++i < end)
                        seen[^1] += await DoAsync(caption, lines[i]) ? 1 : 0;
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

    private void Save(string caption, string text)
    {
        Assert.Matches("^`.+/.+`:$", caption);
        var path = caption[1..^2];
        if (path.EndsWith(".cs", StringComparison.Ordinal))
            _projects[path[..path.LastIndexOf('/')]].Write(Path.GetFileName(path), UseLoopback(text));
        else
            _files[path] = FillPlaceholders(text);
    }

    /// <returns>Whether the line was expected output.</returns>
    private async Task<bool> DoAsync(string terminal, string line)
    {
        if (line.StartsWith("$ ", StringComparison.Ordinal))
            await RunAsync(terminal, FillPlaceholders(line[2..]).Split(' '));
        else if (line.StartsWith("> ", StringComparison.Ordinal))
            await _terminals[terminal].TypeAsync(line[2..]);
        else if (line == "^C")
            await KillAsync(_terminals[terminal]); // the programs of the tutorials do not handle it
        else
            return await ExpectLineAsync(_terminals[terminal], line);
        return false;
    }

    private async Task<bool> ExpectLineAsync(Terminal terminal, string line)
    {
        var pattern = Word().Replace(Regex.Escape(FillPlaceholders(line)), static word => $"(?<{word.Value}>\\S+)").Replace("…", ".*", StringComparison.Ordinal);
        var match = await terminal.ExpectAsync(new Regex($"^{pattern}$", RegexOptions.None, BusyMachine.Timeout));
        foreach (var word in match.Groups.Values.Skip(1))
            _placeholders.Add(word.Name, word.Value);
        return true;
    }

    private async Task RunAsync(string terminal, string[] command)
    {
        // Wait for the terminal's previous command to exit, unless it is journalctl, which the user leaves with Ctrl+C.
        if (_terminals.Remove(terminal, out var last) && last != _service && _running.Contains(last))
            await last.WaitForExitAsync();
        switch (command)
        {
            case ["dotnet", "new", ("console" or "web") and var template, "-o", var folder]:
                _projects.Add(folder, new Project(Path.Combine(_folder.FullName, Path.GetFileName(folder)), template == "web"));
                break;
            case ["dotnet", "add", var folder, "reference", var library] when Directory.Exists(Repository.PathOf(library)):
                _projects[folder].AddReference(Path.GetFileName(library));
                break;
            case ["dotnet", "run", "--project", var folder, .. var rest] when rest is [] or ["--", ..]:
                _terminals[terminal] = Start(["dotnet", _projects[folder].Build(), .. rest.Skip(1)]);
                break;
            case ["mosaik", .. var rest]:
                if (rest is ["peers", ..] && !rest.Contains("--watch"))
                    rest = [.. rest, "--wait", "300s"]; // a busy machine exceeds the default
                _terminals[terminal] = Start(Tool(rest.Contains("--peer") ? [.. rest, "--listen", "127.0.0.1:0"] : rest));
                break;
            case ["curl", .. var rest]:
                _terminals[terminal] = Start(["curl", "--noproxy", "*", .. rest]);
                break;
            case ["kill", "-9", var id]:
                await KillAsync(_running.Single(running => running.Id == int.Parse(id, CultureInfo.InvariantCulture)));
                break;
            case ["sudo", "systemctl", "enable", "--now", _] or ["sudo", "systemctl", "start", _]:
                var unit = Settings($"/etc/systemd/system/{command[^1]}.service");
                var start = unit["ExecStart"].Split(' ');
                Assert.Equal("mosaik", Path.GetFileName(start[0]));
                _service = Start(Tool(start[1..]), Settings(unit["EnvironmentFile"]));
                break;
            case ["sudo", "systemctl", "stop", _] when _service is not null:
                await KillAsync(_service); // systemd would stop it gracefully
                break;
            case ["sudo", "journalctl", "--follow", "--unit", _] when _service is not null:
                _terminals[terminal] = _service;
                break;
            default:
                Assert.Fail("This command is not known.");
                break;
        }
    }

    private static string[] Tool(string[] arguments) => ["dotnet", Programs.Tool, .. arguments];

    private Terminal Start(string[] command, Dictionary<string, string>? environment = null)
    {
        _running.Add(new Terminal(command, environment ?? []));
        return _running[^1];
    }

    private async Task KillAsync(Terminal terminal)
    {
        Assert.True(_running.Remove(terminal));
        await terminal.DisposeAsync();
    }

    private Dictionary<string, string> Settings(string file) => _files[file].Split('\n').Select(static line => line.Split('=', 2))
        .Where(static parts => parts.Length == 2).ToDictionary(static parts => parts[0], static parts => parts[1], StringComparer.Ordinal);

    private string FillPlaceholders(string text) => Word().Replace(UseLoopback(text), word => _placeholders.GetValueOrDefault(word.Value, word.Value));

    private string UseLoopback(string text) => text
        .Replace("server.example.org:4433", "0.0.0.0:4433", StringComparison.Ordinal)
        .Replace("0.0.0.0:4433", FormattableString.Invariant($"127.0.0.1:{_udp}"), StringComparison.Ordinal)
        .Replace("127.0.0.1:5080", FormattableString.Invariant($"127.0.0.1:{_tcp}"), StringComparison.Ordinal);

    [GeneratedRegex(@"^## \d+\. ")]
    private static partial Regex Step();

    [GeneratedRegex(@"\b[A-Z]{2,}\d?\b")]
    private static partial Regex Word();
}
