using System.Diagnostics;
using System.Globalization;
using System.Runtime.InteropServices;

namespace Mosaik.Bench.Contracts;

/// <summary>A child process that runs one <see cref="INodeRole"/>, controlled through its standard input and output.</summary>
public sealed partial class NodeProcess : INode
{
    private static readonly TimeSpan WaitTimeout = TimeSpan.FromMinutes(3);
    private readonly Process _process;
    private readonly NodeChannel _channel;
    private readonly int? _core;

    private NodeProcess(Process process, int? core)
    {
        _process = process;
        _channel = new NodeChannel(process.StandardOutput, process.StandardInput);
        _core = core;
    }

    /// <summary>The build from which the current asynchronous flow launches processes, or null for this program's build.</summary>
    public static AsyncLocal<string?> Build { get; } = new();

    public Process Process => _process;

    /// <summary>
    /// Starts a role, pinned to <paramref name="core"/> if one is given. The process is pinned only once it is ready: a runtime that starts
    /// on one core assumes a single-core machine and delays tiered compilation tenfold, a penalty that the baseline measurements do not
    /// have.
    /// </summary>
    public static NodeProcess Launch(string role, int? core, params ReadOnlySpan<(string Name, string Value)> environment)
    {
        if (Build.Value is not null)
            return core is null ? LaunchProject("Mosaik.Bench", role, environment) : throw new NotSupportedException("Another build cannot be pinned.");
        var info = new ProcessStartInfo(Environment.ProcessPath!) { RedirectStandardInput = true, RedirectStandardOutput = true };
        if (string.Equals(Path.GetFileNameWithoutExtension(Environment.ProcessPath), "dotnet", StringComparison.Ordinal))
            info.ArgumentList.Add(Environment.GetCommandLineArgs()[0]);
        info.ArgumentList.Add("node");
        info.ArgumentList.Add(role);
        foreach (var (name, value) in environment)
            info.Environment[name] = value;
        return new NodeProcess(
            Process.Start(info) ?? throw new InvalidOperationException($"Cannot start {info.FileName}."), core);
    }

    /// <summary>Starts a role that another project in <c>bench</c> implements.</summary>
    public static NodeProcess LaunchProject(string project, string role, params ReadOnlySpan<(string Name, string Value)> environment)
    {
        var info = DescribeProject(project, "node", role);
        info.RedirectStandardInput = info.RedirectStandardOutput = true;
        foreach (var (name, value) in environment)
            info.Environment[name] = value;
        return new NodeProcess(Process.Start(info) ?? throw new InvalidOperationException($"Cannot start {project}."), core: null);
    }

    /// <summary>Returns the command line of another project in <c>bench</c>, as built in this program's configuration.</summary>
    public static ProcessStartInfo DescribeProject(string project, params string[] arguments)
    {
        var directory = new DirectoryInfo(AppContext.BaseDirectory);
        var program = Path.Combine(directory.FullName, "..", "..", project, Build.Value ?? directory.Name, project);
        return File.Exists(program + ".dll") ? new ProcessStartInfo("dotnet", [program + ".dll", .. arguments])
            : File.Exists(program) ? new ProcessStartInfo(program, arguments)
            : throw new FileNotFoundException($"Build bench/{project} in the same configuration first.", program);
    }

    public async Task<NodeReady> StartAsync(NodeStart start)
    {
        await _channel.SendAsync(start);
        var ready = await WithTimeout(_channel.ReceiveAsync<NodeReady>());
        if (_core is { } core && OperatingSystem.IsLinux())
            PinToCore(core);
        return ready;
    }

    public async Task<MeasureResult> MeasureAsync(MeasureRequest measure)
    {
        await _channel.SendAsync(measure);
        return await WithTimeout(_channel.ReceiveAsync<MeasureResult>());
    }

    /// <summary>Kills the process with SIGKILL.</summary>
    public void Kill() => _process.Kill();

    public async ValueTask DisposeAsync()
    {
        try
        {
            if (!_process.HasExited)
            {
                await _channel.SendAsync(MeasureRequest.Shutdown);
                using var deadline = new CancellationTokenSource(TimeSpan.FromSeconds(5));
                await _process.WaitForExitAsync(deadline.Token);
            }
        }
        catch (Exception e) when (e is OperationCanceledException or IOException)
        {
            _process.Kill(entireProcessTree: true);
        }
        finally
        {
            _process.Dispose();
        }
    }

    private static Task<T> WithTimeout<T>(Task<T> task) => task.WaitAsync(WaitTimeout);

    // New threads inherit their creator's affinity. The second pass catches threads that were created during the first.
    private void PinToCore(int core)
    {
        var mask = 1UL << core;
        for (var pass = 0; pass < 2; pass++)
        {
            foreach (var task in Directory.EnumerateDirectories($"/proc/{_process.Id}/task"))
                _ = SetAffinity(int.Parse(Path.GetFileName(task.AsSpan()), CultureInfo.InvariantCulture), sizeof(ulong), in mask);
        }
    }

    [LibraryImport("libc", EntryPoint = "sched_setaffinity")]
    private static partial int SetAffinity(int thread, nint size, in ulong mask);
}
