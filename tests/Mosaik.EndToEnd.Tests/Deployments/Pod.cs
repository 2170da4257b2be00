using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;

namespace Mosaik.EndToEnd.Tests.Deployments;

/// <summary>One process of tests/Mosaik.EndToEnd.Service.</summary>
internal sealed partial class Pod : IDisposable
{
    private readonly TaskCompletionSource<string> _node = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource<string> _url = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly Findings _findings;
    private readonly Process _process;

    /// <summary>Starts the process.</summary>
    /// <param name="name">Its name in the log.</param>
    /// <param name="program">The assembly of the service.</param>
    /// <param name="volume">Its data directory.</param>
    /// <param name="peers">The addresses of the other nodes.</param>
    /// <param name="settings">Further settings, as <c>NAME=VALUE</c>.</param>
    /// <param name="findings">Receives its output.</param>
    public Pod(string name, string program, string volume, IEnumerable<string> peers, string[] settings, Findings findings)
    {
        (Name, Volume, _findings) = (name, volume, findings);
        string[] arguments =
        [
            program, "Urls=http://127.0.0.1:0", "Mosaik:Key=a key that only these tests have", "Mosaik:Replicas=3", "Mosaik:Listen=127.0.0.1:0",
            $"Mosaik:Peers={string.Join(',', peers)}", $"Mosaik:DataDirectory={volume}", .. settings,
        ];
        _process = new Process
        {
            StartInfo = new("dotnet", arguments)
            {
                RedirectStandardOutput = true,
                RedirectStandardError = true,
                Environment = { ["DOTNET_hostBuilder__reloadConfigOnChange"] = "false" },
            },
        };
        _process.OutputDataReceived += (_, line) => OnLine(line.Data);
        _process.ErrorDataReceived += (_, line) => OnLine(line.Data ?? "");
        _process.Start();
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
    }

    public string Name { get; }

    public string Volume { get; }

    /// <summary>The address of its node, as <c>ID@HOST:PORT</c>.</summary>
    public Task<string> Node => _node.Task.WaitAsync(BusyMachine.Timeout);

    /// <summary>Its HTTP address, once it listens.</summary>
    public Task<string> Url => _url.Task.WaitAsync(BusyMachine.Timeout);

    /// <summary>Sends SIGTERM, and waits for a clean exit.</summary>
    public async Task TerminateAsync()
    {
        const int Sigterm = 15;
        _findings.Log($"{Name} gets SIGTERM");
        Assert.Equal(0, Signal(_process.Id, Sigterm));
        await _process.WaitForExitAsync().WaitAsync(BusyMachine.Timeout);
        _findings.Log($"{Name} has exited");
        Assert.Equal(0, _process.ExitCode);
    }

    public void Dispose()
    {
        _process.Kill();
        _process.WaitForExit();
        _process.Dispose();
    }

    [LibraryImport("libc", EntryPoint = "kill")]
    private static partial int Signal(int process, int signal);

    private void OnLine(string? line)
    {
        if (line is { Length: > 0 })
            _findings.Log($"{Name}: {line}");
        switch (line?.Split(' '))
        {
            case ["node", var address]:
                _node.SetResult(address);
                break;
            case ["url", var url]:
                _url.SetResult(url);
                break;
            case ["stalled", var milliseconds]:
                _findings.Stalled(TimeSpan.FromMilliseconds(long.Parse(milliseconds, CultureInfo.InvariantCulture)));
                break;
            case null:
                var exited = new InvalidOperationException($"{Name} has exited before it listened.");
                _node.TrySetException(exited);
                _url.TrySetException(exited);
                break;
        }
    }
}
