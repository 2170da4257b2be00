using System.Diagnostics;
using System.Globalization;
using Mosaik.Bench.Contracts;
using Mosaik.Bench.Contracts.Consensus;

namespace Mosaik.Bench.Workloads.Transport;

/// <summary>
/// Measures the Rust QUIC library quinn for benchmarks Q1 and Q6, by running <c>bench/quinn</c> as server and client. It needs no warm-up.
/// </summary>
internal sealed class QuinnSide(int mebibytes) : IWorkloadSide
{
    private const string Variable = "MOSAIK_BENCH_QUINN";

    private static readonly TimeSpan WaitTimeout = TimeSpan.FromSeconds(60);
    private static readonly string Program = Path.GetFullPath(
        Environment.GetEnvironmentVariable(Variable) ?? Path.Combine("artifacts", "quinn", "release", "quinn-bulk"));

    private readonly List<Process> _processes = [];
    private DirectoryInfo? _folder;
    private string _address = "";

    public string Name => "quinn";

    public bool IsEncrypted => true;

    public string? UnavailableReason => File.Exists(Program) ? null : $"{Program} does not exist; build bench/quinn, or set its path in {Variable}";

    public async ValueTask StartAsync(RunPlan plan)
    {
        // The server writes its certificate to this directory for the client.
        _folder = Directory.CreateTempSubdirectory("mosaik-bench-quinn");
        _address = ClusterSide.FreeAddresses(1)[0];
        Launch(plan, core: 1, "server", _address);
        await ReadLineAsync();
    }

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        Launch(plan, core: 0, "client", _address, mebibytes.ToString(CultureInfo.InvariantCulture));
        var rate = double.Parse((await ReadLineAsync()).Split(' ')[0], CultureInfo.InvariantCulture);
        var bytes = (long)mebibytes << 20;
        return new Sample(rate, "MB/s", IsHigherBetter: true, bytes, bytes / rate / 1e6);
    }

    public async ValueTask StopAsync()
    {
        foreach (var process in Enumerable.Reverse(_processes))
        {
            process.Kill();
            await process.WaitForExitAsync();
            process.Dispose();
        }

        _processes.Clear();
        _folder?.Delete(recursive: true);
        _folder = null;
    }

    private void Launch(RunPlan plan, int core, params string[] arguments)
    {
        var info = plan.Placement == Placement.Pinned && OperatingSystem.IsLinux()
            ? new ProcessStartInfo("taskset", ["-c", core.ToString(CultureInfo.InvariantCulture), Program, .. arguments])
            : new ProcessStartInfo(Program, arguments);
        (info.WorkingDirectory, info.RedirectStandardOutput) = (_folder!.FullName, true); // set by StartAsync
        _processes.Add(Process.Start(info) ?? throw new InvalidOperationException($"Cannot start {info.FileName}."));
    }

    private async Task<string> ReadLineAsync() =>
        await _processes[0].StandardOutput.ReadLineAsync().WaitAsync(WaitTimeout) ?? throw new EndOfStreamException("The quinn server exited.");
}
