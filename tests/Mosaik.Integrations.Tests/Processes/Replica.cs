using System.Collections.Concurrent;
using System.Diagnostics;

namespace Mosaik.Integrations.Tests.Processes;

/// <summary>One process of tests/Mosaik.Web.Replica.</summary>
internal sealed class Replica : IDisposable
{
    private readonly TaskCompletionSource<string> _node = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly TaskCompletionSource<string> _url = new(TaskCreationOptions.RunContinuationsAsynchronously);
    private readonly ConcurrentQueue<string> _lines = [];
    private readonly Process _process;

    /// <summary>Starts the process.</summary>
    /// <param name="name">The name with which the replica identifies itself in responses.</param>
    /// <param name="settings">Additional settings, as <c>key=value</c>.</param>
    public Replica(string name, IEnumerable<string> settings)
    {
        var program = Programs.PathOf("Mosaik.Web.Replica");
        Name = name;
        _process = new Process
        {
            StartInfo = new(Environment.GetEnvironmentVariable("DOTNET_HOST_PATH") ?? "dotnet", [program, $"Name={name}", .. settings])
            {
                RedirectStandardInput = true,
                RedirectStandardOutput = true,
                RedirectStandardError = true,
                Environment = { ["NO_PROXY"] = "127.0.0.1", ["no_proxy"] = "127.0.0.1" },
            },
        };
        _process.OutputDataReceived += (_, line) => OnLine(line.Data);
        _process.ErrorDataReceived += (_, line) => AddToLog(line.Data);
        _process.Start();
        _process.BeginOutputReadLine();
        _process.BeginErrorReadLine();
    }

    public string Name { get; }

    /// <summary>The address of its node, in the format of the <c>Peers</c> setting.</summary>
    public Task<string> Node => _node.Task.WaitAsync(BusyMachine.Timeout);

    /// <summary>Its HTTP address, available once all integrations have started.</summary>
    public Task<string> Url => _url.Task.WaitAsync(BusyMachine.Timeout);

    /// <summary>The end of its log.</summary>
    public IEnumerable<string> Log => _lines.TakeLast(15);

    public async Task StopAsync()
    {
        _process.StandardInput.Close();
        await _process.WaitForExitAsync().WaitAsync(BusyMachine.Timeout);
        Assert.Equal(0, _process.ExitCode);
    }

    public void Kill()
    {
        _process.Kill();
        _process.WaitForExit();
    }

    public void Dispose()
    {
        Kill();
        _process.Dispose();
    }

    private void OnLine(string? line)
    {
        switch (line?.Split(' '))
        {
            case ["node", var address]:
                _node.SetResult(address);
                break;
            case ["url", var url]:
                _url.SetResult(url);
                break;
            case null:
                var ended = new InvalidOperationException($"Replica {Name} has ended before it listened.");
                _node.TrySetException(ended);
                _url.TrySetException(ended);
                break;
            default:
                AddToLog(line);
                break;
        }
    }

    private void AddToLog(string? line)
    {
        if (line is not null)
            _lines.Enqueue($"{Name}: {line[..Math.Min(line.Length, 400)]}");
    }
}
