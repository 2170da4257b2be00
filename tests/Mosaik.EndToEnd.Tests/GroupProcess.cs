using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;

namespace Mosaik.EndToEnd.Tests;

/// <summary>One process of tests/Mosaik.EndToEnd.Member, and the status that it has reported.</summary>
internal sealed partial class GroupProcess : IAsyncDisposable
{
    private readonly Process _process;
    private readonly Task _output;

    public GroupProcess(string key, string[] arguments, string? data, Action<GroupProcess, string, string> onLine)
    {
        var command = ToolProcess.CommandOf("Mosaik.EndToEnd.Member");
        var start = new ProcessStartInfo(command[0], command[1..]) { RedirectStandardInput = true, RedirectStandardOutput = true };
        start.Environment["DOTNET_TieredPGO"] = "0"; // the process runs for seconds, mostly in the JIT compiler
        start.Environment["MEMBER_DATA"] = data;
        foreach (var argument in arguments)
            start.ArgumentList.Add(argument);
        _process = Process.Start(start) ?? throw new InvalidOperationException("cannot start a member");
        _output = ReadAsync(onLine);
        Key = key;
    }

    /// <summary>The seed of the node's identity key. A new process with the same key replaces this one.</summary>
    public string Key { get; }

    /// <summary>The node's address, or null until the process has printed it.</summary>
    public string? Address { get; set; }

    /// <summary>The node's id, or null until the process has printed its address.</summary>
    public string? Id => Address?.Split('@')[0];

    /// <summary>The leader it follows.</summary>
    public string Leader { get; set; } = "none";

    /// <summary>The voters as it knows them.</summary>
    public IReadOnlyList<string> Voters { get; set; } = [];

    /// <summary>Whether all voters are present, each with a data directory.</summary>
    public bool IsCompleteAndDurable { get; set; }

    /// <summary>Whether the client has stopped.</summary>
    public bool IsStopped { get; set; }

    /// <summary>All strings in log order, or null until the process has answered "all".</summary>
    public IReadOnlyList<string>? All { get; set; }

    /// <summary>Starts a replica.</summary>
    /// <param name="onLine">Gets the process, the first word of each line and the rest.</param>
    /// <param name="network">The network name.</param>
    /// <param name="replicas">The number of replicas.</param>
    /// <param name="key">The seed of the node's identity key.</param>
    /// <param name="seedAddress">The address of a running replica, or null for the first replica.</param>
    /// <param name="data">Its data directory, if it has one.</param>
    public static GroupProcess Start(
        Action<GroupProcess, string, string> onLine, string network, int replicas, string key, string? seedAddress, string? data = null)
    {
        string[] arguments = [network, replicas.ToString(CultureInfo.InvariantCulture), key];
        return new(key, seedAddress is null ? arguments : [.. arguments, seedAddress], data, onLine);
    }

    public void SendLine(string line)
    {
        _process.StandardInput.WriteLine(line);
        _process.StandardInput.Flush();
    }

    /// <summary>Sends SIGKILL, and waits until all output has been processed.</summary>
    public async Task KillAsync()
    {
        _process.Kill();
        await _process.WaitForExitAsync();
        await _output;
    }

    /// <summary>Sends SIGTERM, and waits until the process has exited and all output has been processed.</summary>
    public async Task<int> TerminateAsync(CancellationToken deadline)
    {
        const int sigterm = 15;
        if (Signal(_process.Id, sigterm) != 0)
            throw new InvalidOperationException("cannot signal a member");
        await _process.WaitForExitAsync(deadline);
        await _output;
        return _process.ExitCode;
    }

    /// <summary>Closes stdin to request a graceful shutdown, and returns the exit code.</summary>
    public async Task<int> LeaveAsync(CancellationToken deadline)
    {
        _process.StandardInput.Close();
        await _process.WaitForExitAsync(deadline);
        return _process.ExitCode;
    }

    public async ValueTask DisposeAsync()
    {
        if (!_process.HasExited)
            _process.Kill();
        await _process.WaitForExitAsync();
        _process.Dispose();
    }

    [LibraryImport("libc", EntryPoint = "kill")]
    private static partial int Signal(int process, int signal);

    private async Task ReadAsync(Action<GroupProcess, string, string> onLine)
    {
        while (await _process.StandardOutput.ReadLineAsync() is { } line)
        {
            var words = line.Split(' ', 2);
            onLine(this, words[0], words.Length > 1 ? words[1] : "");
        }
    }
}
