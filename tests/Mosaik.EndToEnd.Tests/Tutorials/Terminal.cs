using System.Diagnostics;
using System.Text.RegularExpressions;
using System.Threading.Channels;

namespace Mosaik.EndToEnd.Tests.Tutorials;

/// <summary>A program as its user sees it, with one screen for stdout and stderr.</summary>
internal sealed class Terminal : IAsyncDisposable
{
    private readonly Process _process;
    private readonly Channel<string> _unread = Channel.CreateUnbounded<string>();
    private readonly List<string> _read = [];
    private readonly Task _screen;

    public Terminal(string[] command, string directory, IEnumerable<KeyValuePair<string, string>> environment)
    {
        var start = new ProcessStartInfo(command[0], command[1..])
        {
            WorkingDirectory = directory,
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
        };
        foreach (var (name, value) in environment)
            start.Environment[name] = value;
        _process = Process.Start(start) ?? throw new InvalidOperationException($"cannot start {command[0]}");
        _screen = ShowAsync(_process.StandardOutput, _process.StandardError);
    }

    public int Id => _process.Id;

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
                    return match;
            }
        }
        catch (OperationCanceledException)
        {
            // A timeout is reported below, like an early exit.
        }

        throw new InvalidOperationException($"No line is {line}. The screen has:\n{string.Join('\n', _read.TakeLast(30))}");
    }

    /// <summary>Stops the program gracefully. The method sends SIGTERM, because the children of a background job ignore SIGINT.</summary>
    public async Task InterruptAsync()
    {
        using var signal = Process.Start("sh", ["-c", $"kill {Id}"]);
        await WaitForExitAsync();
    }

    /// <summary>Waits for the program to exit, and asserts exit code 0.</summary>
    public async Task WaitForExitAsync()
    {
        await _process.WaitForExitAsync().WaitAsync(BusyMachine.Timeout);
        var rest = await _unread.Reader.ReadAllAsync().ToListAsync();
        Assert.True(_process.ExitCode == 0, $"The previous command exited with {_process.ExitCode}:\n{string.Join('\n', _read.Concat(rest).TakeLast(30))}");
    }

    /// <summary>Kills the program if it is still running.</summary>
    public async ValueTask DisposeAsync()
    {
        _process.Kill();
        await _process.WaitForExitAsync();
        await _screen;
        _process.Dispose();
    }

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
