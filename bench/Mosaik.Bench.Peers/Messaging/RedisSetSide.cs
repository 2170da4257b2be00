using System.Diagnostics;
using System.Globalization;
using Mosaik.Bench.Contracts;

namespace Mosaik.Bench.Peers.Messaging;

/// <summary>Measures the time per SET with <c>redis-benchmark</c>: 100-byte values, 50 clients and a pipeline depth of 16.</summary>
public sealed class RedisSetSide : IWorkloadSide
{
    private const int Requests = 1_000_000;

    public string Name => "redis-set";

    public bool IsEncrypted => false;

    public string? UnavailableReason => Brokers.GetUnavailableReason("redis");

    public ValueTask StartAsync(RunPlan plan) => ValueTask.CompletedTask;

    public async ValueTask<Sample> RunAsync(RunPlan plan)
    {
        var start = new ProcessStartInfo(Brokers.ProgramOf("redis-benchmark")) { RedirectStandardOutput = true };
        foreach (var argument in (string[])["-p", $"{Brokers.RedisPort}", "-t", "set", "-n", $"{Requests}", "-r", "1000000", "-d", "100", "-c", "50", "-P", "16", "--csv"])
            start.ArgumentList.Add(argument);
        start.Environment["LD_LIBRARY_PATH"] = Brokers.LibraryPath;
        using var process = Process.Start(start) ?? throw new InvalidOperationException("cannot run redis-benchmark");
        var output = await process.StandardOutput.ReadToEndAsync();
        await process.WaitForExitAsync();

        // The CSV output is a header line followed by "SET","123456.78","0.5",…
        var line = output.Split('\n').FirstOrDefault(static l => l.StartsWith("\"SET\"", StringComparison.Ordinal))
            ?? throw new InvalidDataException($"redis-benchmark says {output}");
        var rate = double.Parse(line.Split(',')[1].Trim('"'), CultureInfo.InvariantCulture);
        return new Sample(1e9 / rate, "ns/op", IsHigherBetter: false, Requests, Requests / rate);
    }

    public ValueTask StopAsync() => ValueTask.CompletedTask;
}
