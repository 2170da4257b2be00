using System.Collections.Concurrent;
using System.Diagnostics;
using System.Text.RegularExpressions;

namespace Mosaik.Architecture.Tests;

/// <summary>A process of a compiled snippet. Its assembly must be beside the test assembly's dependencies, which include all packages.</summary>
internal sealed class SnippetProcess : IDisposable
{
    private readonly Process _process;
    private readonly ConcurrentQueue<string> _lines = new();
    private readonly Task _exit;

    public SnippetProcess(string assembly, IEnumerable<string> arguments, string folder, IReadOnlyDictionary<string, string> variables)
    {
        var tests = Path.Combine(AppContext.BaseDirectory, "Mosaik.Architecture.Tests");
        var start = new ProcessStartInfo("dotnet", ["exec", "--runtimeconfig", $"{tests}.runtimeconfig.json", "--depsfile", $"{tests}.deps.json", assembly, .. arguments])
        {
            WorkingDirectory = folder,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        foreach (var (name, value) in variables)
            start.Environment[name] = value;
        _process = new Process { StartInfo = start };
        _process.OutputDataReceived += (_, line) => _lines.Enqueue(line.Data ?? "");
        _process.ErrorDataReceived += (_, line) => _lines.Enqueue(line.Data ?? "");
        _process.Start();
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
        _exit = _process.WaitForExitAsync(); // also waits for the end of the output
    }

    public StreamWriter Input => _process.StandardInput;

    /// <summary>The lines of stdout and stderr so far.</summary>
    public IEnumerable<string> Output => _lines;

    /// <summary>Waits until the combined output of the processes matches a pattern. Fails if a process exits before that.</summary>
    public static async Task<Match> WaitForOutputAsync(string pattern, params SnippetProcess[] processes)
    {
        var match = Match.Empty;
        await BusyMachine.UntilAsync(
            () =>
            {
                var hasExited = processes.Any(static process => process._exit.IsCompleted);
                var output = string.Join('\n', processes.SelectMany(static process => process.Output));
                match = Regex.Match(output, pattern, RegexOptions.Multiline, BusyMachine.Timeout);
                Assert.True(match.Success || !hasExited, $"The program has exited without printing '{pattern}':\n{output}");
                return match.Success;
            },
            $"the program prints '{pattern}'");
        return match;
    }

    /// <summary>Waits until a web service listens, and returns its URL.</summary>
    public async Task<string> GetUrlAsync() => (await WaitForOutputAsync(@"Now listening on: (\S+)", this)).Groups[1].Value;

    /// <summary>Sends SIGTERM.</summary>
    public async Task TerminateAsync()
    {
        using var kill = Process.Start("sh", ["-c", $"kill {_process.Id}"]);
        await kill.WaitForExitAsync();
    }

    public async Task<int> WaitForExitAsync()
    {
        await _exit.WaitAsync(BusyMachine.Timeout);
        return _process.ExitCode;
    }

    public void Dispose()
    {
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
    }
}
