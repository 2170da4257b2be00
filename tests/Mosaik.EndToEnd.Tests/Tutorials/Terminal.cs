using System.Diagnostics;
using System.Text.RegularExpressions;
using System.Threading.Channels;

namespace Mosaik.EndToEnd.Tests.Tutorials;

/// <summary>A shell command in the root of the clone as its user sees it, with one screen for stdout and stderr.</summary>
internal sealed class Terminal : IAsyncDisposable
{
    private readonly Process _process;
    private readonly Channel<string> _unread = Channel.CreateUnbounded<string>();
    private readonly List<string> _read = [];
    private readonly Task _screen;

    public Terminal(string command)
    {
        // As in a terminal, the command has its own process group, and does not ignore SIGINT as a background job would.
        // A new session would also get its own share of the CPU from Linux, and starve the tests that run beside it.
        var start = new ProcessStartInfo("perl", ["-e", "setpgrp; exec @ARGV", "env", "--default-signal", "bash", "-c", command])
        {
            WorkingDirectory = Repository.Root,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        _process = Process.Start(start) ?? throw new InvalidOperationException($"cannot start {command}");
        _screen = ShowAsync(_process.StandardOutput, _process.StandardError);
    }

    public Task TypeAsync(string line) => _process.StandardInput.WriteLineAsync(line);

    /// <summary>Reads output until a line matches.</summary>
    public async Task<Match> ExpectAsync(Regex line)
    {
        using var timeout = new CancellationTokenSource(BusyMachine.Timeout);
        try
        {
            await foreach (var text in _unread.Reader.ReadAllAsync(timeout.Token))
            {
                _read.Add(text);
                if (line.Match(text) is { Success: true } match)
                {
                    AssertNoBuildWarning();
                    return match;
                }
            }
        }
        catch (OperationCanceledException)
        {
            // A timeout is reported below, like an early exit.
        }

        throw new InvalidOperationException($"No line is {line}. The screen has:\n{string.Join('\n', _read.TakeLast(30))}");
    }

    /// <summary>Presses Ctrl+C, and waits for the program to exit.</summary>
    public async Task InterruptAsync()
    {
        using var signal = Process.Start("bash", ["-c", $"kill -INT -- -{_process.Id}"]);
        await WaitForExitAsync();
    }

    /// <summary>Waits for the program to exit, and asserts that it has printed no build warning and that its exit code is 0 or the given one.</summary>
    /// <returns>All lines of the screen.</returns>
    public async Task<List<string>> WaitForExitAsync(int alsoAllowed = 0)
    {
        await _process.WaitForExitAsync().WaitAsync(BusyMachine.Timeout);
        _read.AddRange(await _unread.Reader.ReadAllAsync().ToListAsync());
        Assert.True(
            _process.ExitCode == 0 || _process.ExitCode == alsoAllowed,
            $"The previous command exited with {_process.ExitCode}:\n{string.Join('\n', _read.TakeLast(30))}");
        AssertNoBuildWarning();
        return _read;
    }

    /// <summary>Kills the program if it is still running.</summary>
    public async ValueTask DisposeAsync()
    {
        _process.Kill(entireProcessTree: true);
        await _process.WaitForExitAsync();
        await _screen;
        _process.Dispose();
    }

    private void AssertNoBuildWarning() => Assert.DoesNotContain(_read, static line => line.Contains(": warning ", StringComparison.Ordinal));

    private async Task ShowAsync(params StreamReader[] outputs)
    {
        await Task.WhenAll(outputs.Select(async output =>
        {
            while (await output.ReadLineAsync() is { } line)
                _unread.Writer.TryWrite(line);
        }));
        _unread.Writer.Complete();
    }
}
