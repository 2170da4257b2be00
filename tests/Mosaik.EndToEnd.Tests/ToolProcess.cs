using System.Collections.Concurrent;
using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;
using System.Security.Cryptography;
using System.Text;

namespace Mosaik.EndToEnd.Tests;

/// <summary>Runs a program of this repository as a child process, and counts, hashes and captures its output.</summary>
internal sealed class ToolProcess : IAsyncDisposable
{
    private const string Tool = "Mosaik.Cli";

    /// <summary>The environment variable that names a published <c>mosaik</c> executable to test instead of the local build.</summary>
    private const string PublishedTool = "MOSAIK_TOOL";

    /// <summary>The limit on captured stdout, in bytes. It is enough for hours of a node's peer events.</summary>
    private const int KeptOutput = 4 * 1024 * 1024;

    private const int SignalInterrupt = 2;
    private const int SignalTerminate = 15;

    private static readonly TimeSpan Deadline = BusyMachine.Timeout;
    private static readonly UTF8Encoding Utf8 = new(encoderShouldEmitUTF8Identifier: false);

    private readonly Process _process;
    private readonly ConcurrentQueue<string> _errors = new();
    private readonly TaskCompletionSource<string> _address = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Task _stdout;
    private readonly Task _stderr;
    private readonly List<(long Lines, TaskCompletionSource Reached)> _waits = [];
    private readonly List<(Predicate<string> Condition, TaskCompletionSource Met)> _outputWaits = [];
    private readonly List<(string Text, TaskCompletionSource Found)> _errorWaits = [];
    private readonly IncrementalHash _hash = IncrementalHash.CreateHash(HashAlgorithmName.SHA256);
    private readonly MemoryStream _head = new();
    private long _lines;

    private ToolProcess(
        string assembly, string[] arguments, IReadOnlyDictionary<string, string>? environment, string? reader = null, bool isRead = true)
    {
        var published = assembly == Tool ? Environment.GetEnvironmentVariable(PublishedTool) : null;
        string[] command = published is not null ? [published, .. arguments] : [.. CommandOf(assembly), .. arguments];
        if (reader is not null)
            command = ["sh", "-c", $"{{ \"$@\"; echo exit code $? >&2; }} | {reader}", "sh", .. command];
        var start = new ProcessStartInfo(command[0], command[1..])
        {
            RedirectStandardInput = true,
            RedirectStandardOutput = true,
            RedirectStandardError = true,
            StandardInputEncoding = Utf8,
            StandardErrorEncoding = Utf8,
        };
        if (assembly == Tool) // a host warns about this variable, because only the CLI reads it
            start.Environment[ToolCall.RustCompatibleVariable] = "true";
        foreach (var (name, value) in environment ?? new Dictionary<string, string>())
            start.Environment[name] = value;
        _process = Process.Start(start) ?? throw new InvalidOperationException($"cannot start {assembly}");
        _stdout = isRead ? ReadOutputAsync() : _process.StandardOutput.BaseStream.ReadAsync(new byte[1]).AsTask();
        _stderr = ReadErrorsAsync();
    }

    /// <summary>Returns the command line that starts a program of this repository. The runtime under Wine has no <c>dotnet</c>.</summary>
    public static string[] CommandOf(string assembly) =>
        OperatingSystem.IsWindows() ? [Path.ChangeExtension(Programs.PathOf(assembly), ".exe")] : ["dotnet", Programs.PathOf(assembly)];

    /// <summary>Lines written to stdout so far.</summary>
    public long Lines => Interlocked.Read(ref _lines);

    /// <summary>Everything written to stderr so far.</summary>
    public string Errors => string.Join('\n', _errors);

    /// <summary>The first bytes of stdout, as text.</summary>
    public string Output => Utf8.GetString(_head.ToArray());

    /// <summary>SHA-256 of all of stdout; call after <see cref="ExitAsync"/>.</summary>
    public string Sha256 => Convert.ToHexStringLower(_hash.GetHashAndReset());

    /// <summary>Runs the <c>mosaik</c> tool.</summary>
    public static ToolProcess Mosaik(params string[] arguments) => new(Tool, arguments, null);

    /// <summary>Runs the <c>mosaik</c> tool with environment variables.</summary>
    public static ToolProcess Mosaik(IReadOnlyDictionary<string, string> environment, params string[] arguments) =>
        new(Tool, arguments, environment);

    /// <summary>Runs the <c>mosaik</c> tool with another program that reads its output.</summary>
    public static ToolProcess MosaikInto(string reader, params string[] arguments) => new(Tool, arguments, null, reader);

    /// <summary>Runs the <c>mosaik</c> tool, and reads no more than the first byte of its output.</summary>
    public static ToolProcess MosaikUnread(params string[] arguments) => new(Tool, arguments, null, isRead: false);

    /// <summary>Runs a sample.</summary>
    public static ToolProcess Sample(string name, params string[] arguments) => new(name, arguments, null);

    /// <summary>Runs a sample with environment variables.</summary>
    public static ToolProcess Sample(IReadOnlyDictionary<string, string> environment, string name, params string[] arguments) =>
        new(name, arguments, environment);

    /// <summary>The address that the node prints at start, <c>ID@IP:PORT</c>.</summary>
    public Task<string> AddressAsync() => Within(_address.Task, "its address on stderr");

    /// <summary>Completes when a <see cref="MosaikUnread"/> has begun to write.</summary>
    public Task FirstByteAsync() => Within(_stdout, "its output");

    /// <summary>
    /// Reads the output of a <see cref="MosaikUnread"/> process after its first byte, up to and including <paramref name="end"/>.
    /// </summary>
    public async Task<byte[]> ReadUpToAsync(string end)
    {
        var (read, next) = (new List<byte>(), new byte[1]);
        while (!CollectionsMarshal.AsSpan(read).EndsWith(Utf8.GetBytes(end)))
        {
            await Within(_process.StandardOutput.BaseStream.ReadExactlyAsync(next).AsTask(), $"'{end}' on stdout");
            read.Add(next[0]);
        }

        return [.. read];
    }

    /// <summary>Closes the stdout pipe of a <see cref="MosaikUnread"/> process.</summary>
    public void CloseOutput() => _process.StandardOutput.Close();

    /// <summary>Completes when <paramref name="count"/> lines have been written to stdout.</summary>
    public Task LinesAsync(long count)
    {
        lock (_waits)
        {
            if (_lines >= count)
                return Task.CompletedTask;
            var reached = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _waits.Add((count, reached));
            var what = $"{count} lines";
            return Within(UnlessOutputEndsAsync(reached.Task, what), what);
        }
    }

    /// <summary>Completes when the captured stdout meets a condition.</summary>
    public Task OutputAsync(Predicate<string> condition, string what)
    {
        lock (_waits)
        {
            if (condition(Output))
                return Task.CompletedTask;
            var met = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
            _outputWaits.Add((condition, met));
            return Within(UnlessOutputEndsAsync(met.Task, what), what);
        }
    }

    /// <summary>Completes when some text was written to stderr.</summary>
    public Task ErrorsContainAsync(string text)
    {
        var found = new TaskCompletionSource(TaskCreationOptions.RunContinuationsAsynchronously);
        lock (_waits)
        {
            if (Errors.Contains(text, StringComparison.Ordinal))
                return Task.CompletedTask;
            _errorWaits.Add((text, found));
        }

        return Within(found.Task, $"'{text}' on stderr");
    }

    /// <summary>Writes a file to stdin and closes it.</summary>
    public async Task FeedAsync(string file)
    {
        await using var input = File.OpenRead(file);
        await Within(input.CopyToAsync(_process.StandardInput.BaseStream), "its input to be read");
        _process.StandardInput.Close();
    }

    /// <summary>Writes bytes to stdin and leaves it open.</summary>
    public Task WriteAsync(ReadOnlyMemory<byte> bytes) =>
        Within(_process.StandardInput.BaseStream.WriteAsync(bytes).AsTask(), "its input to be read");

    /// <summary>Closes stdin.</summary>
    public void CloseInput() => _process.StandardInput.Close();

    /// <summary>Writes a line to stdin and leaves it open.</summary>
    public async Task WriteLineAsync(string line)
    {
        await _process.StandardInput.WriteAsync(line + "\n");
        await _process.StandardInput.FlushAsync();
    }

    /// <summary>Writes text to stdin and closes it.</summary>
    public async Task FeedTextAsync(string text)
    {
        await _process.StandardInput.WriteAsync(text);
        _process.StandardInput.Close();
    }

    /// <summary>Waits for the exit and for all output, and returns the exit code.</summary>
    public async Task<int> ExitAsync()
    {
        await Within(Task.WhenAll(_process.WaitForExitAsync(), _stdout, _stderr), "its exit");
        return _process.ExitCode;
    }

    /// <summary>Sends a signal by its name, because the numbers of some signals differ between Linux and macOS.</summary>
    public async Task SignalAsync(string name)
    {
        using var kill = Process.Start("sh", ["-c", $"kill -{name} {_process.Id}"]);
        await kill.WaitForExitAsync();
        Assert.Equal(0, kill.ExitCode);
    }

    /// <summary>SIGKILL.</summary>
    public void Kill() => _process.Kill();

    /// <summary>
    /// Sends SIGINT, like Ctrl+C. Sends SIGTERM instead if this process, and so its children, ignore SIGINT, as a shell's background jobs
    /// do.
    /// </summary>
    public void Interrupt()
    {
        if (OperatingSystem.IsWindows())
            Raise(ConsoleEvent.ControlC);
        else if (SendSignal(_process.Id, IsInterruptIgnored() ? SignalTerminate : SignalInterrupt) != 0)
            throw new InvalidOperationException($"kill failed: {Marshal.GetLastPInvokeError()}");
    }

    /// <summary>Raises a Windows console event. Except for key events, the process is killed as soon as its handlers return.</summary>
    public void Raise(ConsoleEvent what)
    {
        using var handlers = ConsoleEvents.Raise(_process, what);
        if (what is ConsoleEvent.ControlC or ConsoleEvent.ControlBreak)
            return;
        Assert.True(handlers.WaitOne(Deadline), $"the process does not end after {what}");
        _process.Kill();
    }

    public async ValueTask DisposeAsync()
    {
        // Killing the process tree reads the start time of every process, which is sometimes invalid under Wine.
        if (!_process.HasExited)
            _process.Kill(entireProcessTree: !OperatingSystem.IsWindows());
        await _process.WaitForExitAsync();
        _process.Dispose();
        _hash.Dispose();
        await _head.DisposeAsync();
    }

    private static bool IsInterruptIgnored()
    {
        const string status = "/proc/self/status";
        const string mask = "SigIgn:";
        if (!File.Exists(status))
            return false;
        var line = File.ReadLines(status).First(l => l.StartsWith(mask, StringComparison.Ordinal));
        var ignored = ulong.Parse(line[mask.Length..].Trim(), NumberStyles.HexNumber, CultureInfo.InvariantCulture);
        return (ignored & (1UL << (SignalInterrupt - 1))) != 0;
    }

    [DllImport("libc", EntryPoint = "kill", SetLastError = true)]
    private static extern int SendSignal(int process, int signal);

    private async Task ReadOutputAsync()
    {
        var buffer = new byte[64 * 1024];
        var stream = _process.StandardOutput.BaseStream;
        int read;
        while ((read = await stream.ReadAsync(buffer)) > 0)
        {
            var bytes = buffer.AsMemory(0, read);
            _hash.AppendData(bytes.Span);
            lock (_waits)
            {
                if (_head.Length < KeptOutput)
                    _head.Write(bytes.Span);
                foreach (var wait in _outputWaits.FindAll(w => w.Condition(Output)))
                {
                    wait.Met.TrySetResult();
                    _outputWaits.Remove(wait);
                }

                Interlocked.Add(ref _lines, bytes.Span.Count((byte)'\n'));
                foreach (var wait in _waits.FindAll(w => w.Lines <= _lines))
                    wait.Reached.TrySetResult();
                _waits.RemoveAll(w => w.Lines <= _lines);
            }
        }
    }

    private async Task ReadErrorsAsync()
    {
        while (await _process.StandardError.ReadLineAsync() is { } line)
        {
            lock (_waits)
            {
                _errors.Enqueue(line);
                foreach (var wait in _errorWaits.FindAll(w => line.Contains(w.Text, StringComparison.Ordinal)))
                    wait.Found.TrySetResult();
                _errorWaits.RemoveAll(w => line.Contains(w.Text, StringComparison.Ordinal));
            }

            var at = line.IndexOf('@', StringComparison.Ordinal);
            if (at == 64 && line[..at].All(char.IsAsciiHexDigitLower))
                _address.TrySetResult(line.Trim());
        }

        _address.TrySetException(new InvalidOperationException($"no address was printed:\n{Errors}"));
    }

    /// <summary>Fails as soon as the process has closed its output, so that a crash does not cost the whole deadline.</summary>
    private async Task UnlessOutputEndsAsync(Task wait, string what)
    {
        await Task.WhenAny(wait, Task.WhenAll(_stdout, _stderr));
        Assert.True(wait.IsCompleted, $"The process exited while the test waited for {what}. Its stderr:\n{Errors}");
    }

    private async Task Within(Task task, string what)
    {
        try
        {
            await task.WaitAsync(Deadline);
        }
        catch (TimeoutException)
        {
            throw new TimeoutException(string.Create(
                CultureInfo.InvariantCulture,
                $"waited {Deadline.TotalSeconds} s for {what}; {Lines} lines so far; stderr:\n{Errors}"));
        }
    }

    private async Task<T> Within<T>(Task<T> task, string what)
    {
        await Within((Task)task, what);
        return await task;
    }
}
