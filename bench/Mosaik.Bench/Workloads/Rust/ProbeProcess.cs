using System.Diagnostics;

namespace Mosaik.Bench.Workloads.Rust;

/// <summary>A Rust node or a Mosaik.Bench.Probe process, which is controlled by lines of text (tests/interop/README.md).</summary>
internal sealed class ProbeProcess : IAsyncDisposable
{
    // The Rust node repeats only this many characters of a command in its response.
    private const int EchoLength = 60;
    private static readonly TimeSpan ResponseTimeout = TimeSpan.FromSeconds(60);

    private readonly Lock _lock = new();
    private readonly List<(string[] Prefixes, TaskCompletionSource<string> Line)> _expectations = [];

    public ProbeProcess(ProcessStartInfo info, string readyPrefix)
    {
        info.RedirectStandardInput = info.RedirectStandardOutput = true;
        Ready = ExpectAsync(readyPrefix);
        Process = Process.Start(info) ?? throw new InvalidOperationException($"Cannot start {info.FileName}.");
        var output = Process.StandardOutput;
        new Thread(() => ReadLines(output)) { IsBackground = true }.Start();
    }

    public Process Process { get; }

    /// <summary>The line that the process prints when it has started.</summary>
    public Task<string> Ready { get; }

    public void Send(string command) => Process.StandardInput.WriteLine(command);

    /// <summary>Returns the next line that starts with one of the prefixes. Call this method before the command that causes the line.</summary>
    public async Task<string> ExpectAsync(params string[] prefixes)
    {
        // The caller continues on the reading thread, so that the pacing of a stream wakes no other thread.
        var line = new TaskCompletionSource<string>();
        lock (_lock)
            _expectations.Add((prefixes, line));
        try
        {
            return await line.Task.WaitAsync(ResponseTimeout);
        }
        catch (TimeoutException e)
        {
            throw new TimeoutException($"A node has not printed '{prefixes[0]}' within {ResponseTimeout.TotalSeconds} s.", e);
        }
    }

    /// <summary>Runs a command, and returns null or the line that reports its failure.</summary>
    public async Task<string?> TryRunAsync(string command)
    {
        var echo = command[..Math.Min(command.Length, EchoLength)];
        var response = ExpectAsync($"done {echo}", $"failed {echo}");
        Send(command);
        var line = await response;
        return line.StartsWith("done", StringComparison.Ordinal) ? null : line;
    }

    public async Task RunAsync(string command)
    {
        if (await TryRunAsync(command) is { } failure)
            throw new InvalidOperationException(failure);
    }

    /// <summary>Runs a command, and returns the words of its output line that starts with <paramref name="prefix"/>.</summary>
    public async Task<string[]> QueryAsync(string command, string prefix)
    {
        var output = ExpectAsync(prefix);
        await RunAsync(command);
        return (await output).Split(' ', '=', '/');
    }

    public async ValueTask DisposeAsync()
    {
        Process.Kill();
        await Process.WaitForExitAsync();
        Process.Dispose();
    }

    private void ReadLines(StreamReader output)
    {
        while (output.ReadLine() is { } line)
        {
            TaskCompletionSource<string> expected;
            lock (_lock)
            {
                var index = _expectations.FindIndex(e => e.Prefixes.Any(prefix => line.StartsWith(prefix, StringComparison.Ordinal)));
                if (index < 0)
                    continue;
                expected = _expectations[index].Line;
                _expectations.RemoveAt(index);
            }

            expected.SetResult(line);
        }
    }
}
