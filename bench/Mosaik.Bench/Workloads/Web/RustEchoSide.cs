using System.Diagnostics;
using System.Globalization;
using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Workloads.Web;

/// <summary>Measures calls between two nodes of Rust mosaik 0.4 for benchmark U1, by running <c>bench/rust-calls</c>. It needs no warm-up.</summary>
internal sealed class RustEchoSide(int callers) : IWorkloadSide
{
    private const string Script = "bench/rust-calls";

    public string Name => "rust-mosaik";

    public bool IsEncrypted => true;

    public string? UnavailableReason => File.Exists(Environment.GetEnvironmentVariable("MOSAIK_RUST_NODE")) && File.Exists(Script) && Environment.IsPrivilegedProcess
        ? null
        : "set MOSAIK_RUST_NODE to a node of Rust mosaik 0.4, and run as root in the repository's root directory";

    public ValueTask StartAsync(RunPlan plan) => ValueTask.CompletedTask;

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        string[] arguments = [Script, plan.Window.TotalSeconds.ToString(CultureInfo.InvariantCulture), callers.ToString(CultureInfo.InvariantCulture)];
        using var process = Process.Start(new ProcessStartInfo("bash", arguments) { RedirectStandardOutput = true })
            ?? throw new InvalidOperationException($"Cannot start {Script}.");
        var output = await process.StandardOutput.ReadToEndAsync();
        await process.WaitForExitAsync();
        if (output.Split(' ', '=', '/') is not ["called", "count", var countText, "failed", "0", "rate", var rateText, ..])
            throw new InvalidDataException($"{Script} failed: {output}");
        var (count, rate) = (long.Parse(countText, CultureInfo.InvariantCulture), double.Parse(rateText, CultureInfo.InvariantCulture));
        return new Sample(rate, "1/s", IsHigherBetter: true, count, count / rate);
    }

    public ValueTask StopAsync() => ValueTask.CompletedTask;
}
